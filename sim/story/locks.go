package story

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file draws who holds each lock. A record does not contain the servers' state, so
// ownership is inferred from client responses and the leader's trace lines. That
// requires each session's options, so only sessions created by a "session" step are
// shown.

// session holds the options of the step that created a session.
type session struct {
	node  string // the node whose failure ends the session, or ""
	delay time.Duration
}

// lock is the history of a key's lock.
type lock struct {
	holder  string
	history intervals
}

// lockTracker tracks the locks in a run.
type lockTracker struct {
	sessions map[string]session
	keys     map[string]*lock
}

// maxLocks is the maximum number of locks in a diagram.
const maxLocks = 3

// lockRows returns the history of each lock that is held during the diagram's time
// range.
func (p *picture) lockRows() (rows []intervals) {
	t := lockTracker{map[string]session{}, map[string]*lock{}}
	for i := range p.record.Events {
		t.observe(&p.record.Events[i])
	}
	for _, key := range slices.Sorted(maps.Keys(t.keys)) {
		if row := p.visible(t.keys[key].history); len(row) > 0 && len(rows) < maxLocks {
			rows = append(rows, row)
		}
	}
	return rows
}

func (t *lockTracker) observe(e *Event) {
	switch {
	case e.Kind == Step:
		if words := e.words(); len(words) > 1 && words[0] == "session" {
			t.sessions[words[1]] = newSession(words[2:])
		}
	case e.Kind == Response && !e.About.Failed:
		t.onSuccess(e.At, strings.Fields(e.Text))
	case e.Kind == Logged && e.About.Label != "":
		t.releaseEnded(e.At, func(id string) bool {
			return e.About.Label == "session "+id+" ends" || e.About.Label == t.sessions[id].node+" is critical"
		})
	}
}

func newSession(words []string) (s session) {
	options := map[string]string{}
	for _, w := range words {
		name, value, _ := strings.Cut(w, "=")
		options[name] = value
	}
	s.delay, _ = time.ParseDuration(options["delay"]) // 0 if there is none
	if checks := options["checks"]; checks == "" || strings.Contains(checks, "serfHealth") {
		s.node = cmp.Or(options["on"], "n1")
	}
	return s
}

// onSuccess handles a successful request, such as "acquire job for ann via n1".
func (t *lockTracker) onSuccess(at time.Duration, words []string) {
	if len(words) < 4 {
		return
	}
	verb, name, sessionID := words[0], words[1], words[3]
	_, known := t.sessions[sessionID]
	switch keyLock := t.keys[name]; {
	case verb == "acquire" && known:
		keyLock = cmp.Or(keyLock, &lock{})
		t.keys[name], keyLock.holder = keyLock, sessionID
		keyLock.history.begin(at, "held", sessionID+" holds "+name)
	case keyLock != nil && (verb == "acquire" || verb == "release" || verb == "delete"):
		keyLock.holder = ""
		keyLock.history.end(at)
	case verb == "destroy":
		t.releaseEnded(at, func(sessionID string) bool { return sessionID == name })
	}
}

// releaseEnded releases the locks of the sessions that have ended, and records their
// lock-delay.
func (t *lockTracker) releaseEnded(at time.Duration, ended func(id string) bool) {
	for _, key := range slices.Sorted(maps.Keys(t.keys)) {
		keyLock := t.keys[key]
		if keyLock.holder == "" || !ended(keyLock.holder) {
			continue
		}
		delay := t.sessions[keyLock.holder].delay
		if delay > 0 {
			keyLock.history.begin(at, "delayed", "lock-delay of "+key)
		}
		keyLock.history.end(at + delay)
		keyLock.holder = ""
	}
}

// drawLocks draws a row for each lock below the requests. A row is blank while its lock
// is free.
func (c *canvas) drawLocks() {
	for i, row := range c.locks {
		top := c.lockTop + float64(i)*barRowHeight
		c.printf(`<text class="name" x="%.1f" y="%.1f">lock</text>`, leftMargin-14, top+13)
		c.drawIntervals(row, top)
	}
}
