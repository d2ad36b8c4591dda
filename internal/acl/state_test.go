package acl

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// apply encodes and decodes a command, as the log does, and applies it.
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
		Put(OpBootstrap, NewManagementToken("m", "root", "", noon)),
		Put(OpCreate, &Policy{ID: "p", Name: "keys", Rules: ruleForAll(Key, Write), Datacenters: []string{"dc1"}}),
		Put(OpCreate, &Role{
			ID: "r", Name: "app", Grants: Grants{Policies: []Link{{Name: "keys"}}, NodeIdentities: []NodeIdentity{{"n1", "dc2"}}},
		}),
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

func TestTokensUsingFollowsUpdates(t *testing.T) {
	token := &Token{
		AccessorID: "u", SecretID: "u-secret",
		Grants: Grants{Policies: []Link{{Name: "keys"}}, ServiceIdentities: []ServiceIdentity{{ServiceName: "web"}}},
	}
	s := mustApply(t, exampleState(t), Put(OpCreate, token))
	check := func(want string) {
		t.Helper()
		loaded, err := Load(bytes.NewReader(encodeState(t, s)))
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range []*State{s, loaded} {
			got := ""
			for _, tokens := range [][]*Token{
				s.TokensUsing(UsesPolicy, "P", nil), s.TokensUsing(UsesRole, "r", nil), s.TokensUsing(UsesAuthMethod, "ci", nil),
				s.TokensUsing(UsesService, "web", nil), s.TokensUsing(UsesService, "we", nil),
			} {
				for _, token := range tokens {
					got += token.AccessorID
				}
				got += ";"
			}
			if got != want {
				t.Errorf("tokens by use = %q, want %q", got, want)
			}
		}
	}
	check("u;t;l;u;;")
	token.Grants, token.Roles = Grants{}, []Link{{ID: "r"}}
	s = mustApply(t, s, Put(OpUpdate, token), Command{Op: OpDelete, Delete: []Ref{{"token", "l"}}})
	check(";tu;;;;")
}

func TestSaveLoadRoundTrip(t *testing.T) {
	before := encodeState(t, exampleState(t))
	s, err := Load(bytes.NewReader(before))
	if err != nil || !bytes.Equal(encodeState(t, s), before) {
		t.Fatalf("loaded state differs from the saved state; error: %v", err)
	}
	for dc, want := range map[string][2]bool{"dc1": {true, false}, "dc2": {false, true}} {
		id, err := s.Resolve("s", dc, noon, nil)
		caller := Caller{Identity: id}
		if got := [2]bool{caller.May(Key.Write("a")), caller.May(Node.Write("n1"))}; err != nil || got != want {
			t.Errorf("%s: wrong write permissions for [key node]: got %v, %v", dc, got, err)
		}
	}
	for n := 0; n < len(before); n += 97 {
		if _, err := Load(bytes.NewReader(before[:n])); err == nil {
			t.Fatalf("Load of a state truncated to %d bytes succeeded, want an error", n)
		}
	}
}

func TestTokenExpiresAtExpirationTime(t *testing.T) {
	s, expiry := exampleState(t), noon.Add(time.Hour)
	if _, err := s.Resolve("s", "dc1", expiry.Add(-1), nil); err != nil || s.ExpiredTokens(expiry.Add(-1)) != nil {
		t.Errorf("token expired early: %v", err)
	}
	if _, err := s.Resolve("s", "dc1", expiry, nil); !errors.Is(err, ErrNotFound) {
		t.Errorf("Resolve at the expiration time = %v, want ErrNotFound", err)
	}
	if s = mustApply(t, s, Command{Op: OpDelete, Delete: s.ExpiredTokens(expiry)}); s.TokenBySecret("s", nil) != nil ||
		s.ExpiredTokens(expiry) != nil {
		t.Error("expired token was not deleted")
	}
}

func TestDeletingAuthMethodDeletesItsRulesAndTokens(t *testing.T) {
	s := mustApply(t, exampleState(t), Command{Op: OpDelete, Delete: []Ref{RefOf(&AuthMethod{Name: "ci"})}})
	if s.TokenBySecret("local", nil) != nil || All[*BindingRule](s, nil) != nil || s.TokenBySecret("s", nil) == nil {
		t.Errorf("want only the method's rules and tokens deleted; state: %s", encodeState(t, s))
	}
}

func TestRestoreNeverReopensBootstrap(t *testing.T) {
	current := exampleState(t)
	if s, _ := current.Restore(1000, New()); s != current {
		t.Error("backup without tokens replaced the existing tokens")
	}
	if s, _ := New().Restore(1000, current); s.TokenBySecret("s", nil) == nil || s.Bootstrap == 0 || s.Index != 1000 {
		t.Errorf("restored header = %+v, want the backup's tokens and bootstrap at index 1000", s.Header)
	}
}

func TestCopyIsUsableOnlyWhenComplete(t *testing.T) {
	primary := exampleState(t)
	secondary := mustApply(t, New(), Put(OpCreate, &Token{AccessorID: "own", SecretID: "here", Local: true}))
	replicate := func() (steps int) {
		for last := false; !last; steps++ {
			var c Command
			c, last = secondary.NextCopyCommand(primary.Export(true, nil))
			if secondary = mustApply(t, secondary, c); (secondary.Copy.Index == primary.Index) != last || secondary.Copy.Tokens != last {
				t.Fatalf("step %d: Copy = %+v, want it set only by the last command", steps, secondary.Copy)
			}
		}
		return steps
	}
	staleCmd, _ := secondary.NextCopyCommand(primary.Export(true, nil))
	if replicate(); secondary.TokenBySecret("s", nil) == nil || secondary.TokenBySecret("local", nil) != nil {
		t.Error("want the global token replicated and the local token not replicated")
	}
	primary = mustApply(t, primary, Command{Op: OpDelete, Delete: []Ref{{"token", "t"}, {"policy", "p"}}},
		Put(OpCreate, &Policy{ID: "q", Name: "keys"}))
	for i := range 3 {
		primary = mustApply(t, primary,
			Put(OpCreate, &Policy{ID: fmt.Sprint(i), Name: fmt.Sprint(i), Description: strings.Repeat("x", MaxRowSize/2)}))
	}
	if steps := replicate(); steps != 2 || secondary.TokenBySecret("s", nil) != nil || secondary.TokenBySecret("here", nil) == nil ||
		GetByName[*Policy](secondary, "keys", nil).ID != "q" {
		t.Errorf("replication took %d steps, want 2 and a matching copy", steps)
	}
	primary = mustApply(t, primary, Put(OpUpdate, &Policy{ID: "Q", Name: "keys"}), Put(OpUpdate, &Role{ID: "R", Name: "app"}))
	if replicate(); Get[*Policy](secondary, "q", nil) == nil {
		t.Error("update with an uppercase ID deleted the replicated policy")
	}
	if _, err := apply(secondary, staleCmd); err == nil {
		t.Error("stale command from a former leader was applied, want an error")
	}
}

func TestCacheKeepsNewestResultAndIgnoresUnknownSecrets(t *testing.T) {
	var c Cache
	known, token := DigestOf("s"), Identity{Token: &Token{}}
	c.Put(known, token, 1)
	c.Put(known, Identity{}, 5)
	c.Put(known, token, 3)
	for i := range 2 * MaxCachedTokens {
		c.Put(DigestOf(fmt.Sprint(i)), Identity{}, 6)
	}
	if id, age := c.Get(known, 7); id.Token != nil || age != 2 {
		t.Errorf("Get(deleted token) = %v with age %v, want nil with age 2ns", id.Token, age)
	}
	for i := range MaxCachedTokens {
		c.Put(DigestOf(fmt.Sprint(i)), token, 8)
	}
	if _, age := c.Get(known, 9); age != UnknownAge || len(c.entries) != MaxCachedTokens {
		t.Errorf("cache has %d entries and the oldest has age %v, want MaxCachedTokens entries and the oldest evicted", len(c.entries), age)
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
				t.Fatalf("command produced a state that cannot be loaded: %v", err)
			}
		}
	})
}

func FuzzLoad(f *testing.F) {
	f.Add(encodeState(f, exampleState(f)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := Load(bytes.NewReader(b)); err == nil && Get[*Policy](s, ManagementID, nil) == nil {
			t.Fatal("loaded state lacks the built-in management policy")
		}
	})
}
