package faulttest

import "time"

// promoteUnreplicated promotes a secondary datacenter to primary before it has
// replicated any ACL data.
func promoteUnreplicated(in *incident) {
	in.user = in.inDC(in.dcs[1])
	n := in.dc.servers[0]
	in.allowRollback(func() {
		in.powerOff(in.dc.nodes...)
		n.wipe()
		delete(n.config["acl"].(object)["tokens"].(object), "replication")
		n.saveConfig()
		n.start()
		in.sleep(10 * time.Second)
		n.stop()
		n.config["primary_datacenter"] = in.dc.name
		n.saveConfig()
		n.start()
		in.sleep(10 * time.Second)
		anonymous := in.viaAgent(n).withToken("").asserting(authorized)
		anonymous.send("PUT", "acl/bootstrap", nil).wantStatus(403)
		n.writeData("acl-bootstrap-reset", []byte("1\n"))
		anonymous.send("PUT", "acl/bootstrap", nil).wantOK()
		anonymous.send("PUT", "acl/bootstrap", nil).wantStatus(403)
	})
}
