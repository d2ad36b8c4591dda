package wan

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/roster"
	"praetor/swim"
)

// member returns the server sN of a datacenter, at the address N.
func member(n int, dc string, state swim.State) swim.Member {
	return swim.Member{
		Name: fmt.Sprintf("s%d.%s", n, dc), State: state,
		Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(n)}), 8302),
		Tags: roster.ServerTags(dc, "1", 8300),
	}
}

// asked returns the numbers of a datacenter's servers, in the order in which they
// are asked.
func asked(t *testing.T, d *Directory, dc string) (order []int) {
	t.Helper()
	pool, err := d.Route(dc, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range pool.Addrs() {
		if a.Port() != 8300 {
			t.Errorf("%v is not the port for requests", a)
		}
		order = append(order, int(a.Addr().As4()[3]))
	}
	return order
}

func far(string) time.Duration { return 0 }

func TestTheServerInUseStaysInUse(t *testing.T) {
	d := New("dc1", "a")
	members := []swim.Member{member(1, "dc1", swim.Alive), member(4, "dc2", swim.Alive), member(5, "dc2", swim.Alive), member(6, "dc2", swim.Alive)}
	d.Update(members, far)
	first := asked(t, d, "DC2")
	d.Update(append(members, member(7, "dc2", swim.Alive)), far)
	if got := asked(t, d, "dc2"); got[0] != first[0] || got[3] != 7 {
		t.Errorf("with a newcomer %v is asked, not %v", got, first)
	}
}

func TestWhomGossipHasForFailedIsAskedLast(t *testing.T) {
	d := New("dc1", "a")
	d.Update([]swim.Member{member(4, "dc2", swim.Dead), member(5, "dc2", swim.Suspect), member(6, "dc2", swim.Left), member(7, "dc3", swim.Left)}, far)
	if got := asked(t, d, "dc2"); !slices.Equal(got, []int{5, 4}) {
		t.Errorf("%v is asked", got)
	}
	if got := d.Names(); !slices.Equal(got, []string{"dc1", "dc2"}) {
		t.Errorf("%v are known, though all servers of dc3 have left", got)
	}
}

func TestNamesAreSortedByDistance(t *testing.T) {
	d := New("m", "a")
	rtts := map[string]time.Duration{"s4.z": 5, "s5.z": 900, "s6.z": 7, "s7.b": 8}
	d.Update([]swim.Member{member(1, "m", swim.Alive), member(4, "z", swim.Alive), member(5, "z", swim.Alive), member(6, "z", swim.Alive),
		member(7, "b", swim.Alive), member(8, "c", swim.Alive), member(9, "a", swim.Alive)}, func(name string) time.Duration { return rtts[name] })
	if got := d.Names(); !slices.Equal(got, []string{"m", "z", "b", "a", "c"}) {
		t.Errorf("%v", got)
	}
}

func TestAnUnknownNameTellsTheKnownOnes(t *testing.T) {
	d := New("dc1", "a")
	d.Update([]swim.Member{member(4, "dc2", swim.Alive)}, far)
	_, err := d.Route("dc9", "")
	var none *NoPathError
	if !errors.As(err, &none) || !strings.HasPrefix(err.Error(), "No path to datacenter") || !strings.Contains(err.Error(), "dc1, dc2") {
		t.Errorf("%v", err)
	}
}

func TestServersSpreadOverThoseOfAnotherDatacenter(t *testing.T) {
	first := map[int]int{}
	for i := range 300 {
		d := New("dc1", fmt.Sprint("server ", i))
		d.Update([]swim.Member{member(4, "dc2", swim.Alive), member(5, "dc2", swim.Alive), member(6, "dc2", swim.Alive)}, far)
		first[asked(t, d, "dc2")[0]]++
	}
	for n := 4; n <= 6; n++ {
		if first[n] < 50 {
			t.Errorf("of 300 servers %d ask server %d first", first[n], n)
		}
	}
}

func TestNeighboursThatAreMissingAreNamed(t *testing.T) {
	lan := []swim.Member{member(1, "dc1", swim.Alive), member(2, "dc1", swim.Alive), member(3, "dc1", swim.Dead)}
	for i := range lan {
		lan[i].Name = fmt.Sprint("s", i+1)
	}
	lan = append(lan, lan[1])
	lan[3].Name, lan[3].Tags = "s4", map[string]string{roster.TagRole: roster.RoleServer, roster.TagPortWAN: "9302"}
	missing := Missing("dc1", lan, []swim.Member{member(1, "dc1", swim.Alive), member(4, "dc2", swim.Alive)}, 8302)
	at := netip.AddrFrom4([4]byte{127, 0, 0, 2})
	if len(missing) != 2 || missing["s2.dc1"] != netip.AddrPortFrom(at, 8302) || missing["s4.dc1"] != netip.AddrPortFrom(at, 9302) {
		t.Errorf("%v are missing", missing)
	}
}
