package acl

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"praetor/internal/dev/script"
)

// TestScripts runs testdata/*.txt. The verbs:
//
//	policy NAME                  add the rules that follow to the token
//	default allow|deny           start over with no policies
//	may RESOURCE ACCESS [NAME]   authorize a request
//	delete PREFIX                authorize deleting all keys with the prefix
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(*testing.T) func(script.Command) string {
		var caller Caller
		return func(c script.Command) string {
			q := DeleteTree(c.Args[0])
			switch c.Verb {
			case "default":
				caller = Caller{AllowByDefault: c.Args[0] == "allow"}
				return ""
			case "policy":
				s, err := Parse(c.Args[0], c.Input)
				if err != nil {
					return err.Error()
				}
				caller.Rules = append(caller.Rules, s)
				return strings.Join(ShadowWarnings(caller.Rules), "\n")
			case "may":
				var err error
				if q, err = ParseRequest(c.Args[0], c.Args[1], strings.Join(c.Args[2:], "")); err != nil {
					return err.Error()
				}
			}
			d := caller.Decide(q)
			return fmt.Sprintf("%v: %s", d.Allow, d.Reason())
		}
	})
}

// oracleDecide is a naive implementation of Decide that follows the documentation step
// by step.
func oracleDecide(rules []Rule, allow bool, name string, need Access) bool {
	labels := []Label{{Key, false, name}}
	for n := len(name); n >= 0; n-- {
		labels = append(labels, Label{Key, true, name[:n]})
	}
	for _, l := range labels {
		for _, level := range []Access{Deny, Write, List, Read} {
			for _, r := range rules {
				if r.Label == l && r.Access == level {
					return level >= need
				}
			}
		}
	}
	return allow
}

func TestDecideMatchesOracle(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	names := []string{"", "a", "b", "aa", "ab", "ba", "aab", "aba"}
	for range 3000 {
		var all []Rule
		var sets []*Ruleset
		for range rng.IntN(4) {
			text := ""
			for range rng.IntN(5) {
				r := Rule{Label: Label{Key, rng.IntN(3) > 0, names[rng.IntN(len(names))]}, Access: Access(rng.IntN(4))}
				all, text = append(all, r), text+formatRule(map[bool]string{false: "key", true: "key_prefix"}[r.Prefix], r.Name, r.Access)
			}
			s, err := Parse("p", text)
			if err != nil {
				t.Fatal(err, text)
			}
			sets = append(sets, s)
		}
		allow := rng.IntN(2) == 0
		for _, name := range names {
			for need := Read; need <= Write; need++ {
				if got := Decide(sets, allow, Request{Key, need, name, false}); got.Allow != oracleDecide(all, allow, name, need) {
					t.Fatalf("Decide(%v on %q) with %v disagrees with the oracle: %v", need, name, all, got.Reason())
				}
			}
			wantTree := true // every key under the prefix is writable
			for _, key := range names {
				wantTree = wantTree &&
					(!strings.HasPrefix(key, name) || oracleDecide(all, allow, key, Write) && oracleDecide(all, allow, key+"z", Write))
			}
			if got := Decide(sets, allow, DeleteTree(name)); got.Allow != wantTree {
				t.Fatalf("Decide(DeleteTree(%q)) with %v disagrees with the oracle: %v", name, all, got.Reason())
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{RulesForAllResources(Read), `{"key":[{"a":[{"policy":"list"}]}]}`, "key \"a\" {\n", "\ufeffacl = 1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := Parse("p", text)
		if err != nil {
			if !strings.Contains(err.Error(), ", column ") {
				t.Fatalf("error has no position: %v", err)
			}
			return
		}
		for _, r := range s.rules {
			if got := s.bestMatch(r.Label); got != r {
				t.Fatalf("bestMatch() = %v, want %v", got, r)
			}
		}
	})
}

func BenchmarkDecide(b *testing.B) {
	var text strings.Builder
	for i := range 1000 {
		text.WriteString(formatRule("key_prefix", fmt.Sprintf("team/%d/", i), Write))
	}
	s, _ := Parse("p", text.String())
	for b.Loop() {
		Decide([]*Ruleset{s}, false, Key.Read("team/77/color"))
	}
}
