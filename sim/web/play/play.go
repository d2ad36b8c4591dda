package play

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"praetor/sim/random"
	"praetor/sim/scenario"
	"praetor/sim/story"
	"praetor/sim/world"
)

// A Request describes a run. Its strings are unvalidated input from the reader.
type Request struct {
	Name     string // name of a built-in scenario, or a name for Text
	Text     string // the scenario; if empty, Name selects it
	Seed     string
	From, To string // time range to draw, as for "sim run"
	Fault    *Fault // added to the scenario before the run; may be nil
	Preview  bool   // run only the beginning of a long run
}

// A Reply is the result of a run. If a step was invalid, the reply has an Error and
// also shows the run up to that step.
type Reply struct {
	Error   string        `json:"error"`
	Text    string        `json:"text"`  // the scenario that was run
	Title   string        `json:"title"` // its first sentence, if it starts with a comment
	Trace   string        `json:"trace"`
	Hash    string        `json:"hash"`
	Virtual time.Duration `json:"virtual"`
	Rule    string        `json:"rule"`   // the violated invariant, or ""
	Detail  string        `json:"detail"` // details of the violation
	View    *story.View   `json:"view"`
	Partial bool          `json:"partial"` // a preview; only Text, Title, and View are set
}

// maxEvents limits a run, because its record must fit in a browser's memory.
const maxEvents = 400_000

// previewEvents is the length of a preview, which is enough to fill a screen.
const previewEvents = 1000

// Run runs the scenario that req describes.
func Run(req Request) Reply {
	r := Reply{Text: req.Text}
	if err := r.run(req); err != nil {
		r.Error = strings.TrimPrefix(err.Error(), "sim: ")
	}
	return r
}

func (r *Reply) run(req Request) error {
	seed, err := strconv.ParseUint(req.Seed, 10, 64)
	if err != nil {
		return fmt.Errorf("the seed %q is not a non-negative integer", req.Seed)
	}
	window, err := req.window()
	if err != nil {
		return err
	}
	s, err := req.scenario(seed)
	if err == nil && req.Fault != nil {
		s, err = req.Fault.addTo(s, seed)
	}
	if err != nil {
		return err
	}
	var trace strings.Builder
	o := world.Options{Seed: seed, Out: &trace, Record: true, Details: true, MaxEvents: maxEvents}
	if req.Preview {
		o.MaxEvents = previewEvents
	}
	result, stepErr := world.Play(s, o)
	r.Text = s.Text
	if strings.HasPrefix(s.Text, "#") {
		r.Title = s.Title()
	}
	if req.Preview && result.Counts.Events >= previewEvents {
		r.Partial, r.View = true, new(story.NewView(result.Record, nil, story.Window{}))
		return nil
	}
	r.Trace, r.Hash, r.Virtual = trace.String(), result.Hash, result.Virtual
	var x *story.Explanation
	if f := result.Failure; f != nil {
		r.Rule, r.Detail = f.Rule, f.Detail
		if f.Invariant().Section != "the scenario" {
			// for an unmet expectation, the whole run is more useful than an explanation
			if x, _, err = world.ExplainRun(s, o, result); err != nil {
				return err
			}
		}
	}
	if window.From > 0 && window.To == 0 {
		window.To = result.Virtual
	}
	r.View = new(story.NewView(result.Record, x, window))
	if result.Counts.Events > maxEvents {
		return fmt.Errorf("the browser stops a run after %d events; use \"sim run\" for the full run", maxEvents)
	}
	return stepErr
}

func (r Request) window() (w story.Window, err error) {
	if w.From, err = time.ParseDuration(cmp.Or(r.From, "0")); err == nil {
		w.To, err = time.ParseDuration(cmp.Or(r.To, "0"))
	}
	return w, err
}

func (r Request) scenario(seed uint64) (*scenario.Scenario, error) {
	if r.Text != "" {
		return scenario.Parse(r.Name, r.Text)
	}
	if focus, ok := random.Named(r.Name); ok {
		return random.Scenario(focus, seed), nil
	}
	return scenario.Load(r.Name)
}
