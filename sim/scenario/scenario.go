package scenario

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"praetor/internal/lib/spelling"
	"praetor/sim/internal/former"
	"praetor/sim/scenarios"
)

// Scenario is a script for the simulator. Its steps, one per line, start servers,
// inject faults, send client requests and state expectations; Verbs lists them. Each
// step runs as soon as the previous one finishes, or at a given time if it is prefixed
// with "at TIME". A "when" step does not block: it sets a trigger, which fires when a
// server writes a matching line to its trace.
//
//	# The first leader crashes the moment it is elected.
//	when any says "becomes leader" crash it
//	servers 3
//	expect leader
//	at 10s restart all
type Scenario struct {
	Name  string
	Text  string
	Steps []Step
	Kept  bool // a built-in scenario, so all of its faults and triggers must fire
}

// Step is one line of a scenario.
type Step struct {
	Line  int // line number, starting at 1
	Text  string
	At    time.Duration // time since the start or the last mark; 0 means after the previous step
	Verb  string
	Args  []string
	Named map[string]string // options, such as ttl=5s or via n1
	Trap  *Trigger          // the trigger of a "when" step, otherwise nil
}

// Names returns the names of the built-in scenarios.
func Names() []string {
	entries, err := fs.ReadDir(scenarios.Files, ".")
	if err != nil {
		panic(err) // the files are embedded
	}
	var list []string
	for _, e := range entries {
		list = append(list, strings.TrimSuffix(e.Name(), ".txt"))
	}
	return list
}

// Load returns the built-in scenario with the given name. It also accepts the name that
// a renamed scenario had in an earlier release.
func Load(name string) (*Scenario, error) {
	name = former.CurrentFile(name)
	b, err := scenarios.Files.ReadFile(name + ".txt")
	if err != nil {
		return nil, fmt.Errorf("sim: no scenario is named %q%s; run \"sim list\" for a list",
			name, strings.TrimSuffix(spelling.DidYouMean(name, Names(), nil), "?"))
	}
	s, err := Parse(name, string(b))
	if err == nil {
		s.Kept = true
	}
	return s, err
}

// Parse parses a scenario. Errors include the line number.
func Parse(name, text string) (*Scenario, error) {
	if strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff") {
		return nil, fmt.Errorf("sim: %s is encoded as UTF-16; save it as UTF-8", name)
	}
	text = strings.TrimPrefix(text, "\uFEFF") // some editors start a file with a byte order mark
	s := &Scenario{Name: name, Text: text}
	for i, line := range strings.Split(text, "\n") {
		if line = cleanLine(line); line == "" {
			continue
		}
		st, err := ParseStep(line)
		if err != nil {
			return nil, fmt.Errorf("sim: %s, line %d: %q: %w", name, i+1, line, err)
		}
		st.Line = i + 1
		s.Steps = append(s.Steps, st)
	}
	return s, s.checkHosts()
}

// Title returns the first sentence of the scenario's text, on one line.
func (s *Scenario) Title() string {
	var words []string
	for _, line := range strings.Split(s.Text, "\n") {
		line = strings.TrimSpace(strings.TrimPrefix(line, "#"))
		words = append(words, line)
		if line == "" || strings.HasSuffix(line, ".") {
			break
		}
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

// ParseStep parses one line of a scenario.
func ParseStep(line string) (Step, error) {
	if line = cleanLine(line); line == "" {
		return Step{}, errors.New("the line has no step")
	}
	words, err := splitWords(line)
	if err != nil {
		return Step{}, err
	}
	st := Step{Text: line}
	if words[0] == "at" && len(words) > 2 {
		if st.At, err = time.ParseDuration(words[1]); err != nil {
			return Step{}, err
		}
		words = words[2:]
	}
	return st.parse(words)
}

// parse returns st with the verb and the arguments from words.
func (st Step) parse(words []string) (Step, error) {
	st.Verb, st.Args, st.Named = words[0], nil, map[string]string{}
	words = words[1:]
	if st.Verb == "when" { // followed by conditions and a nested step
		st.Args = words
		if len(words) < 2 {
			return st, fmt.Errorf("usage: %s", whenUsage)
		}
		var err error
		st.Trap, err = st.parseTrigger()
		return st, err
	}
	v, ok := verbs[st.Verb]
	if !ok {
		return st, unknownStep(st.Verb)
	}
	syntax, usage := syntaxes[st.Verb], v.usage
	if st.Verb == "expect" {
		c, err := findExpectation(words)
		if err != nil {
			return st, err
		}
		syntax, usage = &c.syntax, "expect "+c.usage+" "+expectOptions
	}
	var err error
	if st.Args, st.Named, err = syntax.parse(words); err != nil {
		if other := synonymFor(st.Verb, words); other != "" && !strings.Contains(err.Error(), "did you mean") {
			err = fmt.Errorf("%w, did you mean %q?", err, other+" "+strings.Join(words, " "))
		}
		return st, fmt.Errorf("%w\nusage: %s", err, usage)
	}
	if st.Verb == "expect" && st.Named["within"] != "" && st.Named["for"] != "" {
		return st, fmt.Errorf("an expectation takes either within or for; use two steps for both")
	}
	return st, nil
}

// syntax returns the syntax of the step.
func (st Step) syntax() *syntax {
	if st.Verb == "expect" {
		c, _ := findExpectation(st.Args) // already validated by parse
		return &c.syntax
	}
	return syntaxes[st.Verb]
}

// cleanLine returns a line without its comment and the space around it. A trailing
// comment starts at a # that is a word of its own, so #2 and #ff0000 remain arguments.
// Tabs become spaces. Quoted text is left as it is.
func cleanLine(line string) string {
	b := []byte(strings.TrimSpace(line))
	quoted := false
	for i, c := range b {
		startsWord := i == 0 || b[i-1] == ' '
		endsWord := i+1 == len(b) || b[i+1] == ' ' || b[i+1] == '\t'
		switch {
		case c == '"':
			quoted = !quoted && startsWord
		case quoted:
		case c == '\t':
			b[i] = ' '
		case c == '#' && startsWord && (i == 0 || endsWord):
			return strings.TrimSpace(string(b[:i]))
		}
	}
	return string(b)
}

// splitWords splits a line at spaces that are not between double quotes.
func splitWords(line string) ([]string, error) {
	var words []string
	for line = strings.TrimSpace(line); line != ""; line = strings.TrimSpace(line) {
		if line[0] != '"' {
			w, rest, _ := strings.Cut(line, " ")
			words, line = append(words, w), rest
			continue
		}
		w, rest, ok := strings.Cut(line[1:], `"`)
		if !ok {
			return nil, fmt.Errorf("unterminated quote")
		}
		words, line = append(words, w), rest
	}
	return words, nil
}

// Duration returns the value of a named argument as a duration, or def if the
// step does not have it.
func (st Step) Duration(name string, def time.Duration) (time.Duration, error) {
	s, ok := st.Named[name]
	if !ok {
		return def, nil
	}
	d, err := time.ParseDuration(s)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	return d, nil
}

// Number returns the value of a named argument as a number, or 0 if the step
// does not have it.
func (st Step) Number(name string) (int, error) {
	s, ok := st.Named[name]
	if !ok {
		return 0, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%s=%s: not a number", name, s)
	}
	return n, nil
}

// Usage returns the usage string of the step's verb.
func (st Step) Usage() string { return verbs[st.Verb].usage }

// Waits reports whether the step blocks. A trigger cannot run such a step.
func (st Step) Waits() bool { return verbs[st.Verb].mode == modeBlocking }

// Shown reports whether the trace shows the step.
func (st Step) Shown() bool { return verbs[st.Verb].mode == modeTraced }
