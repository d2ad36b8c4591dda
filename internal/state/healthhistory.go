package state

import (
	"maps"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/history"
	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
)

// The health history has one stream per node, instance and check. Each service is a
// group, and all nodes together are another. Node and service names are in lower case:
//
//	group           rest of the name
//	s, SERVICE,     NODE, SERVICE ID, CHECK ID,     CHECK ID is "" for the instance
//	n,              NODE, CHECK ID,                 CHECK ID is "" for the node
const (
	serviceStreams = "s" + radix.Separator
	nodeStreams    = "n" + radix.Separator
)

// The types of a HealthEvent.
const (
	EventCheck               = "check" // a check was registered or changed its status
	EventCheckRemoved        = "check-removed"
	EventServiceRegistered   = "service-registered"
	EventServiceDeregistered = "service-deregistered"
	EventNodeRegistered      = "node-registered"
	EventNodeDeregistered    = "node-deregistered"
)

// eventTypes maps the Kind of a record to its type. The positions are on disk.
var eventTypes = []string{
	EventCheck, EventCheckRemoved, EventServiceRegistered, EventServiceDeregistered,
	EventNodeRegistered, EventNodeDeregistered,
}

// A HealthEvent is a change to a node, a service instance or a check.
type HealthEvent struct {
	Index       uint64
	Time        time.Time
	Type        string
	Node        string
	ServiceID   string
	ServiceName string
	CheckID     string
	CheckName   string
	From        string // the check's previous status; "" if it is new
	To          string // its new status; "" if it was removed
	Output      string // its output at that time
	AccessorID  string
}

// fields lists the fields that make up the Data of a record, in order.
func (e *HealthEvent) fields() [8]*string {
	return [...]*string{&e.Node, &e.ServiceID, &e.ServiceName, &e.CheckID, &e.CheckName, &e.From, &e.To, &e.Output}
}

// stream returns the name of the event's stream and the length of its group.
func (e *HealthEvent) stream() (name string, groupLen int) {
	if e.ServiceID == "" {
		return nodeStreams + radix.Key(strings.ToLower(e.Node), e.CheckID, ""), len(nodeStreams)
	}
	group := serviceStreams + radix.KeyPrefix(strings.ToLower(e.ServiceName))
	return group + radix.Key(strings.ToLower(e.Node), e.ServiceID, e.CheckID, ""), len(group)
}

// streamNode returns the node, in lower case, to which a stream belongs.
func streamNode(name string) string {
	rest, isNode := strings.CutPrefix(name, nodeStreams)
	if !isNode {
		_, rest, _ = strings.Cut(strings.TrimPrefix(name, serviceStreams), radix.Separator)
	}
	node, _, _ := strings.Cut(rest, radix.Separator)
	return node
}

// eventType returns the type of the event in r, or "" if it is unknown.
func eventType(r *history.Record) string {
	if int(r.Kind) >= len(eventTypes) {
		return ""
	}
	return eventTypes[r.Kind]
}

func decodeEvent(r *history.Record) HealthEvent {
	e := HealthEvent{Index: r.Index, Time: r.Time.UTC(), Type: eventType(r), AccessorID: r.Accessor}
	data := wire.NewReader(r.Data)
	for _, f := range e.fields() {
		*f = data.String(len(r.Data))
	}
	return e
}

func (s *stores) recordEvent(e HealthEvent) {
	data := make([]byte, 0, 256) // usually stays on the stack
	for _, f := range e.fields() {
		data = wire.AppendString(data, *f)
	}
	t := s.historyTxn()
	name, groupLen := e.stream()
	t.health.Append(name, groupLen, &history.Record{
		Stamp: s.stamp, Kind: byte(slices.Index(eventTypes, e.Type)), Data: slices.Clone(data),
	})
}

// RowChanged implements catalog.Observer. A row that changes its identity, such as an
// instance that moves to another service, is recorded as removed and added.
func (s *stores) RowChanged(node string, before, after catalog.Row) {
	switch {
	case before.Node != nil && after.Node != nil &&
		(before.Node.ID == "" || strings.EqualFold(before.Node.ID, after.Node.ID)):
		return
	case before.Service != nil && after.Service != nil && before.Service.Service == after.Service.Service:
		return
	case before.Check != nil && after.Check != nil && before.Check.ServiceID == after.Check.ServiceID &&
		before.Check.ServiceName == after.Check.ServiceName:
		if e := checkEvent(after.Check); before.Check.Status != e.To {
			e.From = before.Check.Status
			s.recordEvent(e)
		}
		return
	}
	switch {
	case before.Node != nil:
		s.recordEvent(HealthEvent{Type: EventNodeDeregistered, Node: node})
	case before.Service != nil:
		s.recordEvent(HealthEvent{
			Type: EventServiceDeregistered, Node: node, ServiceID: before.Service.ID,
			ServiceName: before.Service.Service,
		})
	case before.Check != nil:
		e := checkEvent(before.Check)
		e.Type, e.From, e.To, e.Output = EventCheckRemoved, e.To, "", ""
		s.recordEvent(e)
	}
	switch {
	case after.Node != nil:
		s.recordEvent(HealthEvent{Type: EventNodeRegistered, Node: node})
	case after.Service != nil:
		s.recordEvent(HealthEvent{
			Type: EventServiceRegistered, Node: node, ServiceID: after.Service.ID, ServiceName: after.Service.Service,
		})
	case after.Check != nil:
		s.recordEvent(checkEvent(after.Check))
	}
}

// checkEvent returns the event for the registration of c.
func checkEvent(c *catalog.Check) HealthEvent {
	e := HealthEvent{
		Type: EventCheck, Node: c.Node, ServiceID: c.ServiceID, ServiceName: c.ServiceName,
		CheckID: c.CheckID, CheckName: c.Name, To: c.Status, Output: c.Output,
	}
	if e.Output == "" && strings.HasPrefix(c.CheckID, "_") {
		e.Output = c.Notes[:min(len(c.Notes), catalog.MaxOutput)] // a maintenance check has its reason there
	}
	return e
}

// HealthHistory is the result of reading the health history.
type HealthHistory struct {
	Recording bool
	Since     time.Time // when recording started
	Truncated []Truncation
	Events    []HealthEvent // newest first
}

// HealthHistory returns the events of all nodes and services, and the index of the
// result. If w is not nil, it fires when the result may have changed.
func (v *View) HealthHistory(q HistoryQuery, w *radix.Waiter) (HealthHistory, uint64) {
	h := v.History.orEmpty()
	sel := h.selection(q)
	for name, s := range h.health.Streams("", w) {
		sel.addStream(name, s, nil)
	}
	sel.addGaps(&h.health, w, "")
	return h.healthResult(sel, q)
}

// NodeHistory is like HealthHistory for one node, with its instances and checks.
func (v *View) NodeHistory(node string, q HistoryQuery, w *radix.Waiter) (HealthHistory, uint64) {
	h, node := v.History.orEmpty(), strings.ToLower(node)
	sel := h.selection(q)
	for name, s := range h.health.Streams("", w) {
		if streamNode(name) == node {
			sel.addStream(name, s, nil)
		}
	}
	sel.addGaps(&h.health, w, "") // any service may have had an instance on the node
	return h.healthResult(sel, q)
}

// ServiceHistory is like HealthHistory for one service. It includes the events of each
// node, and of the node's own checks, from the time that the service was on that node.
func (v *View) ServiceHistory(service string, q HistoryQuery, w *radix.Waiter) (HealthHistory, uint64) {
	h, prefix := v.History.orEmpty(), serviceStreams+radix.KeyPrefix(strings.ToLower(service))
	sel := h.selection(q)
	stays := map[string][]indexRange{} // by node
	for name, s := range h.health.Streams(prefix, w) {
		sel.addStream(name, s, nil)
		stays[streamNode(name)] = appendStays(stays[streamNode(name)], s)
	}
	instances, _ := v.Catalog.Instances(service, nil)
	for _, i := range instances { // these may be older than the history
		node := strings.ToLower(i.Node.Node)
		stays[node] = append(stays[node], indexRange{i.Service.CreateIndex, v.ClientIndex()})
	}
	for _, node := range slices.Sorted(maps.Keys(stays)) {
		for name, s := range h.health.Streams(nodeStreams+radix.KeyPrefix(node), w) {
			sel.addStream(name, s, func(r *history.Record) bool {
				return slices.ContainsFunc(stays[node], func(stay indexRange) bool {
					return stay.from <= r.Index && r.Index <= stay.to
				})
			})
		}
	}
	sel.addGaps(&h.health, w, prefix, nodeStreams)
	return h.healthResult(sel, q)
}

// An indexRange includes both of its ends.
type indexRange struct{ from, to uint64 }

// appendStays appends the completed periods during which the instance of a stream was
// registered.
func appendStays(stays []indexRange, s *history.Stream) []indexRange {
	var from uint64
	for _, r := range s.Records {
		switch eventType(r) {
		case EventServiceRegistered:
			from = r.Index
		case EventServiceDeregistered:
			stays = append(stays, indexRange{from, r.Index})
		}
	}
	return stays
}

func (h *History) healthResult(sel *selection, q HistoryQuery) (HealthHistory, uint64) {
	if !h.Recording() {
		return HealthHistory{}, 0
	}
	allow := func(e HealthEvent) bool { return q.AllowHealth == nil || q.AllowHealth(e.Node, e.ServiceName) }
	out := HealthHistory{Recording: true, Since: h.started.Time.UTC()}
	for r := range sel.newestFirst() {
		if q.Limit > 0 && len(out.Events) == q.Limit {
			break
		}
		if e := decodeEvent(r.Record); allow(e) {
			out.Events = append(out.Events, e)
		}
	}
	out.Truncated = sel.truncations(func(m namedMark) (string, bool) {
		if m.stream != nil {
			e := decodeEvent(m.stream.Last())
			return e.subject(), allow(e)
		}
		if service, ok := strings.CutPrefix(m.name, serviceStreams); ok {
			service = strings.TrimSuffix(service, radix.Separator)
			return "service " + service, allow(HealthEvent{ServiceName: service})
		}
		return "nodes", true
	})
	return out, sel.index
}

// subject names the check, instance or node of the event.
func (e *HealthEvent) subject() string {
	switch {
	case e.CheckID != "":
		return "check " + e.CheckID + " on " + e.Node
	case e.ServiceID != "":
		return "instance " + e.ServiceID + " on " + e.Node
	}
	return "node " + e.Node
}

// LastCheckEvent returns the event that gave c its current status, if it is recorded.
func (v *View) LastCheckEvent(c *catalog.Check) (HealthEvent, bool) {
	if !v.History.Recording() {
		return HealthEvent{}, false
	}
	current := checkEvent(c)
	name, _ := current.stream()
	if s := v.History.health.Stream(name); s != nil {
		if e := decodeEvent(s.Last()); e.To == c.Status {
			return e, true
		}
	}
	return HealthEvent{}, false
}
