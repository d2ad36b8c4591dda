package wan

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/agenttags"
	"praetor/raft"
	"praetor/swim"
)

// wanMember returns server sN of a datacenter, with the address 127.0.0.N.
func wanMember(n int, dc string, state swim.State) swim.Member {
	return swim.Member{
		Name: fmt.Sprintf("s%d.%s", n, dc), State: state,
		Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(n)}), 8302),
		Tags: agenttags.ServerTags(dc, "1", 8300),
	}
}

// routeOrder returns the numbers of a datacenter's servers in the order in which they
// are tried.
func routeOrder(t *testing.T, d *Directory, dc string) (order []int) {
	t.Helper()
	pool, err := d.Route(dc, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range pool.Addrs() {
		if a.Port() != 8300 {
			t.Errorf("routed to %v, want server port 8300", a)
		}
		order = append(order, int(a.Addr().As4()[3]))
	}
	return order
}

func noRTT(string) time.Duration { return 0 }

func TestNewServerDoesNotDisplaceCurrentOne(t *testing.T) {
	d := New("dc1", "a")
	members := []swim.Member{
		wanMember(1, "dc1", swim.Alive), wanMember(4, "dc2", swim.Alive), wanMember(5, "dc2", swim.Alive), wanMember(6, "dc2", swim.Alive),
	}
	d.Update(members, noRTT)
	first := routeOrder(t, d, "DC2")
	d.Update(append(members, wanMember(7, "dc2", swim.Alive)), noRTT)
	if got := routeOrder(t, d, "dc2"); got[0] != first[0] || got[3] != 7 {
		t.Errorf("order after adding server 7 = %v, want %v followed by 7", got, first)
	}
}

func TestFailedServerIsTriedLast(t *testing.T) {
	d := New("dc1", "a")
	d.Update([]swim.Member{
		wanMember(4, "dc2", swim.Dead), wanMember(5, "dc2", swim.Suspect), wanMember(6, "dc2", swim.Left), wanMember(7, "dc3", swim.Left),
	}, noRTT)
	if got := routeOrder(t, d, "dc2"); !slices.Equal(got, []int{5, 4}) {
		t.Errorf("order = %v, want [5 4]", got)
	}
	if got := d.Names(); !slices.Equal(got, []string{"dc1", "dc2"}) {
		t.Errorf("Names() = %v, want [dc1 dc2] because all servers of dc3 have left", got)
	}
}

func TestNamesAreSortedByDistance(t *testing.T) {
	d := New("m", "a")
	rtts := map[string]time.Duration{"s4.z": 5, "s5.z": 900, "s6.z": 7, "s7.b": 8}
	d.Update([]swim.Member{wanMember(1, "m", swim.Alive), wanMember(4, "z", swim.Alive),
		wanMember(5, "z", swim.Alive), wanMember(6, "z", swim.Alive),
		wanMember(7, "b", swim.Alive), wanMember(8, "c", swim.Alive), wanMember(9, "a", swim.Alive)}, func(name string) time.Duration {
		return rtts[name]
	})
	if got := d.Names(); !slices.Equal(got, []string{"m", "z", "b", "a", "c"}) {
		t.Errorf("Names() = %v, want [m z b a c]", got)
	}
}

func TestNoPathErrorListsKnownDatacenters(t *testing.T) {
	d := New("dc1", "a")
	d.Update([]swim.Member{wanMember(4, "dc2", swim.Alive)}, noRTT)
	_, err := d.Route("dc9", "")
	var noPath *NoPathError
	if !errors.As(err, &noPath) || !strings.HasPrefix(err.Error(), "No path to datacenter") || !strings.Contains(err.Error(), "dc1, dc2") {
		t.Errorf("Route(dc9) error = %v, want a NoPathError that lists dc1 and dc2", err)
	}
}

func TestServersSpreadLoadAcrossRemoteServers(t *testing.T) {
	first := map[int]int{}
	for i := range 300 {
		d := New("dc1", fmt.Sprint("server ", i))
		d.Update([]swim.Member{wanMember(4, "dc2", swim.Alive), wanMember(5, "dc2", swim.Alive), wanMember(6, "dc2", swim.Alive)}, noRTT)
		first[routeOrder(t, d, "dc2")[0]]++
	}
	for n := 4; n <= 6; n++ {
		if first[n] < 50 {
			t.Errorf("%d of 300 servers try server %d first, want at least 50", first[n], n)
		}
	}
}

func TestMissingReturnsServersNotInWANPool(t *testing.T) {
	lan := []swim.Member{wanMember(1, "dc1", swim.Alive), wanMember(2, "dc1", swim.Alive), wanMember(3, "dc1", swim.Dead)}
	for i := range lan {
		lan[i].Name = fmt.Sprint("s", i+1)
	}
	lan = append(lan, lan[1])
	lan[3].Name, lan[3].Tags = "s4", map[string]string{agenttags.TagRole: agenttags.RoleServer, agenttags.TagPortWAN: "9302"}
	missing := MissingServers("dc1", lan, []swim.Member{wanMember(1, "dc1", swim.Alive), wanMember(4, "dc2", swim.Alive)}, 8302)
	ip := netip.AddrFrom4([4]byte{127, 0, 0, 2})
	if len(missing) != 2 || missing["s2.dc1"] != netip.AddrPortFrom(ip, 8302) || missing["s4.dc1"] != netip.AddrPortFrom(ip, 9302) {
		t.Errorf("MissingServers() = %v, want s2.dc1 on port 8302 and s4.dc1 on port 9302", missing)
	}
}

func TestLaterEpochReplacesADatacenterOnlyAfterARecovery(t *testing.T) {
	const epoch = 9
	server := func(n int, state swim.State, e raft.Epoch) swim.Member {
		m := wanMember(n, "dc2", state)
		agenttags.Identity{Cluster: 7, Epoch: e}.SetTags(m.Tags)
		return m
	}
	s4, s5, s6, foreign := server(4, swim.Alive, 0), server(5, swim.Alive, 0), server(6, swim.Alive, 0), server(8, swim.Alive, epoch)
	for name, c := range map[string]struct {
		members []swim.Member
		follows bool
	}{
		"a drill beside healthy servers":     {[]swim.Member{s4, s5, server(6, swim.Dead, 0), foreign}, false},
		"one of the servers has recovered":   {[]swim.Member{s4, s5, server(6, swim.Alive, epoch)}, true},
		"the servers have lost their quorum": {[]swim.Member{s4, server(5, swim.Dead, 0), server(6, swim.Dead, 0), foreign}, true},
	} {
		d := New("dc1", "a")
		d.Self.Cluster = 1
		d.Load([]Binding{{Name: "dc2", Identity: agenttags.Identity{Cluster: 7}}})
		d.Update([]swim.Member{s4, s5, s6}, noRTT)
		d.Update(c.members, noRTT)
		d.Receive(Message{Datacenter: "dc2", Identity: agenttags.Identity{Cluster: 7, Epoch: epoch}})
		if got := d.Identity("dc2").Epoch == epoch; got != c.follows || !got && slices.Contains(routeOrder(t, d, "dc2"), 8) {
			t.Errorf("%s: follows the epoch: %t, with the servers %v", name, got, routeOrder(t, d, "dc2"))
		}
	}
}
