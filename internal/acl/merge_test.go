package acl

import (
	"slices"
	"strings"
	"testing"
)

// copyOf returns a secondary datacenter that has copied primary and has a local token.
func copyOf(t *testing.T, primary *State, tokens bool, local string) *State {
	c, _ := New().NextCopy(primary.Export(tokens, nil))
	return must(t, New(), c, Put(OpCreate, &Token{AccessorID: "id-" + local, SecretID: local, Local: true}))
}

func TestARestoreTakesEachRowFromItsOwner(t *testing.T) {
	old := example(t)
	revoked := must(t, old, Command{Op: OpDelete, Delete: []Ref{{"token", "t"}}})
	rebuilt := must(t, New(), Put(OpBootstrap, Management("n", "new-root", "", noon)))
	sameRoot := must(t, New(), Put(OpBootstrap, Management("n", "root", "", noon)))
	dc2, moved := copyOf(t, old, true, "dc2"), Place{Moved: true}
	for name, c := range map[string]struct {
		now, saved *State
		place      Place
		secrets    string // that are valid afterwards
		note       string
	}{
		"own backup":                 {revoked, old, Place{}, "local root s", ""},
		"another primary's":          {rebuilt, old, moved, "local root s", ""},
		"before the first token":     {old, New(), Place{}, "local root s", "t: ACL token kept"},
		"secondary's in the primary": {rebuilt, dc2, moved, "new-root root s", "id-dc2: ACL token left out"},
		"the same first secret":      {sameRoot, dc2, moved, "root s", "id-dc2: ACL token left out"},
		"without access control":     {New(), dc2, moved, "root s", "id-dc2: ACL token left out"},
		"without token replication":  {rebuilt, copyOf(t, old, false, "dc2"), moved, "new-root", "has no global tokens"},
		"promoted":                   {dc2, dc2, Place{}, "dc2 root s", ""},
		"secondary's own":            {copyOf(t, revoked, true, "later"), dc2, Place{Secondary: true}, "dc2 root", "t: ACL token left out"},
		"rebuilt secondary":          {New(), dc2, Place{Secondary: true}, "dc2 root s", ""},
		"primary's in a secondary":   {copyOf(t, revoked, true, "dc2"), old, Place{Secondary: true, Moved: true}, "dc2 root", "ci: ACL auth method left out"},
	} {
		var report string
		s, _ := c.now.Merge(1000, c.saved, c.place, func(name, what string) { report += name + ": " + what + "\n" })
		var secrets []string
		for _, token := range All[*Token](s, nil) {
			if token.AccessorID != AnonymousID && s.BySecret(token.SecretID, nil) == token {
				secrets = append(secrets, token.SecretID)
			}
		}
		if slices.Sort(secrets); strings.Join(secrets, " ") != c.secrets {
			t.Errorf("%s: the secrets are %v, want %s", name, secrets, c.secrets)
		}
		if !strings.Contains(report, c.note) || c.note == "" && report != "" {
			t.Errorf("%s: want %q in the report:\n%s", name, c.note, report)
		}
		if s.ResetIndex() == 0 || s.isCopy() != c.place.Secondary || Named[*Role](s, "app", nil) == nil || s.First != "" && Get[*Token](s, s.First, nil) == nil {
			t.Errorf("%s: %s", name, saved(t, s))
		}
	}
}

func TestOnlyARebuiltPrimaryIsUnrelated(t *testing.T) {
	old := example(t)
	emptied := must(t, old, Command{Op: OpDelete, Delete: []Ref{{"token", "t"}, {"policy", "p"}, {"role", "r"}}})
	rebuilt := must(t, New(), Put(OpBootstrap, Management("n", "root", "", noon)))
	busy := *rebuilt
	busy.Index = 2 * old.Index
	for _, tokens := range []bool{true, false} {
		s := copyOf(t, old, tokens, "dc2")
		for primary, want := range map[*State]bool{old: false, emptied: false, rebuilt: true, &busy: tokens} {
			if loss := s.LossBy(primary.Export(tokens, nil)); loss.Unrelated != want {
				t.Errorf("tokens=%v, primary at %d: %+v", tokens, primary.Index, loss)
			}
		}
	}
	if old.LossBy(rebuilt.Export(true, nil)).Unrelated {
		t.Error("a datacenter with its own tokens cannot become a secondary")
	}
}
