package wan

import (
	"fmt"
	"strings"
	"testing"

	"praetor/internal/roster"
	"praetor/swim"
)

// ofCluster returns members as a test writes them: "1.dc1=7" is server 1 of dc1, which
// belongs to cluster 7; "/dead" after it says that it has failed.
func ofCluster(t *testing.T, text string) (ms []swim.Member) {
	t.Helper()
	for _, word := range strings.Fields(text) {
		word, dead := strings.CutSuffix(word, "/dead")
		who, cluster, _ := strings.Cut(word, "=")
		number, dc, _ := strings.Cut(who, ".")
		var n int
		if _, err := fmt.Sscan(number, &n); err != nil {
			t.Fatal(err)
		}
		m := member(n, dc, map[bool]swim.State{true: swim.Dead}[dead])
		if cluster != "" {
			m.Tags[roster.TagCluster] = cluster
		}
		ms = append(ms, m)
	}
	return ms
}

func TestTwoClustersOfOneNameDoNotMeet(t *testing.T) {
	for _, c := range []struct {
		members, newcomers string
		refused            string // who is named in the error
	}{
		{"1.dc1=7 2.dc1=7", "4.dc2=5 5.dc2=5", ""},
		{"1.dc1=7", "9.dc1=8", "s1.dc1 at 127.0.0.1:8302"},
		{"1.dc1=7 4.dc2=5", "6.dc3=6 9.dc2=8", "s4.dc2 at 127.0.0.4:8302"},
		{"1.dc1=7", "9.DC1=8", "s1.dc1 at 127.0.0.1:8302"},
		// A new server of a known cluster, and one that belongs to none yet.
		{"1.dc1=7 4.dc2=5", "2.dc1=7", ""},
		{"1.dc1=7", "2.dc1=0", ""},
		{"1.dc1=0", "9.dc1=8", ""},
		// Servers of the first release do not say it.
		{"1.dc1", "9.dc1=8", ""},
		{"1.dc1=7", "9.dc1", ""},
		// The name is not bound yet, and its first cluster is gone.
		{"1.dc1=7/dead 2.dc1=7/dead 4.dc2=5", "1.dc1=8", ""},
		{"1.dc1=8 2.dc1=7 4.dc2=5", "3.dc1=8", ""},
	} {
		err := New("dc0", "a").Refuse(ofCluster(t, c.newcomers), ofCluster(t, c.members))
		if (err == nil) != (c.refused == "") || err != nil && !strings.Contains(err.Error(), c.refused) {
			t.Errorf("%s comes to %s: %v, want %q", c.newcomers, c.members, err, c.refused)
		}
	}
}
