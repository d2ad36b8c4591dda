package acl

import (
	"slices"
	"strings"
	"testing"
)

// newSecondaryState returns the state of a secondary datacenter that has replicated
// primary and has one local token.
func newSecondaryState(t *testing.T, primary *State, tokens bool, local string) *State {
	c, _ := New().NextCopyCommand(primary.Export(tokens, nil))
	return mustApply(t, New(), c, Put(OpCreate, &Token{AccessorID: "id-" + local, SecretID: local, Local: true}))
}

func TestMergeChoosesSourceOfEachRow(t *testing.T) {
	old := exampleState(t)
	revoked := mustApply(t, old, Command{Op: OpDelete, Delete: []Ref{{"token", "t"}}})
	rebuilt := mustApply(t, New(), Put(OpBootstrap, NewManagementToken("n", "new-root", "", noon)))
	sameRoot := mustApply(t, New(), Put(OpBootstrap, NewManagementToken("n", "root", "", noon)))
	dc2, renamed := newSecondaryState(t, old, true, "dc2"), RestoreTarget{Renamed: true}
	for name, c := range map[string]struct {
		current, saved *State
		target         RestoreTarget
		secrets        string // the secrets that are valid afterward
		note           string
	}{
		"own backup":                         {revoked, old, RestoreTarget{}, "local root s", ""},
		"backup of another primary":          {rebuilt, old, renamed, "local root s", ""},
		"backup from before the first token": {old, New(), RestoreTarget{}, "local root s", "t: ACL token kept"},
		"secondary backup in a primary":      {rebuilt, dc2, renamed, "new-root root s", "id-dc2: ACL token left out"},
		"same bootstrap secret in both":      {sameRoot, dc2, renamed, "root s", "id-dc2: ACL token left out"},
		"target without access control":      {New(), dc2, renamed, "root s", "id-dc2: ACL token left out"},
		"without token replication": {rebuilt, newSecondaryState(t, old, false, "dc2"), renamed,
			"new-root", "has no global tokens"},
		"promoted secondary": {dc2, dc2, RestoreTarget{}, "dc2 root s", ""},
		"own backup in a secondary": {newSecondaryState(t, revoked, true, "later"), dc2, RestoreTarget{Secondary: true},
			"dc2 root", "t: ACL token left out"},
		"rebuilt secondary": {New(), dc2, RestoreTarget{Secondary: true}, "dc2 root s", ""},
		"primary backup in a secondary": {newSecondaryState(t, revoked, true, "dc2"), old,
			RestoreTarget{Secondary: true, Renamed: true}, "dc2 root", "ci: ACL auth method left out"},
	} {
		var report string
		s, _ := c.current.Merge(1000, c.saved, c.target, func(name, what string) { report += name + ": " + what + "\n" })
		var secrets []string
		for _, token := range All[*Token](s, nil) {
			if token.AccessorID != AnonymousID && s.TokenBySecret(token.SecretID, nil) == token {
				secrets = append(secrets, token.SecretID)
			}
		}
		if slices.Sort(secrets); strings.Join(secrets, " ") != c.secrets {
			t.Errorf("%s: valid secrets = %v, want %s", name, secrets, c.secrets)
		}
		if !strings.Contains(report, c.note) || c.note == "" && report != "" {
			t.Errorf("%s: want %q in the report:\n%s", name, c.note, report)
		}
		if s.ResetIndex() == 0 || s.isReplica() != c.target.Secondary || GetByName[*Role](s, "app", nil) == nil ||
			s.First != "" && Get[*Token](s, s.First, nil) == nil {
			t.Errorf("%s: merged state is inconsistent: %s", name, encodeState(t, s))
		}
	}
}

func TestOnlyRebuiltPrimaryIsUnrelated(t *testing.T) {
	old := exampleState(t)
	emptied := mustApply(t, old, Command{Op: OpDelete, Delete: []Ref{{"token", "t"}, {"policy", "p"}, {"role", "r"}}})
	rebuilt := mustApply(t, New(), Put(OpBootstrap, NewManagementToken("n", "root", "", noon)))
	rebuiltAtHigherIndex := *rebuilt
	rebuiltAtHigherIndex.Index = 2 * old.Index
	for _, tokens := range []bool{true, false} {
		s := newSecondaryState(t, old, tokens, "dc2")
		for primary, want := range map[*State]bool{old: false, emptied: false, rebuilt: true, &rebuiltAtHigherIndex: tokens} {
			if loss := s.LossFromReplicating(primary.Export(tokens, nil)); loss.Unrelated != want {
				t.Errorf("tokens=%v, primary at index %d: wrong Unrelated in LossFromReplicating() = %+v", tokens, primary.Index, loss)
			}
		}
	}
	if old.LossFromReplicating(rebuilt.Export(true, nil)).Unrelated {
		t.Error("Unrelated = true for a primary that is becoming a secondary, want false")
	}
}
