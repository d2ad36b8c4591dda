package coalesce

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestJoin(t *testing.T) {
	const rtt = maxDelay / 2
	for _, test := range []struct {
		name     string
		keys     []string      // one caller each, in order of arrival
		first    time.Duration // duration of request 1; the others take rtt
		failing  int64         // the number of the request that fails
		want     []int64       // the request that served each caller, sorted
		wantTime time.Duration // until the last caller has its result
	}{
		{"late callers share the next request", []string{"a", "a", "a", "a"}, rtt, 0, []int64{1, 2, 2, 2}, 2 * rtt},
		{"other keys do not wait", []string{"a", "b", "c"}, rtt, 0, []int64{1, 2, 3}, rtt},
		{"a slow request delays others briefly", []string{"a", "a", "a"}, time.Hour, 0, []int64{1, 2, 2}, maxDelay + rtt},
		{"errors are not shared", []string{"a", "a", "a"}, rtt, 2, []int64{1, 2, 3}, 3 * rtt},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var g Group[string, int64]
				var requests atomic.Int64
				read := func() (int64, error) {
					n := requests.Add(1)
					if n == 1 {
						time.Sleep(test.first)
					} else {
						time.Sleep(rtt)
					}
					if n == test.failing {
						return n, errors.New("failed")
					}
					return n, nil
				}
				var callers sync.WaitGroup
				start, got, took := time.Now(), make([]int64, len(test.keys)), make([]time.Duration, len(test.keys))
				for i, key := range test.keys {
					callers.Go(func() {
						defer func() { took[i] = time.Since(start) }()
						shared, turn := g.Join(t.Context(), key)
						if shared != nil {
							got[i] = *shared
							return
						}
						defer turn.End()
						var err error
						if got[i], err = read(); err == nil {
							turn.Share(got[i])
						}
					})
					synctest.Wait()
				}
				callers.Wait()
				slices.Sort(got)
				if last := took[len(took)-1]; !slices.Equal(got, test.want) || last != test.wantTime {
					t.Errorf("got requests %v after %v, want %v after %v", got, last, test.want, test.wantTime)
				}
				if len(g.latest) > 0 {
					t.Errorf("%d batches remain", len(g.latest))
				}
			})
		})
	}
}
