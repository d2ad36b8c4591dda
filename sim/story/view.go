package story

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"
)

// A View is a run in the form that player.js displays, meant to be encoded as JSON.
// Times are in nanoseconds and positions are in pixels.
type View struct {
	SVG    string       `json:"svg"`
	Lanes  []viewLane   `json:"lanes"`
	Events []viewEvent  `json:"events"`
	Left   int          `json:"left"`  // number of events not drawn
	Story  *Explanation `json:"story"` // nil if no invariant was violated

	Servers   []string   `json:"servers"`   // the rows of the log grid
	Questions []Question `json:"questions"` // in the order of the events

	// Climax is the number of events after which the servers disagree most, or 0 if they
	// never do. If there are several such moments, it is the last.
	Climax int `json:"climax"`
}

// A viewLane is a host's lifeline.
type viewLane struct {
	Name string  `json:"name"`
	Y    float64 `json:"y"`
}

// A viewEvent is an event shown in the diagram.
type viewEvent struct {
	ID     int              `json:"id"`
	At     time.Duration    `json:"at"`
	X      float64          `json:"x"`
	Host   string           `json:"host"`
	Kind   string           `json:"kind"`
	Text   string           `json:"text"`
	Past   []int            `json:"past"` // IDs of the shown events that caused it
	Label  string           `json:"label,omitempty"`
	Asked  int              `json:"asked,omitempty"`
	Failed bool             `json:"failed,omitempty"`
	Quiet  bool             `json:"quiet,omitempty"`  // skipped when stepping through events
	States map[string]State `json:"states,omitempty"` // hosts whose state changed since the previous event

	Logs map[string]logRow `json:"logs,omitempty"` // rows of the log grid that changed since the previous event
}

// NewView lays out a window of a run. x may be nil.
func NewView(r *Record, x *Explanation, w Window) View {
	c := newCanvas(newPicture(r, x, w), playerLanesHeight)
	v := View{
		SVG: string(c.draw(false)), Lanes: []viewLane{}, Events: []viewEvent{}, Left: c.omitted,
		Story: x, Servers: []string{}, Questions: []Question{},
	}
	for lane, h := range c.lanes {
		v.Lanes = append(v.Lanes, viewLane{r.HostName(h), c.laneY[lane]})
	}
	now := newCluster(r)
	quiz := quiz{cluster: now, pauses: c.pauses, asked: map[string]bool{}, suspicions: map[string]int{}}
	states, rows := map[string]State{}, map[string]logRow{}
	mostDisagreement := 1
	for i := range r.Events {
		e := &r.Events[i]
		now.apply(e)
		quiz.observe(e)
		if !c.shown[e.ID] {
			continue
		}
		v.Events = append(v.Events, viewEvent{
			ID: e.ID, At: e.At, X: math.Round(10*c.x(e.At)) / 10, Host: r.HostName(e.Host), Kind: e.Kind.String(),
			Text: eventText(r, e), Past: c.shownCauses(e), Label: e.About.Label,
			Asked: e.About.Asked, Failed: e.About.Failed,
			Quiet: c.isMinor(e), States: update(states, now.states()), Logs: update(rows, now.rows()),
		})
		for _, q := range quiz.questionsAt(e) {
			q.After = len(v.Events)
			v.Questions = append(v.Questions, q)
		}
		if n := now.disagreement(); n >= mostDisagreement {
			mostDisagreement, v.Climax = n, len(v.Events)
		}
	}
	v.Servers = append(v.Servers, now.names(now.servers)...)
	return v
}

// update copies current into known, and returns the entries that differed.
func update[V any](known, current map[string]V) map[string]V {
	maps.DeleteFunc(current, func(name string, v V) bool { return reflect.DeepEqual(v, known[name]) })
	maps.Copy(known, current)
	return current
}

// isMinor reports whether the player skips an event when stepping.
func (p *picture) isMinor(e *Event) bool {
	switch e.Kind {
	case Send, Cut, Heal:
		return true
	case Step:
		return !e.actsOnServers()
	}
	return p.hidden(e) || e.About.Topic == "heartbeat"
}

// String returns a short description of the state.
func (s State) String() string {
	if !s.Up {
		return "down"
	}
	return fmt.Sprintf("%s, term %d, last index %d, committed %d", s.Role, s.Term, s.Last, s.Commit)
}

// shownCauses returns the nearest shown event in e's causal chain. If e is an election
// win, it also returns all the votes that elected the leader.
func (p *picture) shownCauses(e *Event) []int {
	past := []int{}
	for id := e.Cause; id != 0; id = p.record.Event(id).Cause {
		if p.shown[id] {
			past = append(past, id)
			break
		}
	}
	if e.Kind != Lead {
		return past
	}
	for id := e.ID - 1; id > 0; id-- {
		v := p.record.Event(id)
		if v.Host == e.Host && v.Kind == Campaign {
			break
		}
		if p.shown[id] && v.Host == e.Host && v.Kind == Receive &&
			strings.HasSuffix(v.Text, " vote yes") && !slices.Contains(past, id) {
			past = append(past, id)
		}
	}
	return past
}
