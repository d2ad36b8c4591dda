package story

import (
	"math"
	"testing"
)

func TestLabelsAvoidLinesAndNeverOverlap(t *testing.T) {
	s := newSheet(200, 100)
	s.addLine(point{0, 15}, point{200, 15})
	onTheLine, beside, outside := horizontal(10, 20), horizontal(10, 50), horizontal(180, 80)
	spots := []spot{outside, onTheLine, beside}
	for _, want := range []spot{beside, onTheLine} {
		if got, found := s.choose(spots, 40, math.MaxInt); !found || got != want {
			t.Errorf("choose() = %v, %v; want %v", got, found, want)
		}
	}
	across := spot{point{30, 30}, math.Pi / 2}
	if got, found := s.choose(append(spots, across), 40, math.MaxInt); found {
		t.Errorf("choose() placed a third label at %v, want no free spot", got)
	}
}
