package telemetry

import (
	"slices"
	"sync"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/lib/pattern"
	"praetor/swim"
)

// maxUserEvents is how many user events an agent keeps for /v1/event/list.
const maxUserEvents = 256

// EventLog retains the most recent user events addressed to this agent.
type EventLog struct {
	mu    sync.Mutex
	list  []api.UserEvent // oldest first
	added chan struct{}   // closed when the next event arrives
}

// NewEventLog returns an empty EventLog.
func NewEventLog() *EventLog { return &EventLog{added: make(chan struct{})} }

// Add appends an event and wakes any waiters.
func (l *EventLog) Add(e api.UserEvent) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.list) == maxUserEvents {
		l.list = slices.Delete(l.list, 0, 1)
	}
	l.list = append(l.list, e)
	close(l.added)
	l.added = make(chan struct{})
}

// Events returns the retained events, and a channel that is closed when the next event
// arrives.
func (l *EventLog) Events() ([]api.UserEvent, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.list), l.added
}

// UserEvent converts a gossip event to its API representation.
func UserEvent(u swim.UserEvent) api.UserEvent {
	return api.UserEvent{
		ID: u.ID.String(), Name: u.Name, Payload: u.Payload, Version: 1, LTime: uint64(u.Time),
		NodeFilter: u.Filter.Node, ServiceFilter: u.Filter.Service, TagFilter: u.Filter.Tag,
	}
}

// MatchesNode reports whether an event's filters match a node with these services. The
// node's name must match, and so must the name of one service. If there is a tag
// filter, one of that service's tags must match as well.
func MatchesNode(e api.UserEvent, node string, services []*catalog.Service) bool {
	if onNode := matcher(e.NodeFilter)(node); !onNode || e.ServiceFilter == "" {
		return onNode
	}
	isService, isTag := matcher(e.ServiceFilter), matcher(e.TagFilter)
	return slices.ContainsFunc(services, func(s *catalog.Service) bool {
		return isService(s.Service) && (e.TagFilter == "" || slices.ContainsFunc(s.Tags, isTag))
	})
}

// matcher returns a function that reports whether the regular expression filter matches
// part of a string. An invalid expression matches nothing.
func matcher(filter string) func(string) bool {
	re, err := pattern.Compile(filter)
	return func(s string) bool { return err == nil && re.MatchString(s) }
}
