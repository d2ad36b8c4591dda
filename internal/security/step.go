package security

import "slices"

// A Record is a cluster's mode together with the settings that it was derived from. It is
// immutable.
type Record struct {
	Mode Mode
	// Chosen is the part of Mode that the voters have decided on. The rest comes from a hint, such
	// as release a62e9952's rule that one strict server is enough. Most voters have never had
	// those requirements, so their settings do not count as a request to drop them.
	Chosen Mode
	Voters []Voter // the last known settings; a voter is missing if they were never seen
}

// Voter is a voter's entry in a Record.
type Voter struct {
	ID string
	Settings
}

// Equal reports whether two records are the same.
func (r Record) Equal(other Record) bool {
	return r.Mode == other.Mode && r.Chosen == other.Chosen && slices.Equal(r.Voters, other.Voters)
}

func (r Record) settingsOf(id string) (Settings, bool) {
	i := slices.IndexFunc(r.Voters, func(v Voter) bool { return v.ID == id })
	if i < 0 {
		return Settings{}, false
	}
	return r.Voters[i].Settings, true
}

// Member is what gossip reports about a server.
type Member struct {
	ID   string
	Live bool

	Settings    Settings
	HasSettings bool // false if the server is not in gossip, or its release does not advertise them
	Mode        Mode // the cluster's mode according to this server
	HasMode     bool // like HasSettings
}

// Input is what a server knows about its cluster.
type Input struct {
	Voters    []Member // all voters of the Raft configuration
	Logged    *Record  // the last record that the server has applied, or nil
	CaughtUp  bool     // the server has caught up with the log since it started
	HasTokens bool     // the state has ever held a token or a policy
	// StartedEmpty means that the server started without a log, so its settings have never been
	// used in this cluster.
	StartedEmpty bool
}

// State is one server's knowledge of the mode. A server starts with the Record that it stored
// before its restart.
type State struct {
	Record
	// Confirmed means that Record descends from the log or from a quorum of the voters, and
	// not merely from this server's file. Only such a record may be appended to the log.
	Confirmed bool
}

// Step returns the state that follows from in.
func (s State) Step(in Input) State {
	base := s.Record
	switch agreed, ok := in.agreedMode(); {
	case in.Logged != nil && in.CaughtUp:
		base, s.Confirmed = *in.Logged, true
	case in.Logged != nil: // the rest of the log may add requirements that the file already has
		base = Record{s.Mode | in.Logged.Mode, in.Logged.Chosen, in.Logged.Voters}
	case s.Confirmed:
	case ok:
		base.Mode, s.Confirmed = agreed, true
	case in.StartedEmpty && in.HasTokens && slices.ContainsFunc(in.Voters, Member.hidesSettings):
		base.Mode |= Tokens // the older servers probably check the tokens that they store
	}
	s.Record = base.next(in)
	return s
}

func (m Member) hidesSettings() bool { return m.Live && !m.HasSettings }

// agreedMode returns the mode that a quorum of the voters advertises, if there is one.
func (in Input) agreedMode() (Mode, bool) {
	for _, v := range in.Voters {
		agrees := func(m Member) bool { return m.HasMode && m.Mode == v.Mode }
		if 2*count(in.Voters, agrees) > len(in.Voters) {
			return v.Mode, true
		}
	}
	return 0, false
}

// next applies the two rules of the package comment to each requirement.
func (r Record) next(in Input) Record {
	next := Record{Mode: r.Mode, Chosen: r.Chosen}
	for _, m := range in.Voters {
		if m.HasSettings {
			next.Voters = append(next.Voters, Voter{m.ID, m.Settings})
		} else if settings, ok := r.settingsOf(m.ID); ok && !m.Live {
			next.Voters = append(next.Voters, Voter{m.ID, settings})
		}
	}
	// A quorum that has disabled ACLs could serve nothing if they stayed in force.
	disabled := count(next.Voters, func(v Voter) bool { return v.turnsOff(Tokens) })
	next.Chosen |= ACL.If(2*disabled > len(in.Voters))
	for i := range len(letters) {
		req := Mode(1 << i)
		t, n := r.tally(next.Voters, in.Voters, req), len(in.Voters)
		if t.on > 0 && 2*t.on >= n {
			// Tokens makes servers without ACL settings refuse, so it waits for the end of a
			// rolling restart. It also waits until there is something to enforce.
			next.Mode |= req.If(req != Tokens || in.HasTokens && t.liveOn == count(in.Voters, Member.isLive))
			next.Chosen |= req
			continue
		}
		next.Chosen |= req.If(t.changed || t.off == n && t.newVoter)
		if next.Chosen.Has(req) && 2*t.off > n && t.liveOn == 0 {
			next.Mode &^= req
		}
	}
	next.Mode |= Tokens.If(next.Mode.Has(Deny))
	next.Chosen &= next.Mode
	return next
}

func (m Member) isLive() bool { return m.Live }

// A tally counts the voters' settings for one requirement.
type tally struct {
	on, liveOn, off int
	// Since the previous record, a voter that turns it off has changed related settings, or appeared.
	changed, newVoter bool
}

func (r Record) tally(voters []Voter, members []Member, req Mode) (t tally) {
	for _, v := range voters {
		if v.Mode.Has(req) {
			t.on++
			t.liveOn += count(members, func(m Member) bool { return m.ID == v.ID && m.Live })
		}
		if v.turnsOff(req) {
			before, known := r.settingsOf(v.ID)
			t.off++
			t.changed = t.changed || known && before.related(req) != v.related(req)
			t.newVoter = t.newVoter || !known
		}
	}
	return t
}

// Follow returns the mode for an agent that has no log, given the servers of its cluster. It
// consists of the requirements that at least half of the live servers advertise. If none
// advertises a mode, Follow returns previous.
//
// Release a62e9952 advertises only its own settings, and enforces those of the strictest
// server. Such a server counts accordingly, so that an upgrade does not loosen anything.
func Follow(previous Mode, servers []Member) Mode {
	var strictest Mode
	for _, m := range servers {
		strictest |= m.Settings.Mode &^ Tokens
	}
	var votes []Mode
	for _, m := range servers {
		if m.Live && m.HasMode {
			votes = append(votes, m.Mode)
		} else if m.Live && m.HasSettings {
			votes = append(votes, strictest|Tokens.If(strictest.Has(Deny)))
		}
	}
	if votes == nil {
		return previous
	}
	var mode Mode
	for i := range len(letters) {
		req := Mode(1 << i)
		mode |= req.If(2*count(votes, func(m Mode) bool { return m.Has(req) }) >= len(votes))
	}
	return mode
}

func count[T any](list []T, match func(T) bool) (n int) {
	for _, x := range list {
		if match(x) {
			n++
		}
	}
	return n
}
