package scenario

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/lib/spelling"
)

// syntax describes the arguments and options of a step. It is parsed from the step's
// usage string, so the help text always matches the parser. For example,
//
//	get KEY [mode=default|consistent|stale] [via HOST]
//
// has one argument, a mode option with three values, and a via option that is written
// as two words. An uppercase word is a placeholder for a value; see placeholders.
type syntax struct {
	args        []allowedValues
	minArgs     int // number of required arguments
	options     map[string]allowedValues
	allowsArrow bool // "->" may appear between two hosts
	variadic    bool // the last argument may have several words
}

// allowedValues lists the literal words and placeholders that are allowed in one position.
type allowedValues []string

// placeholders defines the placeholders that are validated before a run starts. All
// other placeholders accept any string.
var placeholders = map[string]struct {
	description string
	valid       func(string) bool
}{
	"N":     {"a number", isNumber},
	"BYTES": {"a number of bytes", isNumber},
	"PPM":   {"a number in parts per million", func(s string) bool { _, err := strconv.Atoi(s); return err == nil }},
	"D": {"a duration such as 300ms or 5s", func(s string) bool {
		_, err := time.ParseDuration(s)
		return err == nil
	}},
	"STATUS": {"passing, warning, critical or absent", func(s string) bool {
		return slices.Contains([]string{"passing", "warning", "critical", "absent"}, s)
	}},
	"P%":   {"a percentage such as 2.5%", isPercentage},
	"NAME": {"a name", func(s string) bool { return !isNumber(s) }},
	"#N":   {"a number such as #2", func(s string) bool { return s != "" && s[0] == '#' && isNumber(s[1:]) }},
}

func isNumber(s string) bool { _, err := strconv.ParseUint(s, 10, 63); return err == nil }

func isPercentage(s string) bool {
	n, ok := strings.CutSuffix(s, "%")
	f, err := strconv.ParseFloat(n, 64)
	return ok && err == nil && f >= 0 && f <= 100
}

// keywords are the options written as two words, such as "within 5s". A word is a
// keyword only in steps whose usage includes it.
var keywords = []string{"via", "within", "for", "by", "joins", "in", "on"}

// parseSyntax parses a usage string without its verb.
func parseSyntax(usage string) syntax {
	s := syntax{options: map[string]allowedValues{"in": {"DATACENTER"}}}
	optional := false
	words := strings.Fields(usage)
	for i := 0; i < len(words); i++ {
		optional = optional || words[i][0] == '['
		w := strings.Trim(words[i], "[]")
		optionNames, values, isOption := strings.Cut(w, "=")
		switch {
		case w == "->":
			s.allowsArrow = true
		case isOption:
			for name := range strings.SplitSeq(optionNames, "|") {
				s.options[name] = strings.Split(values, "|")
			}
		case slices.Contains(keywords, w):
			i++
			s.options[w] = strings.Split(strings.Trim(words[i], "[]"), "|")
		default:
			w, s.variadic = strings.CutSuffix(w, "...")
			s.args = append(s.args, strings.Split(w, "|"))
			if !optional {
				s.minArgs++
			}
		}
		if strings.HasSuffix(words[i], "]") {
			optional = false
		}
	}
	return s
}

// parse splits the words of a step into arguments and options, and validates them.
func (s *syntax) parse(words []string) (args []string, named map[string]string, err error) {
	named = map[string]string{}
	if s.variadic { // free text, in which "in" is not an option
		return words, named, s.checkArgs(words)
	}
	for ; len(words) > 0; words = words[1:] {
		w := words[0]
		key, text, hasEquals := strings.Cut(w, "=")
		_, known := s.options[w]
		switch {
		case w == "->" && s.allowsArrow, w == "oneway=1" && s.allowsArrow:
			named["oneway"] = "1"
			continue
		case known && slices.Contains(keywords, w) && len(words) > 1:
			words = words[1:]
			key, text = w, words[0]
		case !hasEquals || key == "":
			args = append(args, w)
			continue
		}
		v, known := s.options[key]
		if !known {
			return nil, nil, fmt.Errorf("there is no option %q%s", key, spelling.DidYouMean(key, s.optionNames(), nil))
		}
		if err := v.check(text); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", key, err)
		}
		if old, repeated := named[key]; repeated && old != text {
			return nil, nil, fmt.Errorf("%s is given twice, as %s and as %s", key, old, text)
		}
		named[key] = text
	}
	return args, named, s.checkArgs(args)
}

func (s *syntax) checkArgs(args []string) error {
	if len(args) < s.minArgs {
		return fmt.Errorf("%s is missing", strings.Join(s.args[len(args)], "|"))
	}
	for i, a := range args {
		if i >= len(s.args) && s.variadic {
			return nil
		}
		if i >= len(s.args) && strings.HasPrefix(a, "#") {
			return fmt.Errorf("unexpected argument %q; a comment needs a space after the #", a)
		}
		if i >= len(s.args) {
			for _, word := range args { // a misspelled option such as "witin" parses as an argument
				if suggestion := spelling.DidYouMean(word, s.optionNames(), nil); suggestion != "" {
					return fmt.Errorf("there is no option %q%s", word, suggestion)
				}
			}
			return fmt.Errorf("unexpected argument %q", a)
		}
		if err := s.args[i].check(a); err != nil {
			return err
		}
	}
	return nil
}

func (s *syntax) optionNames() []string { return slices.Sorted(maps.Keys(s.options)) }

// check returns an error if word is not allowed in this position.
func (a allowedValues) check(word string) error {
	var words, kinds []string
	for _, k := range a {
		p, checked := placeholders[k]
		switch {
		// Uppercase words are placeholders, but "1", as in nowait=1, is a literal.
		case k != strings.ToUpper(k) || k == "1":
			words = append(words, k)
		case !checked || p.valid(word):
			return nil
		default:
			kinds = append(kinds, p.description)
		}
	}
	if slices.Contains(words, word) {
		return nil
	}
	return fmt.Errorf("%q is not %s%s",
		word, strings.Join(append(kinds, words...), " or "), spelling.DidYouMean(word, words, nil))
}
