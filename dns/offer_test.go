package dns

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/lib/network/memnet"
)

func largeQuery() *dns.Msg { return newQuery("web.service.consul.", dns.TypeSRV).SetEdns0(1232, false) }

// withLargeService runs f against a server whose answer to largeQuery needs TCP.
func withLargeService(t *testing.T, f func(t *testing.T, n *testNet)) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t)
		n.AddRule(memnet.Rule{Delay: 20 * time.Millisecond})
		n.start(sourceWithInstances(t, 60))
		f(t, n)
	})
}

func TestConcurrentCallersAllGetEveryInstance(t *testing.T) {
	for _, gap := range []time.Duration{0, time.Millisecond, 30 * time.Millisecond, 7 * time.Second} {
		withLargeService(t, func(t *testing.T, n *testNet) {
			var callers sync.WaitGroup
			for i := range 40 {
				callers.Go(func() {
					r := n.exchange("udp", largeQuery())
					if r.Truncated {
						r = n.exchange("tcp", largeQuery())
					}
					if len(r.Answer) != 60 {
						t.Errorf("with a gap of %v, caller %d got %d of 60 instances", gap, i, len(r.Answer))
					}
				})
				time.Sleep(gap)
			}
			callers.Wait()
		})
	}
}

func TestSimultaneousQueriesAllGetTC(t *testing.T) {
	withLargeService(t, func(t *testing.T, n *testNet) {
		var callers sync.WaitGroup
		for i := range 8 {
			callers.Go(func() {
				if !n.exchange("udp", largeQuery()).Truncated {
					t.Errorf("caller %d did not get the TC bit", i)
				}
			})
			time.Sleep(time.Millisecond)
		}
		callers.Wait()
	})
}

func TestRetryOverUDPGetsWhatFits(t *testing.T) {
	withLargeService(t, func(t *testing.T, n *testNet) {
		check := func(desc string, q *dns.Msg, wantTC bool, within time.Duration) {
			t.Helper()
			start := time.Now()
			r := n.exchange("udp", q)
			if took := time.Since(start); r.Truncated != wantTC || len(r.Answer) == 0 || took > within {
				t.Errorf("%s: %d records, tc=%v after %v; want tc=%v within %v",
					desc, len(r.Answer), r.Truncated, took, wantTC, within)
			}
		}
		const prompt = 45 * time.Millisecond
		check("first query", largeQuery(), true, prompt+offerDelay)
		check("retry", largeQuery(), false, prompt+acceptTimeout)
		check("another spelling", newQuery("WEB.service.consul.", dns.TypeSRV).SetEdns0(1232, false), false, prompt)
		check("another program", newQuery("web.service.consul.", dns.TypeSRV).SetEdns0(1200, false), true, time.Second)
		sameHost := n.client
		n.client = n.Boot(clientIP.Next())
		check("another host", largeQuery(), true, time.Second)
		n.client = sameHost
		n.exchange("tcp", largeQuery())
		check("after TCP has worked", largeQuery(), true, prompt)
		check("again", largeQuery(), true, prompt)
		time.Sleep(offerTTL)
		check("a minute later", largeQuery(), true, prompt+offerDelay)
		check("retry after TCP has stopped working", largeQuery(), false, prompt+acceptTimeout)
	})
}

func TestOfferSetIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s offerSet
		var callers sync.WaitGroup
		var returned atomic.Int64
		for i := range 3 * maxOffers {
			callers.Go(func() {
				s.shouldOffer(offerKey{size: uint16(i)})
				returned.Add(1)
			})
		}
		synctest.Wait()
		if delayed := 3*maxOffers - returned.Load(); delayed != maxDelayed {
			t.Errorf("%d queries are delayed, want %d", delayed, maxDelayed)
		}
		callers.Wait()
		if n := len(s.current) + len(s.previous); n > 2*maxOffers {
			t.Errorf("%d offers retained, want at most 2*maxOffers", n)
		}
	})
}
