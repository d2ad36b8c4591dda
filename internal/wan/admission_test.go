package wan

import (
	"fmt"
	"strings"
	"testing"

	"praetor/internal/agenttags"
	"praetor/swim"
)

// parseMembers parses the test notation for members. "1.dc1=7" is server 1 of dc1, in
// cluster 7. The suffix "/dead" marks a failed server.
func parseMembers(t *testing.T, text string) (members []swim.Member) {
	t.Helper()
	for _, word := range strings.Fields(text) {
		word, dead := strings.CutSuffix(word, "/dead")
		node, cluster, _ := strings.Cut(word, "=")
		number, dc, _ := strings.Cut(node, ".")
		var n int
		if _, err := fmt.Sscan(number, &n); err != nil {
			t.Fatal(err)
		}
		m := wanMember(n, dc, map[bool]swim.State{true: swim.Dead}[dead])
		if cluster != "" {
			m.Tags[agenttags.TagCluster] = cluster
		}
		members = append(members, m)
	}
	return members
}

func TestSecondClusterWithSameNameIsRejected(t *testing.T) {
	for _, c := range []struct {
		members, joining string
		wantErr          string // the member named in the error; "" if the join succeeds
	}{
		{"1.dc1=7 2.dc1=7", "4.dc2=5 5.dc2=5", ""},
		{"1.dc1=7", "9.dc1=8", "s1.dc1 at 127.0.0.1:8302"},
		{"1.dc1=7 4.dc2=5", "6.dc3=6 9.dc2=8", "s4.dc2 at 127.0.0.4:8302"},
		{"1.dc1=7", "9.DC1=8", "s1.dc1 at 127.0.0.1:8302"},
		// A new server of a known cluster, and one that belongs to none yet.
		{"1.dc1=7 4.dc2=5", "2.dc1=7", ""},
		{"1.dc1=7", "2.dc1=0", ""},
		{"1.dc1=0", "9.dc1=8", ""},
		// Servers running the first release do not advertise their cluster.
		{"1.dc1", "9.dc1=8", ""},
		{"1.dc1=7", "9.dc1", ""},
		// The name is not bound yet, and its first cluster is gone.
		{"1.dc1=7/dead 2.dc1=7/dead 4.dc2=5", "1.dc1=8", ""},
		{"1.dc1=8 2.dc1=7 4.dc2=5", "3.dc1=8", ""},
	} {
		err := New("dc0", "a").CheckAdmission(parseMembers(t, c.joining), parseMembers(t, c.members))
		if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%s joining %s: error = %v, want %q", c.joining, c.members, err, c.wantErr)
		}
	}
}
