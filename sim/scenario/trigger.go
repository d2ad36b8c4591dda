package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/lib/spelling"
)

// Trigger is a trigger, parsed from a "when" step: a list of conditions that must be met
// in order, and the step that then runs. A trigger without conditions fires at a fixed
// time.
type Trigger struct {
	Conditions []Condition
	Delay      time.Duration // from the last condition, or the start of the run, to the step
	Step       Step
}

// Condition is one event that a trigger waits for.
type Condition struct {
	Who  string // a host name, "any", or "it" for the host that met the previous condition
	Kind Kind
	Text string // for Says: the text to match in the trace
	Min  uint64 // the lowest index that matches
	Nth  int    // required number of occurrences, at least 1
}

// parseTrigger parses the text of a "when" step.
func (st Step) parseTrigger() (*Trigger, error) {
	_, text, _ := strings.Cut(st.Text, "when ")
	parts := splitUnquoted(text, ':')
	conditionText, stepText := parts[0], strings.TrimSpace(strings.TrimPrefix(text, parts[0]+":"))
	// Without a colon, the step has the short form: when HOST says "TEXT" STEP.
	if len(parts) == 1 {
		if st.Args[1] != KindNames[Says] || len(st.Args) < 4 {
			return nil, fmt.Errorf("usage: %s", whenUsage)
		}
		conditionText = fmt.Sprintf(`%s says "%s"`, st.Args[0], st.Args[2])
		stepText = strings.Join(st.Args[3:], " ")
	}
	words, err := splitWords(stepText)
	if err != nil || len(words) == 0 {
		return nil, fmt.Errorf("there is no step after the colon")
	}
	t := &Trigger{}
	if t.Step, err = (Step{Line: st.Line, Text: stepText}).parse(words); err != nil {
		return nil, err
	}
	if t.Step.Verb == "when" || t.Step.Waits() && t.Step.Named["nowait"] != "1" {
		return nil, fmt.Errorf("a trigger cannot run %s", t.Step.Verb)
	}
	if at, err := time.ParseDuration(conditionText); err == nil && at >= 0 {
		t.Delay = at
		return t, nil
	}
	return t, t.parseConditions(splitUnquoted(conditionText, ','))
}

func (t *Trigger) parseConditions(clauses []string) error {
	for i, clause := range clauses {
		words, err := splitWords(clause)
		if err != nil {
			return err
		}
		if len(words) > 0 && words[0] == "after" {
			words = words[1:]
			if len(words) == 1 && i > 0 && i == len(clauses)-1 {
				t.Delay, err = time.ParseDuration(words[0])
				return err
			}
		}
		c, err := parseCondition(words)
		if err != nil {
			return fmt.Errorf("%q: %w", strings.TrimSpace(clause), err)
		}
		t.Conditions = append(t.Conditions, c)
	}
	return nil
}

// parseCondition parses WHO KIND [ARGUMENT] [#N].
func parseCondition(words []string) (c Condition, err error) {
	c.Nth = 1
	if n := len(words) - 1; n > 1 && strings.HasPrefix(words[n], "#") {
		if c.Nth, err = strconv.Atoi(words[n][1:]); err != nil || c.Nth < 1 {
			return c, fmt.Errorf("invalid count %s: must be #1 or higher", words[n])
		}
		words = words[:n]
	}
	if len(words) < 2 || len(words) > 3 {
		return c, fmt.Errorf("usage: %s", whenUsage)
	}
	kind := slices.Index(KindNames[:], cmp.Or(kindAliases[words[1]], words[1]))
	if kind < 0 {
		return c, fmt.Errorf("unknown event %q%s", words[1], spelling.DidYouMean(words[1], KindNames[:], nil))
	}
	c.Who, c.Kind = words[0], Kind(kind)
	switch {
	case c.Kind == Says && len(words) == 3:
		c.Text = words[2]
	case c.Kind == Says:
		return c, fmt.Errorf("says requires the text to match")
	// Only the kinds from Truncates on take an index.
	case len(words) == 3 && c.Kind < Truncates:
		return c, fmt.Errorf("%s takes no number", words[1])
	case len(words) == 3:
		c.Min, err = strconv.ParseUint(words[2], 10, 64)
	}
	return c, err
}

// splitUnquoted splits text at each sep that is outside double quotes and is followed
// by a space or the end of the text.
func splitUnquoted(text string, sep byte) []string {
	var parts []string
	quoted, from := false, 0
	for i := range len(text) {
		switch {
		case text[i] == '"':
			quoted = !quoted
		case text[i] == sep && !quoted && (i+1 == len(text) || text[i+1] == ' '):
			parts = append(parts, text[from:i])
			from = i + 1
		}
	}
	return append(parts, text[from:])
}

// Kind is a kind of server event that a scenario can wait for.
type Kind uint8

const (
	Says      Kind = iota // writes a line to its trace
	Starts                // its process starts
	Crashes               // loses power
	Stops                 // its process exits
	Campaigns             // becomes a candidate in a term
	Votes                 // votes for another server in a term
	Leads                 // becomes leader in a term
	StepsDown             // steps down in a term
	Follows               // follows a leader
	Truncates             // truncates its log from an index
	Appends               // appends to its log up to an index
	Commits               // commits up to an index
	Applies               // applies up to an index
	Snapshots             // takes a snapshot, or restores the leader's, at an index
)

// KindNames holds the scenario keyword for each Kind.
var KindNames = [...]string{
	Says: "says", Starts: "starts", Crashes: "crashes", Stops: "stops", Campaigns: "campaigns", Votes: "votes",
	Leads: "leads", StepsDown: "steps-down", Follows: "follows", Truncates: "truncates",
	Appends: "appends", Commits: "commits", Applies: "applies", Snapshots: "snapshots",
}

// kindAliases maps the other accepted keywords to those in KindNames.
var kindAliases = map[string]string{"stands": "campaigns", "yields": "steps-down"}
