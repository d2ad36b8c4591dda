package serverlist

import (
	"net/netip"
	"testing"

	"praetor/internal/agenttags"
	"praetor/swim"
)

func serverMember(name, ip string, st swim.State) swim.Member {
	return swim.Member{
		Name: name, Addr: netip.MustParseAddrPort(ip + ":8301"), State: st,
		Tags: map[string]string{agenttags.TagRole: agenttags.RoleServer, agenttags.TagDatacenter: "dc1", agenttags.TagPort: "8300"},
	}
}

func TestClientListsFailedServersLast(t *testing.T) {
	members := []swim.Member{
		serverMember("n1", "10.0.0.1", swim.Alive), serverMember("n2", "10.0.0.2", swim.Suspect),
		serverMember("n3", "10.0.0.3", swim.Alive),
		serverMember("n4", "10.0.0.4", swim.Dead), {Name: "a1", Tags: agenttags.ClientTags("dc1", "x")},
	}
	var l List
	l.Update(members, "dc1", "some client")
	if n := len(l.Addrs()); n != 3 {
		t.Fatalf("got %d servers, want the 3 live ones: %v", n, l.Addrs())
	}
	for i, s := range l.Servers() {
		if failed := s.Addr.Addr() == members[3].Addr.Addr(); s.Avoid != failed || failed != (i == 3) || len(l.Servers()) != 4 {
			t.Errorf("Servers() = %v, want 4 with only the last, n4, avoided", l.Servers())
		}
	}
	l.Update(members, "dc2", "some client")
	if len(l.Addrs()) != 0 {
		t.Errorf("Addrs() for dc2 = %v, want none", l.Addrs())
	}
}

func TestClientsSpreadAcrossServers(t *testing.T) {
	members := []swim.Member{
		serverMember("n1", "10.0.0.1", swim.Alive), serverMember("n2", "10.0.0.2", swim.Alive), serverMember("n3", "10.0.0.3", swim.Alive),
	}
	firsts := map[netip.AddrPort]bool{}
	for _, id := range []string{"a", "b", "c"} {
		var l List
		l.Update(members, "dc1", id)
		firsts[l.Addrs()[0]] = true
	}
	if len(firsts) != 3 {
		t.Errorf("three clients start with %d distinct servers, want 3", len(firsts))
	}
}
