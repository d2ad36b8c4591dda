package acl

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// apply sends a command through its encoding, as the log does.
func apply(s *State, c Command) (*State, error) {
	b, err := AppendCommand(nil, c)
	if err == nil {
		c, err = DecodeCommand(b)
	}
	if err == nil {
		s, _, err = s.Apply(s.Index+10, c)
	}
	return s, err
}

func mustApply(t testing.TB, s *State, commands ...Command) *State {
	t.Helper()
	for _, c := range commands {
		var err error
		if s, err = apply(s, c); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

var noon = time.Date(2030, 1, 2, 12, 0, 0, 0, time.UTC)

func exampleState(t testing.TB) *State {
	return mustApply(t, New(),
		Put(OpBootstrap, Management("m", "root", "", noon)),
		Put(OpCreate, &Policy{ID: "p", Name: "keys", Rules: ruleForAll(Key, Write), Datacenters: []string{"dc1"}}),
		Put(OpCreate, &Role{ID: "r", Name: "app", Grants: Grants{Policies: []Link{{Name: "keys"}}, NodeIdentities: []NodeIdentity{{"n1", "dc2"}}}}),
		Put(OpCreate, &Token{AccessorID: "t", SecretID: "s", Roles: []Link{{ID: "r"}}, ExpirationTime: noon.Add(time.Hour)}),
		Put(OpCreate, &AuthMethod{Name: "ci", Type: "jwt"}),
		Put(OpCreate, &BindingRule{ID: "b", AuthMethod: "ci"}),
		Put(OpCreate, &Token{AccessorID: "l", SecretID: "local", Local: true, AuthMethod: "ci"}))
}

func encodeState(t testing.TB, s *State) []byte {
	var b bytes.Buffer
	if err := s.Save(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestSaveLoadRoundTrip(t *testing.T) {
	before := encodeState(t, exampleState(t))
	s, err := Load(bytes.NewReader(before))
	if err != nil || !bytes.Equal(encodeState(t, s), before) {
		t.Fatalf("another state was loaded: %v", err)
	}
	for dc, want := range map[string][2]bool{"dc1": {true, false}, "dc2": {false, true}} {
		id, err := s.Resolve("s", dc, noon, nil)
		caller := Caller{Identity: id}
		if got := [2]bool{caller.May(Key.Write("a")), caller.May(Node.Write("n1"))}; err != nil || got != want {
			t.Errorf("in %s it may write keys and its node: %v, %v", dc, got, err)
		}
	}
	for n := 0; n < len(before); n += 97 {
		if _, err := Load(bytes.NewReader(before[:n])); err == nil {
			t.Fatalf("the first %d bytes are taken for a state", n)
		}
	}
}

func TestTokenExpiresAtExpirationTime(t *testing.T) {
	s, expiry := exampleState(t), noon.Add(time.Hour)
	if _, err := s.Resolve("s", "dc1", expiry.Add(-1), nil); err != nil || s.Expired(expiry.Add(-1)) != nil {
		t.Errorf("it has ended early: %v", err)
	}
	if _, err := s.Resolve("s", "dc1", expiry, nil); !errors.Is(err, ErrNotFound) {
		t.Errorf("at its end: %v", err)
	}
	if s = mustApply(t, s, Command{Op: OpDelete, Delete: s.Expired(expiry)}); s.BySecret("s", nil) != nil || s.Expired(expiry) != nil {
		t.Error("it is not deleted")
	}
}

func TestDeletingAuthMethodDeletesItsRulesAndTokens(t *testing.T) {
	s := mustApply(t, exampleState(t), Command{Op: OpDelete, Delete: []Ref{RefOf(&AuthMethod{Name: "ci"})}})
	if s.BySecret("local", nil) != nil || All[*BindingRule](s, nil) != nil || s.BySecret("s", nil) == nil {
		t.Errorf("left: %s", encodeState(t, s))
	}
}

func TestRestoreNeverReopensBootstrap(t *testing.T) {
	current := exampleState(t)
	if s, _ := current.Restore(1000, New()); s != current {
		t.Error("a backup without tokens has replaced them")
	}
	if s, _ := New().Restore(1000, current); s.BySecret("s", nil) == nil || s.Bootstrap == 0 || s.Index != 1000 {
		t.Errorf("restored: %+v", s.Header)
	}
}

func TestCopyIsUsableOnlyWhenComplete(t *testing.T) {
	primary := exampleState(t)
	secondary := mustApply(t, New(), Put(OpCreate, &Token{AccessorID: "own", SecretID: "here", Local: true}))
	replicate := func() (steps int) {
		for last := false; !last; steps++ {
			var c Command
			c, last = secondary.NextCopy(primary.Export(true, nil))
			if secondary = mustApply(t, secondary, c); (secondary.Copy.Index == primary.Index) != last || secondary.Copy.Tokens != last {
				t.Fatalf("step %d: %+v", steps, secondary.Copy)
			}
		}
		return steps
	}
	staleCmd, _ := secondary.NextCopy(primary.Export(true, nil))
	if replicate(); secondary.BySecret("s", nil) == nil || secondary.BySecret("local", nil) != nil {
		t.Error("a global token is not copied, or a local one is")
	}
	primary = mustApply(t, primary, Command{Op: OpDelete, Delete: []Ref{{"token", "t"}, {"policy", "p"}}}, Put(OpCreate, &Policy{ID: "q", Name: "keys"}))
	for i := range 3 {
		primary = mustApply(t, primary, Put(OpCreate, &Policy{ID: fmt.Sprint(i), Name: fmt.Sprint(i), Description: strings.Repeat("x", MaxRow/2)}))
	}
	if steps := replicate(); steps != 2 || secondary.BySecret("s", nil) != nil || secondary.BySecret("here", nil) == nil || Named[*Policy](secondary, "keys", nil).ID != "q" {
		t.Errorf("after %d steps the copy differs", steps)
	}
	primary = mustApply(t, primary, Put(OpUpdate, &Policy{ID: "Q", Name: "keys"}), Put(OpUpdate, &Role{ID: "R", Name: "app"}))
	if replicate(); Get[*Policy](secondary, "q", nil) == nil {
		t.Error("an update by an ID in capitals deletes the copy")
	}
	if _, err := apply(secondary, staleCmd); err == nil {
		t.Error("the late command of a former leader brings a deleted token back")
	}
}

func TestCacheKeepsNewestResultAndIgnoresUnknownSecrets(t *testing.T) {
	var c Cache
	known, token := DigestOf("s"), Identity{Token: &Token{}}
	c.Put(known, token, 1)
	c.Put(known, Identity{}, 5)
	c.Put(known, token, 3)
	for i := range 2 * MaxCached {
		c.Put(DigestOf(fmt.Sprint(i)), Identity{}, 6)
	}
	if id, age := c.Get(known, 7); id.Token != nil || age != 2 {
		t.Errorf("the deleted token is %v, %v old", id.Token, age)
	}
	for i := range MaxCached {
		c.Put(DigestOf(fmt.Sprint(i)), token, 8)
	}
	if _, age := c.Get(known, 9); age != UnknownAge || len(c.entries) != MaxCached {
		t.Errorf("%d entries, and the oldest is %v old", len(c.entries), age)
	}
}

func FuzzCommand(f *testing.F) {
	s := exampleState(f)
	for _, o := range s.Export(true, nil).Rows {
		b, _ := AppendCommand(nil, Put(OpUpdate, o.Row))
		f.Add(b)
	}
	f.Add([]byte("\x01{\"Op\":1,\"Put\":[null]}"))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCommand(b)
		if err != nil {
			return
		}
		if next, _, err := s.Apply(1000, c); err == nil {
			if _, err := Load(bytes.NewReader(encodeState(t, next))); err != nil {
				t.Fatalf("a state that cannot be loaded: %v", err)
			}
		}
	})
}

func FuzzLoad(f *testing.F) {
	f.Add(encodeState(f, exampleState(f)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := Load(bytes.NewReader(b)); err == nil && Get[*Policy](s, ManagementID, nil) == nil {
			t.Fatal("a state without the built-in policy")
		}
	})
}
