package localcatalog_test

import (
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

// An agent with one service reads the catalog, registers itself and the
// service, and then writes only what changes.
func Example() {
	now := time.Duration(0)
	s := localcatalog.New(now, localcatalog.Config{
		Node: catalog.Node{Node: "n1", Address: "10.0.0.1"},
		Rand: rand.New(rand.NewPCG(1, 2)),
	})
	web := localcatalog.Service{
		Spec:   catalog.Service{Service: "web", Port: 80},
		Checks: []localcatalog.Check{{Probe: localcatalog.Probe{Kind: localcatalog.KindTTL, TTL: 30 * time.Second}}},
	}
	if err := s.AddService(now, web, false); err != nil {
		fmt.Println(err)
	}

	applyEffects := func() {
		for {
			e := s.Effects(now)
			if len(e.Calls) == 0 {
				return
			}
			switch call := e.Calls[0]; call.Kind {
			case localcatalog.Fetch:
				fmt.Println(now, "fetch: the catalog does not know this node")
				s.FetchDone(now, call.ID, localcatalog.View{}, nil)
			case localcatalog.Register:
				fmt.Print(now, " register")
				if call.Registration.Service != nil {
					fmt.Print(" service ", call.Registration.Service.ID)
				}
				for _, c := range call.Registration.Checks {
					fmt.Printf(" %s: %s", c.CheckID, c.Status)
				}
				fmt.Println()
				s.WriteDone(now, call.ID, nil)
			}
		}
	}
	applyEffects()
	now = 10 * time.Second
	s.ReportTTL(now, "service:web", catalog.Passing, "alive")
	applyEffects()
	now = s.Deadline() // no further report arrives
	s.Tick(now)
	applyEffects()
	// Output:
	// 0s fetch: the catalog does not know this node
	// 0s register
	// 0s register service web service:web: critical
	// 10s register service:web: passing
	// 40s register service:web: critical
}
