package smallsim

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/script"
	"praetor/internal/smallraft"
	"praetor/sim/scenario"
)

// A soloLeader is a broken Node: it leads a term of its own and passes every command to
// propose without asking anybody.
type soloLeader struct {
	term    int
	propose func(command string) bool
}

func (soloLeader) Tick()                           {}
func (soloLeader) Receive(int, any)                {}
func (l soloLeader) Propose(command string) bool   { return l.propose(command) }
func (l soloLeader) Status() (smallraft.Role, int) { return smallraft.Leader, l.term }

// nodes are the implementations that a script can choose with node=NAME.
var nodes = map[string]Constructor{
	"":          smallraft.New,
	"same-term": func(int, int, smallraft.Host) smallraft.Node { return soloLeader{term: 1} },
	"alone": func(id, _ int, h smallraft.Host) smallraft.Node {
		return soloLeader{id, func(c string) bool { h.Logf("got %s\n", c); h.Apply(c); return true }}
	},
	"twice": func(id, _ int, h smallraft.Host) smallraft.Node {
		return soloLeader{id, func(c string) bool { h.Apply(c); h.Apply(c); return true }}
	},
	"invents": func(id, _ int, h smallraft.Host) smallraft.Node {
		return soloLeader{id, func(string) bool { h.Apply("noop"); return true }}
	},
	"bad-address": func(id, _ int, h smallraft.Host) smallraft.Node {
		return soloLeader{id, func(c string) bool { h.Send(0, c); return true }}
	},
	"endless": func(id, _ int, h smallraft.Host) smallraft.Node {
		return soloLeader{id, func(c string) bool {
			for {
				h.Apply(c)
			}
		}}
	},
}

// TestScripts runs the scenario below each "run" command, and compares the trace.
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(*testing.T) func(script.Command) string {
		return func(c script.Command) string {
			var out strings.Builder
			s, err := scenario.Parse("test", c.Input)
			if err != nil {
				return err.Error()
			}
			o := Options{New: nodes[c.Named["node"]], Seed: uint64(c.Int("seed", 1)), Verbose: c.Has("verbose")}
			if !c.Has("quiet") {
				o.Out = &out
			}
			r, err := Run(s, o)
			if v := r.Violation; v != nil {
				detail, _, _ := strings.Cut(v.Detail, "\n    in ") // frames have line numbers
				fmt.Fprintf(&out, "violates %s: %s\n", v.Rule, detail)
			} else if err != nil {
				return err.Error()
			}
			return strings.ReplaceAll(out.String(), "\n\n", "\n")
		}
	})
}

// The judge searches without a trace and then replays with one.
func TestTracingDoesNotChangeTheRun(t *testing.T) {
	s, err := scenario.Parse("test", `servers 5
		network jitter=50ms loss=20% duplicate=20% tail=10%
		clients 3
		doom all at=save
		when any crashes: restart all
		wait 3s
		recover all
		put a 1`)
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(10) {
		plain, _ := Run(s, Options{New: smallraft.New, Seed: seed})
		traced, _ := Run(s, Options{New: smallraft.New, Seed: seed, Out: &strings.Builder{}, Verbose: true, Record: true})
		if plain.Took == 0 || plain.Took != traced.Took || plain.Violation != nil {
			t.Errorf("seed %d: took %v, but %v with a trace; violation: %v", seed, plain.Took, traced.Took, plain.Violation)
		}
	}
}

func TestPanicNamesTheNodesFunction(t *testing.T) {
	s, _ := scenario.Parse("test", "servers 1\nexpect leader\nput a 1")
	r, _ := Run(s, Options{New: func(id, size int, h smallraft.Host) smallraft.Node {
		h.Save("not the small Raft's state")
		return smallraft.New(id, size, h)
	}})
	if r.Violation == nil || !strings.Contains(r.Violation.Detail, "in smallraft.New (raft.go:") {
		t.Errorf("got violation %+v", r.Violation)
	}
}

// A mutatingNode modifies each value after passing it to its host.
type mutatingNode struct {
	soloLeader
	received *[]int
}

func (s mutatingNode) Receive(_ int, message any) {
	*s.received = append(*s.received, message.([]int)[0])
}

func TestHostKeepsCopiesOfMessagesAndState(t *testing.T) {
	s, _ := scenario.Parse("test", "servers 1\nwait 1s\nbounce n1\nwait 1s\nbounce n1")
	var received, loaded []int
	_, err := Run(s, Options{New: func(id, _ int, h smallraft.Host) smallraft.Node {
		value, restarted := h.Load().([]int)
		if restarted {
			loaded = append(loaded, value[0])
		} else {
			value = []int{1}
			h.Save(value)
			h.Send(id, value)
		}
		value[0] = 2
		return mutatingNode{soloLeader{term: 1}, &received}
	}})
	if err != nil || !slices.Equal(received, []int{1}) || !slices.Equal(loaded, []int{1, 1}) {
		t.Errorf("received %v and loaded %v, want only 1s; error: %v", received, loaded, err)
	}
}
