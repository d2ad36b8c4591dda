package faulttest

import "time"

// promoteWithoutCopy makes a secondary that has never replicated its own primary.
func promoteWithoutCopy(in *incident) {
	in.user = in.in(in.dcs[1])
	n := in.dc.servers[0]
	in.rewind(func() {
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
		anybody := in.at(n).as("").checks(authorized)
		anybody.send("PUT", "acl/bootstrap", nil).code(403)
		n.writeFile([]byte("1\n"), "data", "acl-bootstrap-reset")
		anybody.send("PUT", "acl/bootstrap", nil).ok()
		anybody.send("PUT", "acl/bootstrap", nil).code(403)
	})
}
