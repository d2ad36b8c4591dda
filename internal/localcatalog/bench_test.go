package localcatalog

import (
	"fmt"
	"testing"
	"time"

	"praetor/catalog"
)

// newSyncedAgent returns an agent with the given number of services, each with
// a TTL check. All of them are synced.
func newSyncedAgent(b *testing.B, services int) *harness {
	h := newHarness(Config{})
	for i := range services {
		if err := h.state.AddService(h.now, numberedService(i, 80), false); err != nil {
			b.Fatal(err)
		}
	}
	h.applyEffects()
	return h
}

func numberedService(i, port int) Service {
	return Service{
		Spec:   catalog.Service{Service: fmt.Sprint("service-", i), Port: port},
		Checks: []Check{{Status: catalog.Passing, Probe: Probe{Kind: KindTTL, TTL: time.Hour}}},
	}
}

// BenchmarkRegister changes a service and writes it to the catalog. The cost
// must not grow with the number of other services.
func BenchmarkRegister(b *testing.B) {
	for _, services := range []int{10, 8000} {
		b.Run(fmt.Sprintf("services=%d", services), func(b *testing.B) {
			h := newSyncedAgent(b, services)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				h.state.AddService(h.now, numberedService(i%services, i%1000+1), false)
				h.applyEffects()
				h.state.Deadline()
				h.log.Reset()
			}
		})
	}
}

// BenchmarkHeartbeat reports an unchanged status to a TTL check.
func BenchmarkHeartbeat(b *testing.B) {
	for _, services := range []int{10, 8000} {
		b.Run(fmt.Sprintf("services=%d", services), func(b *testing.B) {
			h := newSyncedAgent(b, services)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				h.state.SetCheck(h.now, fmt.Sprint("service:service-", i%services), catalog.Passing, "")
				h.applyEffects()
				h.state.Deadline()
			}
		})
	}
}
