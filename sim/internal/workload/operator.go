package workload

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"praetor/catalog"
	"praetor/internal/localcatalog"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// An operator runs services on the hosts. It registers each service and later changes
// its health, or deregisters it and registers it again.
type operator struct {
	*Set
	rand           *rand.Rand
	changeInterval time.Duration // mean time between changes
	apps           []Service
	tags           int // number of tags assigned so far
	stopped        bool
}

// StartServices runs the "services" step. It spreads instances of a few services across
// the group's hosts and changes their health at random intervals.
func (s *Set) StartServices(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 1 || n > 1000 {
		return fmt.Errorf("%q is not a number from 1 to 1000", st.Args[0])
	}
	names := 3
	if _, ok := st.Named["names"]; ok {
		if names, err = st.Number("names"); err != nil || names < 1 {
			return fmt.Errorf("names=%s: not a positive number", st.Named["names"])
		}
	}
	changeInterval, err := st.Duration("flip", 0)
	if err != nil {
		return err
	}
	return s.addServices(n, names, changeInterval)
}

// addServices registers n instances of the services s1, s2, and so on, round-robin
// across the group's hosts.
func (s *Set) addServices(n, numNames int, changeInterval time.Duration) error {
	hs := s.groupHosts(s.world.Group())
	o := &operator{
		Set: s, rand: kernel.Stream(s.seed, fmt.Sprintf("services %d", len(s.operators))),
		changeInterval: changeInterval,
	}
	for i := range n {
		h, name := hs[i%len(hs)], fmt.Sprintf("s%d", 1+i%numNames)
		a, err := s.world.Install(h, randomService(o.rand, name, fmt.Sprintf("%s-%d", name, len(h.Instances())+1)))
		if err != nil {
			return err
		}
		o.apps = append(o.apps, a)
	}
	s.operators = append(s.operators, o)
	if changeInterval > 0 {
		o.scheduleNext()
	}
	return nil
}

// randomService returns a service definition with a random health check.
func randomService(r *rand.Rand, name, id string) localcatalog.Service {
	c := localcatalog.Check{
		Probe: localcatalog.Probe{Kind: localcatalog.KindTTL, TTL: time.Duration(5+r.IntN(10)) * time.Second},
	}
	if r.IntN(2) == 0 {
		interval := time.Duration(1+r.IntN(10)) * time.Second
		c.Probe = localcatalog.Probe{
			Kind: localcatalog.KindHTTP, Target: "http://localhost/health", Interval: interval, Timeout: interval,
		}
	}
	if r.IntN(3) == 0 {
		c.Policy.DeregisterAfter = localcatalog.MinDeregisterAfter
	}
	if c.Probe.Kind == localcatalog.KindHTTP && r.IntN(3) == 0 {
		c.Policy.FailuresBeforeCritical, c.Policy.SuccessBeforePassing = 1+r.IntN(2), 1+r.IntN(2)
	}
	return localcatalog.Service{Spec: catalog.Service{Service: name, ID: id}, Checks: []localcatalog.Check{c}}
}

func (o *operator) scheduleNext() {
	if !o.stopped {
		o.world.After(kernel.Uniform(o.rand, 0, 2*o.changeInterval), o.changeInstance)
	}
}

// retag registers an instance with a new tag twice in quick succession. The second
// registration often arrives while the agent is still syncing the first.
func (o *operator) retag(a Service) {
	next := func() {
		if a.Registered() && !o.stopped {
			o.tags++
			a.Retag(fmt.Sprintf("v%d", o.tags))
		}
	}
	next()
	o.world.After(kernel.Uniform(o.rand, 0, 50*time.Millisecond), next)
}

// changeInstance changes one instance: usually its health, and sometimes whether it is
// registered.
func (o *operator) changeInstance() {
	a := o.apps[o.rand.IntN(len(o.apps))]
	roll := o.rand.IntN(8)
	switch {
	case o.stopped:
		return
	case !a.Registered() && a.Host().Agent() != nil:
		a.Register()
	case roll == 0 && a.Registered():
		a.Deregister()
	case roll == 1 && a.Registered():
		o.retag(a)
	case roll < 3:
		a.SetStatus(catalog.Critical)
	case roll == 3:
		a.SetStatus(catalog.Warning)
	case roll == 4:
		a.SetStatus(Silent)
	default:
		a.SetStatus(catalog.Passing)
	}
	o.scheduleNext()
}

// Silent is a pseudo-status that makes an instance stop updating its check without
// changing its true health.
const Silent = "silent"
