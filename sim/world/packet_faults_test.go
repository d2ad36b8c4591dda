package world

import (
	"slices"
	"testing"

	"praetor/sim/fault"
)

// Packets are counted from the time of the step, per link and kind.
func TestPlannedFaultHitsNthPacketOfKind(t *testing.T) {
	w := newWorld(1, "", nil, false)
	l := newLink(w.addHost("a", spec{}), w.addHost("b", spec{}))
	inj := w.inject(fault.Lose)
	l.planned = []*plannedFault{{kind: "append", nth: 2, packetFault: packetFault{lost: true}, cause: inj}}
	var lost []string
	for _, kind := range []string{"append", "match", "append", "append"} {
		lost = append(lost, map[bool]string{true: "lost ", false: ""}[l.takePlanned(kind).lost]+kind)
	}
	if want := []string{"append", "match", "lost append", "append"}; !slices.Equal(lost, want) {
		t.Errorf("packets = %q, want %q", lost, want)
	}
}
