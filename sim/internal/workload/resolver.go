package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"praetor/catalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// resolver is an app that looks services up, again and again.
type resolver struct {
	*Set
	rand           *rand.Rand
	think          time.Duration // the longest time between two look-ups
	queries        bool          // it also uses prepared queries
	queriesCreated int           // of those, by it
	stopped        bool
}

// StartLookups starts apps that look services up.
func (s *Set) StartLookups(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 1 || n > 1000 {
		return fmt.Errorf("%q is not a number from 1 to 1000", st.Args[0])
	}
	think, err := st.Duration("think", time.Second)
	if err != nil {
		return err
	}
	for range n {
		r := &resolver{Set: s, rand: kernel.Stream(s.seed, fmt.Sprintf("resolver %d", len(s.resolvers)+1)), think: think, queries: st.Named["queries"] == "1"}
		s.resolvers = append(s.resolvers, r)
		s.world.After(kernel.Uniform(r.rand, 0, think), r.next)
	}
	return nil
}

// next makes one look-up at the agent of a host that runs.
func (r *resolver) next() {
	if r.stopped {
		return
	}
	r.world.After(kernel.Uniform(r.rand, 0, r.think), r.next)
	hs, names := r.runningAgentsIn(r.world.Group()), r.world.ServiceNames()
	hostPick, namePick := r.rand.Uint64(), r.rand.Uint64()
	if len(hs) == 0 || len(names) == 0 {
		return
	}
	h, name := hs[hostPick%uint64(len(hs))], names[namePick%uint64(len(names))]
	if r.queries && runsServer(h) && r.rand.IntN(2) == 0 {
		r.query(h, name)
		return
	}
	r.world.LookUp(h, name)
}

// query makes one use of a prepared query, for the instances of a service, at
// the server on a host: it is executed, or stored if there is none; bound to a
// session, if there are some, as often as not.
func (r *resolver) query(h check.Host, service string) {
	name := "q-" + service
	bind, sessionPick := r.rand.IntN(2) == 0, r.rand.Uint64()
	r.world.Execute(h, name, r.rand, func(a check.Answer) {
		if !errors.Is(a.Err, catalog.ErrNoQuery) || h.Agent() == nil {
			return
		}
		r.queriesCreated++
		session := ""
		if sessions, _ := view(h).KV.Sessions(nil); bind && len(sessions) > 0 {
			session = sessions[sessionPick%uint64(len(sessions))].ID
		}
		r.world.Submit(h.Agent(), CreateQuery(fmt.Sprintf("%s.%d", name, r.queriesCreated), name, service, session), func(server.Response) {})
	})
}

// CreateQuery returns the command that stores a prepared query. One with a
// session ends with it. One with other datacenters asks those if there are no
// instances here.
func CreateQuery(id, name, service, session string, failover ...string) []byte {
	return state.CatalogCommand(catalog.Command{Op: catalog.OpCreateQuery, Query: &catalog.Query{
		ID: id, Name: name, Session: session, Service: catalog.ServiceQuery{Service: service, Failover: catalog.QueryFailover{Datacenters: failover}},
	}})
}
