package security

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// parseMembers parses one word for each server:
//
//	deny, allow, off, unset   its ACL settings
//	k, cn, ...                its settings for connections, with ACLs off
//	old                       a release that advertises nothing
//	?                         not in gossip
//	WORD!                     failed
//	WORD=td                   it advertises this mode; "WORD=" is the empty mode
func parseMembers(line string) (members []Member) {
	for i, word := range strings.Fields(line) {
		m := Member{ID: fmt.Sprint("s", i+1), Live: !strings.ContainsAny(word, "!?")}
		word, mode, hasMode := strings.Cut(strings.ReplaceAll(word, "!", ""), "=")
		m.Mode, m.HasMode, m.HasSettings = ParseLetters(mode), hasMode, word != "old" && word != "?"
		switch word {
		case "deny":
			m.Settings.Mode = ACL
		case "allow":
			m.Settings.Mode = Tokens
		case "unset":
			m.Settings.ACLUnset = true
		case "off", "old", "?":
		default:
			m.Settings.Mode = ParseLetters(word)
		}
		members = append(members, m)
	}
	return members
}

// Each line of a script has the voters, and the mode after a step with them.
var scripts = map[string]string{
	"one strict voter of three changes nothing": `
			unset unset unset ->
			unset unset deny ->
			unset unset deny! ->`,
	"a server that lacks -secure does not open a new cluster": `deny deny unset -> td`,
	"a tie goes to the stricter setting":                      `allow deny -> td`,
	"ACLs are enforced only at the end of a rolling restart": `
			allow unset unset ->
			allow allow unset ->
			allow allow allow -> t
			deny allow allow -> t
			deny deny allow -> td`,
	"a failed voter does not delay that": `allow allow unset! -> t`,
	"ACLs are turned off in two rolling restarts": `
			deny deny deny -> td
			allow deny deny -> td
			allow allow deny -> td
			allow allow allow -> t
			off off allow -> t
			off off off ->`,
	"or all at once": `
			deny deny deny -> td
			off ? ? -> td
			off off ? ->`,
	"omitted settings never turn ACLs off": `
			deny deny deny -> td
			unset unset unset -> td
			off unset unset -> td
			off off unset ->`,
	"a failed voter cannot keep a requirement": `
			kc kc kc -> kc
			k kc kc! -> kc
			k k kc! -> k
			k k kc -> k`,
	"not even if it fails after the others have changed": `
			deny deny deny -> td
			off off deny -> td
			off off deny! ->`,
	"the servers can be replaced instead of restarted": `
			deny deny deny -> td
			deny deny deny allow allow allow allow -> td
			? ? ? allow allow allow allow -> t`,
	"an upgrade keeps what one strict server enforced, until the settings change": `
			start with td
			allow allow ? -> td
			allow allow deny -> td
			allow allow deny! -> td
			allow allow -> td
			off allow -> t`,
	"the upgrade's own change of a tag is no change of the settings": `
			start with td
			allow unset deny -> td
			allow off deny -> td
			allow off deny! -> td`,
	"a quorum can disable ACLs during the upgrade": `
			start with td
			off off ? ->`,
	"or the strict server is corrected": `
			start with td
			allow allow deny -> td
			allow allow allow -> t`,
	"a file cannot keep what no voter has": `
			start with tdc
			off ? ? -> tdc
			off off off ->`,
	"a minority cannot drop one while the others are down": `
			cn cn cn -> cn
			off cn! cn! -> cn`,
	"older servers count as voters without the requirement": `deny old old ->`,
}

func TestModeFollowsTheVoters(t *testing.T) {
	for name, script := range scripts {
		var s State
		for line := range strings.Lines(strings.TrimSpace(script)) {
			if stored, ok := strings.CutPrefix(line, "start with "); ok {
				s.Mode = ParseLetters(stored)
				continue
			}
			voters, want, _ := strings.Cut(line, "->")
			s = s.Step(Input{Voters: parseMembers(voters), HasTokens: true})
			if got := s.Mode.Letters(); got != strings.TrimSpace(want) {
				t.Errorf("%s: %s: the mode is %q", name, strings.TrimSpace(line), got)
			}
		}
	}
}

func TestTheLogOverrulesHints(t *testing.T) {
	none, strict := &Record{}, &Record{Mode: ACL}
	for _, c := range []struct {
		name      string
		stored    Mode
		voters    string
		in        Input
		want      Mode
		confirmed bool
	}{
		{"the log overrules a strict file", ACL, "unset unset unset", Input{Logged: none, CaughtUp: true}, 0, true},
		{"the log overrules a missing file", 0, "unset= unset= unset=", Input{Logged: strict, CaughtUp: true}, ACL, true},
		{"the file counts until the server has caught up", ACL, "unset ? ?", Input{Logged: none}, ACL, false},
		{"so does the part of the log that it has applied", 0, "unset ? ?", Input{Logged: strict}, ACL, false},
		{"without a record, a quorum overrules a strict file", ACL, "unset=td unset= unset=", Input{}, 0, true},
		{"and a missing one", 0, "unset= unset=td unset=td", Input{}, ACL, true},
		{"one other voter does not", ACL, "unset=td unset= ?", Input{}, ACL, false},
		{"an upgrade keeps the strictest server's setting", ACL, "allow=td allow deny!", Input{}, ACL, false},
		{"also once it is complete", ACL, "allow=td allow=td deny=td", Input{}, ACL, true},
		{"ACLs without any token protect nothing", 0, "allow allow allow", Input{}, 0, false},
		{"a new server assumes that older ones check their tokens",
			0, "old old old", Input{HasTokens: true, StartedEmpty: true}, Tokens, false},
		{"an upgraded server does not", 0, "unset old old", Input{HasTokens: true}, 0, false},
	} {
		c.in.Voters = parseMembers(c.voters)
		if s := (State{Record: Record{Mode: c.stored}}).Step(c.in); s.Mode != c.want || s.Confirmed != c.confirmed {
			t.Errorf("%s: mode %v, confirmed %t; want %v, %t", c.name, s.Mode, s.Confirmed, c.want, c.confirmed)
		}
	}
}

func TestWhichServerRefusesAndWhichIsNotAdmitted(t *testing.T) {
	for _, c := range []struct {
		voters, newcomer  string
		refuses, admitted bool
	}{
		{"unset unset unset", "unset", false, true},
		{"unset unset unset", "allow", false, true},
		{"unset unset unset", "deny", false, false},
		{"off", "deny", false, false},
		{"allow allow allow", "unset", true, false},
		{"allow allow allow", "off", false, true},
		{"allow allow allow", "deny", false, true},
		{"deny deny deny", "unset", true, false},
		{"deny deny deny", "off", true, false},
		{"deny deny deny", "allow", false, true},
		{"deny deny unset", "deny", false, true},
	} {
		cluster := State{}.Step(Input{Voters: parseMembers(c.voters), HasTokens: true})
		s := parseMembers(c.newcomer)[0].Settings
		if refuses, admitted := s.MustRefuse(cluster.Mode), cluster.Admits(s); refuses != c.refuses || admitted != c.admitted {
			t.Errorf("%s joins %s: refuses %t, admitted %t", c.newcomer, c.voters, refuses, admitted)
		}
	}
}

func TestAgentsWithoutALogFollowMostServers(t *testing.T) {
	for servers, want := range map[string]string{
		"unset= unset= deny=td": "",
		"unset=td deny=td":      "td",
		"k=k k=k off=":          "k",
		"deny=td! deny=td!":     "c", // the previous mode
		"old old":               "c",
		"allow allow deny!":     "td", // release a62e9952
		"allow allow":           "",
	} {
		if got := Follow(Certificate, parseMembers(servers)).Letters(); got != want {
			t.Errorf("Follow(%s) = %q, want %q", servers, got, want)
		}
	}
}

// Failures never drop a requirement that most voters want, and a step with unchanged inputs changes nothing, so the
// leader appends one record for each change.
func TestStepsAreStable(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	words := []string{"deny", "allow", "off", "unset", "k", "kcn"}
	for range 2000 {
		var s State
		settings := make([]string, 1+rng.IntN(5))
		for range 6 {
			for i := range settings {
				if settings[i] == "" || rng.IntN(3) == 0 {
					settings[i] = words[rng.IntN(len(words))]
				}
			}
			in := Input{Voters: parseMembers(strings.Join(settings, " ")), HasTokens: true}
			s = s.Step(in)
			if again := s.Step(in); !again.Equal(s.Record) {
				t.Fatalf("%v: a second step changed %+v to %+v", settings, s, again)
			}
			for i := range in.Voters {
				in.Voters[i].Live = rng.IntN(2) == 0
			}
			dropped := s.Mode &^ s.Step(in).Mode
			for req := Tokens; req <= KeyInstead; req <<= 1 {
				off := count(in.Voters, func(m Member) bool { return m.Settings.turnsOff(req) })
				if dropped.Has(req) && 2*off <= len(in.Voters) {
					t.Fatalf("%+v: failures dropped %v", in.Voters, req)
				}
			}
		}
	}
}

func FuzzDecodeRecord(f *testing.F) {
	want := State{}.Step(Input{Voters: parseMembers("deny unset kcna")}).Record
	if got, err := DecodeRecord(AppendRecord(nil, want)); err != nil || !got.Equal(want) {
		f.Fatalf("decoded %+v, %v; want %+v", got, err, want)
	}
	f.Add(AppendRecord(nil, want))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := DecodeRecord(b)
		if err != nil {
			return
		}
		encoded := AppendRecord(nil, *r)
		if again, err := DecodeRecord(encoded); err != nil || !again.Equal(*r) || len(encoded) > MaxRecordSize {
			t.Errorf("%+v became %+v, %v", r, again, err)
		}
	})
}
