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

// A resolver is an application that repeatedly looks up services.
type resolver struct {
	*Set
	rand           *rand.Rand
	maxPause       time.Duration // maximum pause between lookups
	useQueries     bool          // also use prepared queries
	queriesCreated int           // number of prepared queries created so far
	stopped        bool
}

// StartLookups runs the "lookups" step, which starts applications that look up
// services.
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
		r := &resolver{
			Set: s, rand: kernel.Stream(s.seed, fmt.Sprintf("resolver %d", len(s.resolvers)+1)),
			maxPause: think, useQueries: st.Named["queries"] == "1",
		}
		s.resolvers = append(s.resolvers, r)
		s.world.After(kernel.Uniform(r.rand, 0, think), r.next)
	}
	return nil
}

// next makes one lookup on a random running agent.
func (r *resolver) next() {
	if r.stopped {
		return
	}
	r.world.After(kernel.Uniform(r.rand, 0, r.maxPause), r.next)
	hs, names := r.runningAgentsIn(r.world.Group()), r.world.ServiceNames()
	hostPick, namePick := r.rand.Uint64(), r.rand.Uint64()
	if len(hs) == 0 || len(names) == 0 {
		return
	}
	h, name := hs[hostPick%uint64(len(hs))], names[namePick%uint64(len(names))]
	if r.useQueries && runsServer(h) && r.rand.IntN(2) == 0 {
		r.query(h, name)
		return
	}
	r.world.LookUp(h, name)
}

// query executes the prepared query for a service on h's server. If the query does not
// exist, query creates it, and half of the time binds it to an existing session.
func (r *resolver) query(h check.Host, service string) {
	name := "q-" + service
	bind, sessionPick := r.rand.IntN(2) == 0, r.rand.Uint64()
	r.world.ExecuteQuery(h, name, r.rand, func(a check.Answer) {
		if !errors.Is(a.Err, catalog.ErrNoQuery) || h.Agent() == nil {
			return
		}
		r.queriesCreated++
		session := ""
		if sessions, _ := view(h).KV.Sessions(nil); bind && len(sessions) > 0 {
			session = sessions[sessionPick%uint64(len(sessions))].ID
		}
		r.world.Submit(h.Agent(), CreateQuery(fmt.Sprintf("%s.%d", name, r.queriesCreated),
			name, service, session), func(server.Response) {})
	})
}

// CreateQuery returns the command that stores a prepared query. If session is set, the
// query is deleted when that session ends. If there are no local instances, the query
// fails over to the given datacenters.
func CreateQuery(id, name, service, session string, failover ...string) []byte {
	return state.CatalogCommand(catalog.Command{Op: catalog.OpCreateQuery, Query: &catalog.Query{
		ID: id, Name: name, Session: session, Service: catalog.ServiceQuery{
			Service: service, Failover: catalog.QueryFailover{Datacenters: failover},
		},
	}})
}
