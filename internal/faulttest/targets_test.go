package faulttest

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"time"
)

// A target is what a health check examines. Every agent checks one target, which goes up and
// down throughout the run.
type target struct {
	check object                 // the definition
	set   func(u *user, up bool) // called every targetCheckInterval
}

const (
	targetCheckInterval = 2 * time.Second
	targetService       = "observed-target"
	aliasID             = targetService + "-alias" // an instance whose check mirrors the target's
)

// targets has a function for each type of check. It prepares a target for the user's agent.
var targets = []func(u *user) target{httpTarget, tcpTarget, ttlTarget}

// probe returns the definition of a check that takes up to three results to change its status.
func probe(u *user, kind, address string) object {
	failures := u.rng.IntN(4)
	return object{
		kind: address, "Interval": targetCheckInterval.String(), "SuccessBeforePassing": u.rng.IntN(4),
		"FailuresBeforeCritical": failures, "FailuresBeforeWarning": u.rng.IntN(failures + 1),
	}
}

func httpTarget(u *user) target {
	path := targetService + "/" + u.via.name
	return target{probe(u, "HTTP", u.external.setPage(path, http.StatusOK, "")), func(u *user, up bool) {
		status := pick(u.rng, http.StatusOK, http.StatusAccepted)
		if !up {
			status = pick(u.rng, http.StatusNotFound, http.StatusInternalServerError)
		}
		u.external.setPage(path, status, fmt.Sprint(status))
	}}
}

func tcpTarget(u *user) target {
	ip := u.via.addr.As4()
	address := fmt.Sprint(u.external.addr, ":", 10000+int(ip[2])<<8+int(ip[3]))
	var listener net.Listener
	return target{probe(u, "TCP", address), func(u *user, up bool) {
		if up && listener == nil {
			listener = must(u.external.host.Listen("tcp", address))
			go acceptAndClose(listener)
		} else if !up && listener != nil {
			listener.Close()
			listener = nil
		}
	}}
}

func acceptAndClose(l net.Listener) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		conn.Close()
	}
}

// ttlTarget either reports that it is down, or lets the TTL expire.
func ttlTarget(u *user) target {
	silent := u.rng.IntN(2) == 0
	return target{object{"TTL": (3 * targetCheckInterval).String()}, func(u *user, up bool) {
		if up {
			u.send("PUT", "agent/check/pass/service:"+targetService, nil)
		} else if !silent {
			u.send("PUT", "agent/check/fail/service:"+targetService, nil)
		}
	}}
}

// An observedTarget holds the records of one agent's target.
type observedTarget struct {
	phases   []phase
	hasTTL   bool
	statuses map[string][]statusSighting // by service ID
}

// observeTargets starts the targets of a datacenter's agents, and an observer of the catalog.
func (ob *observers) observeTargets(dc *datacenter) {
	byNode := map[string]*observedTarget{}
	for _, n := range dc.nodes {
		t := &observedTarget{statuses: map[string][]statusSighting{}}
		byNode[n.name], ob.targets[n] = t, t
		ob.start(func(u *user) { ob.toggleTarget(u.viaAgent(n), t) })
	}
	index := "0"
	ob.repeat(func(u *user) {
		r := u.inDC(dc).withLocalAgents().send("GET", "health/checks/"+targetService+"?wait=3s&index="+index, nil)
		var checks []struct{ Node, ServiceID, Status string }
		if r.status != http.StatusOK || json.Unmarshal([]byte(r.body), &checks) != nil {
			u.sleep(time.Second)
			return
		}
		index = fmt.Sprint(r.index())
		statuses := map[[2]string]string{}
		for _, c := range checks {
			statuses[[2]string{c.Node, c.ServiceID}] = c.Status
		}
		for name, t := range byNode {
			for _, id := range []string{targetService, aliasID} {
				t.statuses[id] = append(t.statuses[id], statusSighting{r.span(), statuses[[2]string{name, id}]})
			}
		}
	})
}

// toggleTarget takes a target up and down. It repeats the registration after every restart,
// which may have lost it, and at random, which must have no effect.
func (ob *observers) toggleTarget(u *user, record *observedTarget) {
	t := pick(u.rng, targets...)(u)
	record.hasTTL = t.check["TTL"] != nil
	services := []object{
		{"Name": targetService, "Check": t.check},
		{"Name": targetService, "ID": aliasID, "Check": object{"AliasService": targetService}},
	}
	var registered *process
	for up := true; !ob.stopped(); up = !up {
		start, length := u.now(), randomDuration(u.rng, statusLimit+targetCheckInterval, 4*statusLimit)
		for u.now() < start+length && !ob.stopped() {
			t.set(u, up)
			if p := u.via.process.Load(); p != registered || u.rng.IntN(10) == 0 {
				registered = p
				for _, service := range services {
					if u.send("PUT", "agent/service/register", service).status != http.StatusOK {
						registered = nil
					}
				}
			}
			u.sleep(targetCheckInterval)
		}
		record.phases = append(record.phases, phase{span{start, u.now()}, up})
	}
	t.set(u, false)
	for _, id := range []string{aliasID, targetService} {
		u.send("PUT", "agent/service/deregister/"+id, nil)
	}
}

// judgeTargets checks the catalog's statuses against the targets.
func (ob *observers) judgeTargets() {
	const syncBackoff = 15 * time.Second // the longest that an agent waits after a failed sync
	cs := ob.conditions
	for _, n := range ob.nodes {
		t, owner := ob.targets[n], checkOwner{unreliable: cs.delayed[n.dc], rewinds: ob.rewinds}
		for _, s := range mergeSpans(cs.troubled[n], ob.opaque) {
			owner.troubled = owner.troubled.with(span{s.from, s.to + syncBackoff})
		}
		if t.hasTTL { // a crash loses the latest reports
			owner.unreliable = mergeSpans(owner.unreliable, cs.restarted[n])
		}
		for id, statuses := range t.statuses {
			if id == aliasID && ob.failsNodeChecks() { // an alias mirrors those too
				continue
			}
			for _, p := range t.phases {
				if problem := judgeStatuses(statuses, p, owner); problem != "" {
					ob.asserting(truthfulHealth).failf("the check of %s on %s %s\nthe agent was affected by faults from %v",
						id, n, problem, owner.troubled)
				}
			}
		}
	}
}
