package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api/client"
)

func mustKeep(t *testing.T, c *client.Client, spec client.NewSession) *client.Lease {
	t.Helper()
	l, err := c.Session.Keep(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close(t.Context()) })
	return l
}

func awaitLoss(t *testing.T, ctx context.Context) *client.LostError {
	t.Helper()
	select {
	case <-ctx.Done():
	case <-time.After(time.Hour):
	}
	lost, ok := errors.AsType[*client.LostError](context.Cause(ctx))
	if !ok {
		t.Fatalf("context cause = %v, want a *LostError", context.Cause(ctx))
	}
	return lost
}

// The window begins when the request to create the session is sent, however late its
// response is.
func TestLeaseWindow(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		spec              client.NewSession
		window, lockDelay time.Duration
		checks            string // as the agent receives them
	}{
		{client.NewSession{}, 15 * s, 15 * s, "[]string(nil)"},
		{client.NewSession{TTL: 30 * s}, 15 * s, 15 * s, "[]string(nil)"},
		{client.NewSession{TTL: 12 * s, LockDelay: 30 * s}, 12 * s, 30 * s, "[]string(nil)"},
		{client.NewSession{TTL: 30 * s, LockDelay: 6 * s, NodeChecks: []string{"c"}}, 6 * s, 6 * s, `[]string{"c"}`},
		{client.NewSession{TTL: 30 * s, LockDelay: 6 * s, NodeChecks: []string{}}, 30 * s, 6 * s, "[]string{}"},
		{client.NewSession{TTL: 30 * s, LockDelay: client.NoLockDelay}, 30 * s, 0, "[]string{}"},
		{client.NewSession{TTL: 30 * s, LockDelay: client.NoLockDelay, NodeChecks: []string{"c"}}, 30 * s, 0, "[]string{}"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, start := newFakeAgent(), time.Now()
			c, link := f.connect(t)
			link.setFaults(func(r *http.Request) fault {
				if strings.HasSuffix(r.URL.Path, "create") {
					return delayResponse
				}
				return dropRequest
			})
			l := mustKeep(t, c, test.spec)
			if got := f.sessions[l.ID]; got.lockDelay != test.lockDelay || fmt.Sprintf("%#v", got.checks) != test.checks {
				t.Errorf("%+v: the agent has %+v", test, got)
			}
			if lost := awaitLoss(t, l.Context()); time.Since(start) != test.window*2/3 || lost.Until.Sub(start) != test.window {
				t.Errorf("%+v: gave up after %v with Until at %v", test, time.Since(start), lost.Until.Sub(start))
			}
		})
	}
}

func TestRenewalSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeAgent()
		c, link := f.connect(t)
		ctx, cancel := context.WithCancel(t.Context())
		l, err := c.Session.Keep(ctx, client.NewSession{TTL: time.Minute, LockDelay: time.Minute})
		if cancel(); err != nil { // the lease outlives ctx
			t.Fatal(err)
		}
		start, faults := time.Now(), []fault{noFault, serverError, rateLimited, noFault, hang, delayResponse}
		var sent []time.Duration
		link.setFaults(func(*http.Request) (f fault) {
			if sent = append(sent, time.Since(start)); len(faults) > 0 {
				f, faults = faults[0], faults[1:]
			}
			return f
		})
		time.Sleep(100 * time.Second)
		assertEqual(t, "sessions after Close", l.Close(t.Context()) == nil && len(f.sessions) == 0, true, nil)
		time.Sleep(time.Hour)
		assertEqual(t, "requests", fmt.Sprint(sent), "[15s 30s 34s 38s 53s 1m12s 1m30s 1m40s]", nil)
		if cause := context.Cause(l.Context()); cause != context.Canceled {
			t.Errorf("context cause = %v, want context.Canceled", cause)
		}
	})
}

// The lock-delay of an invalidated session may have begun right after its last renewal.
func TestInvalidatedLeaseReportsEarliestEndOfLockDelay(t *testing.T) {
	for _, lockDelay := range []time.Duration{20 * time.Second, time.Hour, client.NoLockDelay} {
		synctest.Test(t, func(t *testing.T) {
			f, start := newFakeAgent(), time.Now()
			c, _ := f.connect(t)
			l := mustKeep(t, c, client.NewSession{TTL: 12 * time.Second, LockDelay: lockDelay})
			time.Sleep(4 * time.Second)
			f.invalidate(l.ID)
			var want time.Time
			if lockDelay > 0 {
				want = start.Add(3*time.Second + min(lockDelay, time.Minute))
			}
			if lost := awaitLoss(t, l.Context()); time.Since(start) != 6*time.Second || !lost.Until.Equal(want) {
				t.Errorf("lock-delay %v: lost after %v until %v, want 6s and %v", lockDelay, time.Since(start), lost.Until, want)
			}
		})
	}
}
