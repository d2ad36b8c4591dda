package faulttest

import (
	"strings"
	"testing"
	"time"
)

// TestUnusableStoredDefinition damages the file of a service. The agent must start, leave the
// catalog's entry alone, and let the user replace or remove the service.
func TestUnusableStoredDefinition(t *testing.T) {
	runScript(t, plainLayout(1), func(in *incident) {
		in.operator.setUp()
		n := in.dc.nodes[1]
		u := in.viaAgent(n)
		for _, name := range []string{"replaced", "removed"} {
			u.put("agent/service/register", object{"Name": name, "Port": 1})
		}
		n.kill()
		for _, name := range n.listData() {
			if strings.HasPrefix(name, "services/") {
				n.truncateData(name, 10)
			}
		}
		n.start()
		in.sleep(3 * time.Minute) // for a full synchronization
		in.expectWarning(n, "stored definition is unusable")
		u.get("catalog/node/"+n.name).wantField("Services.@", "removed replaced")
		u.put("agent/service/register", object{"Name": "replaced", "Port": 2})
		u.put("agent/service/deregister/removed", nil)
		for range 2 {
			u.within(time.Minute, func() { u.get("catalog/node/"+n.name).wantField("Services.*.Port", 2) })
			n.powerOff(in.rng)
			n.start()
			u.get("agent/services").wantField("*.Port", 2)
		}
	})
}

// TestReloadKeepsWhatIsSafe checks that a broken file changes nothing, and that an automatic reload
// does not change whom the agent trusts.
func TestReloadKeepsWhatIsSafe(t *testing.T) {
	runScript(t, layout{Servers: []int{1}, Encryption: "certificates"}, func(in *incident) {
		in.operator.setUp()
		n := in.dc.nodes[1]
		u := in.viaAgent(n)
		in.reconfigure(n, "services", []object{{"name": "first"}}).wantOK()
		n.writeFile([]byte("{"), "agent.json")
		in.expect(n, "PUT", "agent/reload", 500)
		u.get("agent/services").wantField("@", "first")

		n.config["services"] = []object{{"name": "second"}}
		n.config["tls"].(object)["defaults"].(object)["verify_incoming"] = false
		n.saveConfig()
		panicOnError(n.process.Load().agent.AutoReload(in.ctx))
		u.get("agent/services").wantField("@", "second")
		anonymous := in.userTransport()
		anonymous.TLSClientConfig.GetClientCertificate = nil
		defer anonymous.CloseIdleConnections()
		u.withTransport(anonymous).asserting(authorized).send("GET", "agent/self", nil).wantText(0)
		u.put("agent/reload", nil)
		u.withTransport(anonymous).send("GET", "agent/self", nil).wantText(200)
	})
}

// TestSecureBootstrap checks that servers with secure create one management token, and keep it and
// the tokens set over HTTP through a power failure.
func TestSecureBootstrap(t *testing.T) {
	runScript(t, layout{Servers: []int{3}, Encryption: "key"}, func(in *incident) {
		for _, n := range in.nodes {
			n.config["secure"] = true
		}
		in.start(in.dc.servers...)
		in.sleep(10 * time.Second)
		leader := in.findLeader()
		follower := without(in.dc.servers, leader)[0]
		in.secret = strings.TrimSpace(string(must(leader.readData("management.token"))))
		in.put("kv/shared", "")
		in.expect(follower, "PUT", "acl/bootstrap", 403)
		in.viaAgent(follower).put("agent/token/default", object{"Token": in.createToken(aclRule("key:shared:read"))})
		for range 2 {
			anonymous := in.withToken("").asserting(authorized)
			anonymous.viaAgent(follower).send("GET", "kv/shared", nil).wantText(200)
			anonymous.viaAgent(follower).send("PUT", "kv/shared", nil).wantText(403)
			anonymous.viaAgent(leader).send("GET", "kv/shared", nil).wantText(403)
			in.get("acl/tokens").wantField("#", 3) // with the anonymous token
			in.powerOff(in.dc.servers...)
			in.startServers()
		}
	})
}
