package limit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestQueueLimitsActiveAndWaitingCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue(2, 3)
		got := make(chan bool, 6)
		for range 6 {
			go func() { got <- q.Enter(time.Second) }()
		}
		expect := func(admitted, rejected int) {
			t.Helper()
			synctest.Wait()
			for len(got) > 0 {
				if <-got {
					admitted--
				} else {
					rejected--
				}
			}
			if admitted != 0 || rejected != 0 {
				t.Errorf("admitted %d fewer and rejected %d fewer callers than expected", admitted, rejected)
			}
		}
		expect(2, 1)
		q.Leave()
		expect(1, 0)
		time.Sleep(time.Second) // virtual time
		expect(0, 2)
		q.Leave()
		q.Leave()
		if len(q.Admitted) != 0 || len(q.active) != 0 {
			t.Errorf("an idle queue counts %d callers, of which %d are active", len(q.Admitted), len(q.active))
		}
		if !q.Enter(time.Second) {
			t.Error("Enter() on an idle queue = false, want true")
		}
	})
}
