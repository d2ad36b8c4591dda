package lookup

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"praetor/catalog"
)

// testInstances returns one instance with all fields set and one with as few as
// possible.
func testInstances() []catalog.Instance {
	return []catalog.Instance{
		{
			Node: &catalog.Node{
				ID: "id", Node: "n1", Address: "10.0.0.1", Datacenter: "dc1", Meta: map[string]string{"a": "b"},
				CreateIndex: 1, ModifyIndex: 2,
			},
			Service: &catalog.Service{
				ID: "web1", Service: "web", Tags: []string{"v1"}, Port: 80, Weights: catalog.Weights{Passing: 1, Warning: 2},
				CreateIndex: 3, ModifyIndex: 4,
			},
			Checks: []*catalog.Check{
				{Node: "n1", CheckID: "c", Status: catalog.Critical, Output: "down", ServiceTags: []string{"v1"}},
				{Node: "n1", CheckID: "d"},
			},
		},
		{Node: &catalog.Node{}, Service: &catalog.Service{}, Checks: []*catalog.Check{}},
	}
}

var answerFields = cmp.Options{cmp.AllowUnexported(Answer{}), cmpopts.EquateComparable(netip.Addr{})}

func TestInstancesRoundTrip(t *testing.T) {
	for n := range 3 {
		want := Answer{Instances: testInstances()[:n], Partial: n == 1}
		got, err := decodeInstances(appendInstances(nil, want))
		if d := cmp.Diff(want, got, answerFields); err != nil || d != "" {
			t.Errorf("%d instances: %v %s", n, err, d)
		}
	}
}

// An encoding with a row of the wrong type, such as a service in place of a node, must
// be rejected.
func TestDecodeInstancesRejectsWrongRowType(t *testing.T) {
	s := catalog.AppendRow(nil, catalog.Row{Service: &catalog.Service{}})
	n := catalog.AppendRow(nil, catalog.Row{Node: &catalog.Node{}})
	join := func(parts ...[]byte) string {
		var b strings.Builder
		for _, p := range parts {
			b.Write(p)
		}
		return b.String()
	}
	for _, b := range []string{join([]byte{1}, s, s, []byte{0}), join([]byte{1}, n, n, []byte{0}), join([]byte{1}, n, s, []byte{1}, n)} {
		if _, err := decodeInstances([]byte(b)); err == nil {
			t.Errorf("decodeInstances(%q) succeeded, want an error", b)
		}
	}
}

func FuzzDecodeInstances(f *testing.F) {
	f.Add(appendInstances(nil, Answer{Instances: testInstances(), Partial: true}))
	f.Fuzz(func(t *testing.T, b []byte) {
		instances, err := decodeInstances(b)
		if err != nil {
			return
		}
		decoded, err := decodeInstances(appendInstances(nil, instances))
		if d := cmp.Diff(instances, decoded, answerFields); err != nil || d != "" {
			t.Errorf("round trip failed: %v %s", err, d)
		}
	})
}
