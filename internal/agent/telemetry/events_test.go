package telemetry

import (
	"fmt"
	"testing"

	"praetor/api"
	"praetor/catalog"
)

// An event applies to an agent if all its filters match: the node name, the name of a
// service, and a tag of that service.
func TestEventFilters(t *testing.T) {
	services := []*catalog.Service{{Service: "web", Tags: []string{"v1", "blue"}}, {Service: "db", Tags: []string{"primary"}}}
	for _, c := range []struct {
		node, service, tag string
		want               bool
	}{
		{"", "", "", true},
		{"^n1$", "", "", true},
		{"n", "", "", true},
		{"^n$", "", "", false},
		{"", "web|api", "", true},
		{"", "^api", "", false},
		{"", "web", "blue", true},
		{"", "web", "primary", false}, // the tag belongs to another service
		{"", "web|db", "primary", true},
		{"n2", "web", "", false},
		{"[", "", "", false}, // invalid filter from a less strict agent
	} {
		e := api.UserEvent{NodeFilter: c.node, ServiceFilter: c.service, TagFilter: c.tag}
		if got := MatchesNode(e, "n1", services); got != c.want {
			t.Errorf("MatchesNode(node %q, service %q, tag %q) = %v, want the opposite", c.node, c.service, c.tag, got)
		}
	}
}

// An agent retains the newest 256 events and wakes waiting clients.
func TestEventLogKeepsNewestEvents(t *testing.T) {
	l := NewEventLog()
	_, added := l.Events()
	for i := range 300 {
		l.Add(api.UserEvent{Name: fmt.Sprint(i)})
	}
	list, _ := l.Events()
	if len(list) != 256 || list[0].Name != "44" || list[255].Name != "299" {
		t.Errorf("got %d events from %s to %s, want 256 from 44 to 299", len(list), list[0].Name, list[len(list)-1].Name)
	}
	select {
	case <-added:
	default:
		t.Error("Add did not close the channel returned by Events")
	}
}
