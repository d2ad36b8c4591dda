package story

import (
	"slices"
	"time"
)

// An axis maps time to a horizontal position in pixels. Periods with many events are
// drawn to scale, except that events are kept a minimum distance apart. A long period
// with nothing to draw is collapsed into a marked break.
type axis struct {
	times  []time.Duration // event times, sorted
	xs     []float64       // position of each of the times
	breaks []axisGap
}

// An axisGap is a break in the axis: a period that is not drawn to scale.
type axisGap struct {
	from, to time.Duration
	x        float64 // position of its center
}

// Axis dimensions, in pixels.
const (
	axisMargin      = 18.0 // margin before the first event
	latencyWidth    = 72.0 // width of a typical message latency
	minEventSpacing = 5.0  // minimum distance between events at different times
	breakWidth      = 64.0 // width of a break
)

// newAxis returns an axis with a position for each of the times. A gap longer than
// three times the latency becomes a break.
func newAxis(times []time.Duration, latency time.Duration) *axis {
	slices.Sort(times)
	a := &axis{times: slices.Compact(times)}
	x := axisMargin
	for i, t := range a.times {
		if i > 0 {
			switch d := t - a.times[i-1]; {
			case d > 3*latency:
				a.breaks = append(a.breaks, axisGap{a.times[i-1], t, x + breakWidth/2})
				x += breakWidth
			default:
				x += max(minEventSpacing, latencyWidth*float64(d)/float64(latency))
			}
		}
		a.xs = append(a.xs, x)
	}
	a.scale(max(1, min(2, axisFullWidth/x)))
	return a
}

// axisFullWidth is the width to which a sparse diagram is stretched.
const axisFullWidth = 1180.0

// scale stretches or shrinks the axis.
func (a *axis) scale(factor float64) {
	for i := range a.xs {
		a.xs[i] = axisMargin + (a.xs[i]-axisMargin)*factor
	}
	for i := range a.breaks {
		a.breaks[i].x = axisMargin + (a.breaks[i].x-axisMargin)*factor
	}
}

// x returns the position of a time.
func (a *axis) x(t time.Duration) float64 {
	i, ok := slices.BinarySearch(a.times, t)
	switch {
	case ok:
		return a.xs[i]
	case len(a.times) == 0:
		return axisMargin
	case i == 0:
		return a.xs[0]
	case i == len(a.times):
		return a.xs[i-1]
	}
	fraction := float64(t-a.times[i-1]) / float64(a.times[i]-a.times[i-1])
	return a.xs[i-1] + fraction*(a.xs[i]-a.xs[i-1])
}

// hasBreak reports whether there is a break between two times.
func (a *axis) hasBreak(from, to time.Duration) bool {
	return slices.ContainsFunc(a.breaks, func(b axisGap) bool { return from <= b.from && b.to <= to })
}

// width returns the position of the axis's right end.
func (a *axis) width() float64 {
	if len(a.xs) == 0 {
		return axisMargin
	}
	return a.xs[len(a.xs)-1]
}
