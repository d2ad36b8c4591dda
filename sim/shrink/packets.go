package shrink

import (
	"regexp"
	"slices"
	"strings"

	"praetor/sim/scenario"
	"praetor/sim/world"
)

// maxNamedPackets is the maximum number of packets that a scenario may list
// individually. If the failure needs more, a fault rate describes it better.
const maxNamedPackets = 5

// namePackets replaces the network's fault rates with one line for each affected
// packet, and then drops the lines that the failure does not need. Typically it needs
// only one or two packets in a thousand. If too many lines remain, the failure depends
// on the rate itself, and the change is undone.
func (s *shrinker) namePackets() {
	if s.keepRates || !slices.ContainsFunc(s.lines, hasRate) {
		return
	}
	lines, fail := s.lines, s.failure
	if !s.try(s.withNamedPackets()) {
		return
	}
	s.dropLines()
	if countNamedPackets(s.lines)-countNamedPackets(lines) > maxNamedPackets {
		s.lines, s.failure, s.seed, s.keepRates = lines, fail, fail.Seed, true
	}
}

// rateArgument matches an argument of "network" or "link" that named packets can
// replace.
var rateArgument = regexp.MustCompile(` (loss|burst|duplicate|reorder|tail|flip)=[0-9.]+%`)

// emptyProfile matches what remains of a step that set only rates.
var emptyProfile = regexp.MustCompile(`^(network|link \S+( ->)? \S+)$`)

func hasRate(line string) bool { return rateArgument.MatchString(line) }

// countNamedPackets returns the number of lines that affect an individual packet.
func countNamedPackets(lines []string) (n int) {
	for _, line := range lines {
		if st, err := scenario.ParseStep(line); err == nil &&
			slices.Contains([]string{"lose", "double", "delay"}, st.Verb) {
			n++
		}
	}
	return n
}

// withNamedPackets returns the scenario with its fault rates replaced by a line for
// each affected packet, or nil if the scenario cannot be run.
func (s *shrinker) withNamedPackets() []string {
	sc, err := scenario.Parse("shrunk", strings.Join(s.lines, "\n"))
	if err != nil {
		return nil
	}
	packets := &world.PacketLog{}
	if _, err := world.Play(sc, world.Options{Seed: s.seed, Tamper: s.tamper, Packets: packets}); err != nil {
		return nil
	}
	var withoutRates []string
	for _, line := range s.lines {
		if line = rateArgument.ReplaceAllString(line, ""); !emptyProfile.MatchString(stepOf(line)) {
			withoutRates = append(withoutRates, line)
		}
	}
	setup := withoutRates[:setupLenOf(withoutRates)]
	return slices.Concat(setup, packets.Steps(setup), withoutRates[len(setup):])
}
