package shrink

import (
	"regexp"
	"slices"
	"strings"

	"praetor/sim/scenario"
	"praetor/sim/world"
)

// maxNamedPackets is the largest number of packets that a scenario may name. If
// it needs more, a rate describes it better.
const maxNamedPackets = 5

// namePackets replaces the network's rates by the packets that they struck, one
// a line, and drops the packets that do not matter. Of a thousand packets, one
// or two do. If too many remain, the rate itself mattered, and the change is
// undone.
func (s *shrinker) namePackets() {
	if s.keepRates || !slices.ContainsFunc(s.lines, hasRate) {
		return
	}
	lines, fail := s.lines, s.fail
	if !s.try(s.withNamedPackets()) {
		return
	}
	s.dropLines()
	if namedPackets(s.lines)-namedPackets(lines) > maxNamedPackets {
		s.lines, s.fail, s.seed, s.keepRates = lines, fail, fail.Seed, true
	}
}

// rateArgument is an argument of "network" or "link" that a named packet can
// stand for.
var rateArgument = regexp.MustCompile(` (loss|burst|duplicate|reorder|tail|flip)=[0-9.]+%`)

// emptyProfile matches what remains of a step that set only rates.
var emptyProfile = regexp.MustCompile(`^(network|link \S+( ->)? \S+)$`)

func hasRate(line string) bool { return rateArgument.MatchString(line) }

// namedPackets returns the number of lines that name a packet.
func namedPackets(lines []string) (n int) {
	for _, line := range lines {
		if st, err := scenario.ParseStep(line); err == nil && slices.Contains([]string{"lose", "double", "delay"}, st.Verb) {
			n++
		}
	}
	return n
}

// withNamedPackets returns the lines with the packets that were struck in the
// place of the rates, or nil if the scenario cannot be played.
func (s *shrinker) withNamedPackets() []string {
	sc, err := scenario.Parse("shrunk", strings.Join(s.lines, "\n"))
	if err != nil {
		return nil
	}
	f := &world.PacketLog{}
	if _, err := world.Play(sc, world.Options{Seed: s.seed, Tamper: s.tamper, Packets: f}); err != nil {
		return nil
	}
	var withoutRates []string
	for _, line := range s.lines {
		if line = rateArgument.ReplaceAllString(line, ""); !emptyProfile.MatchString(stepOf(line)) {
			withoutRates = append(withoutRates, line)
		}
	}
	setup := withoutRates[:setupLenOf(withoutRates)]
	return slices.Concat(setup, f.Steps(setup), withoutRates[len(setup):])
}
