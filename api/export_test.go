package api

import (
	"fmt"

	"praetor/internal/lib/pace"
)

// MethodNames returns the names of the route's methods.
func (r Route) MethodNames() []string {
	return mapSlice(r.Methods, func(m Method) string { return m.Name })
}

// RouteOf returns the route of a path.
func (a *API) RouteOf(path string) (Route, bool) {
	found, _ := a.router.find(path)
	for _, r := range a.Routes() {
		if found != nil && r.Path == found.path {
			return r, true
		}
	}
	return Route{}, false
}

// Held describes the slots and counters that requests hold, or returns "" if there are none.
func (a *API) Held() (held string) {
	note := func(name string, n int64) {
		if n != 0 {
			held += fmt.Sprintf("%s: %d; ", name, n)
		}
	}
	note("blocking queries", a.waiting.Load())
	note("logins", a.logins.active.Load())
	note("compressors", int64(maxCompressors-len(compressors)))
	for _, r := range a.router.all {
		for _, lane := range []*pace.Lane{r.reads, r.writes, r.background} {
			if lane != nil {
				note(r.path, int64(len(lane.Slots))+int64(lane.Waiting.Load()))
			}
		}
	}
	return held
}

// SetFreeLogins pretends that all but n of the permitted logins are in progress.
func (a *API) SetFreeLogins(n int64) { a.logins.active.Store(maxConcurrentLogins - n) }
