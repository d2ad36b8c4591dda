package probe

import (
	"context"
	"errors"
	"testing"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

func TestAliasFollowsRemoteNode(t *testing.T) {
	r := New(Options{FetchAliasedNode: func(_ context.Context, c localcatalog.Check) (localcatalog.View, error) {
		switch c.Probe.Node {
		case "far":
			return localcatalog.View{}, errors.New("no leader")
		case "gone":
			return localcatalog.View{}, nil
		}
		return localcatalog.View{Node: &catalog.Node{}, Services: []*catalog.Service{{ID: "db"}, {ID: "web"}}, Checks: []*catalog.Check{
			{CheckID: "disk", Status: catalog.Warning},
			{CheckID: "back", Status: catalog.Critical, Type: "alias"},
			{CheckID: "port", Status: catalog.Critical, ServiceID: "db"},
		}}, nil
	}})
	for _, c := range []struct{ node, service, want string }{
		{"n", "", "warning: disk is warning"},
		{"n", "web", "warning: disk is warning"},
		{"n", "db", "critical: disk is warning; port is critical"},
		{"n", "mail", "critical: Service mail could not be found on node n"},
		{"gone", "", "critical: Node gone could not be found"},
		{"far", "", "critical: Node far could not be looked up: no leader"},
	} {
		status, output := r.nodeAlias(t.Context(), localcatalog.Check{Probe: localcatalog.Probe{Node: c.node, Target: c.service}})
		if got := status + ": " + output; got != c.want {
			t.Errorf("nodeAlias(%s, %s) = %q, want %q", c.node, c.service, got, c.want)
		}
	}
}
