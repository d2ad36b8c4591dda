package faulttest

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
)

const (
	siteTopics   = 40                    // each is a key and a service that watchers wait on
	loadInterval = 50 * time.Millisecond // average time between a site's reads, DNS queries and writes
	queryAge     = 8 * time.Second       // more than rpc_hold_timeout
	moveTimeout  = 3 * time.Second       // the documented time until a blocking query leaves a silent server
	wakeTimeout  = time.Second
	burstSize    = 40
)

// A site is a cluster whose client agents hold many blocking queries and serve a light,
// steady load. Its users never retry. They record what goes wrong, and each trial judges it.
type site struct {
	*incident
	targets  []*datacenter // those that users use
	clients  []*node
	watchers []*watcher
	baseline baseline
	version  int // the value of every topic that changes

	recordMu sync.Mutex
	symptoms // since the last trial
}

// symptoms are what a site's users have noticed.
type symptoms struct {
	badQueries      []string    // blocking queries that failed, ended at the wrong time or went back
	failedReads     []*response // including DNS queries
	failedWrites    []*response
	slowestRead     time.Duration
	slowestResponse *response
}

// A watcher repeats one blocking query.
type watcher struct {
	*user
	path  string
	wait  time.Duration
	quiet bool // its topic never changes, so each query lasts until its wait ends

	last atomic.Pointer[response] // the latest successful response
}

// newSite starts the load, and the given number of watchers at each client agent.
func newSite(in *incident, watchers int) *site {
	s := &site{incident: in, targets: in.dcs}
	if s.DownPolicy == "deny" {
		// tokenTTL is so short that a failover in the primary datacenter can outlast it.
		// The secondary then rejects every token, as this policy demands.
		s.targets = s.dcs[:1]
	}
	for _, dc := range s.targets {
		s.clients = append(s.clients, without(dc.nodes, dc.servers...)...)
	}
	s.writeTopics(0, siteTopics+1)
	secrets := []string{""}
	if s.hasACLs() {
		secrets = nil
		for range 3 {
			secrets = append(secrets, s.createToken(dnsRules+`key_prefix "site/" { policy = "write" }`))
		}
	}
	s.sleep(2 * time.Second) // the other datacenter replicates the tokens
	s.concurrently(len(s.clients), func(u *user, i int) {
		for j := range watchers {
			w := newWatcher(s.userAt(u, s.clients[i]).withToken(pick(u.rng, secrets...)), j)
			w.last.Store(w.send("GET", w.path, nil).requireDefinite().wantOK())
			s.locked(func() { s.watchers = append(s.watchers, w) })
			s.operator.activeUsers.Go(func() { w.runWorkload(func(*user) { s.watch(w) }) })
		}
	})
	u := s.fork()
	s.operator.activeUsers.Go(func() {
		u.runWorkload(func(u *user) {
			for {
				s.launchRequest(u, 0)
				u.sleep(randomDuration(u.rng, 0, 2*loadInterval))
			}
		})
	})
	s.measureBaseline()
	return s
}

// userAt returns a new user of the agent on n, whose work ends if that agent stops. One in
// five uses the other datacenter.
func (s *site) userAt(parent *user, n *node) *user {
	u := parent.fork().viaAgent(n)
	u.workloadState = &workloadState{id: u.rng.IntN(2)}
	u.abandonOnRestart(n)
	if len(s.targets) > 1 && u.rng.IntN(5) == 0 {
		u.dc = u.otherDC()
	}
	return u
}

// newWatcher returns the i-th watcher of u's agent.
func newWatcher(u *user, i int) *watcher {
	w := &watcher{user: u, wait: 5 * time.Minute}
	topic := i % siteTopics
	if i%8 == 7 {
		topic, w.quiet, w.wait = siteTopics, true, randomDuration(u.rng, 15*time.Second, 30*time.Second).Round(time.Second)
	}
	w.path = fmt.Sprintf(pick(u.rng,
		"kv/site/%d/value?raw", "kv/site/%d/value?stale", "kv/site/%d/?recurse", "kv/site/%d/value?consistent",
		"health/service/site-%d?passing", "health/service/site-%d?stale", "health/service/site-%d?cached",
		"catalog/service/site-%d", "catalog/service/site-%d?cached"), topic)
	u.timeout = 2 * w.wait
	return w
}

// watch runs w until its agent or the run stops.
func (s *site) watch(w *watcher) {
	for {
		index := w.last.Load().index()
		r := w.send("GET", withQuery(w.path, fmt.Sprint("index=", index, "&wait=", w.wait)), nil)
		w.sleep(0)
		problem, took := "", r.received.Sub(r.sent)
		switch {
		case r.status != 200:
			problem = "it failed"
		case r.index() < index:
			problem = fmt.Sprint("the index went back to ", r.index())
		case r.index() > index && w.quiet:
			problem = fmt.Sprint("nothing changed, but the index rose to ", r.index())
		case r.index() == index && took < w.wait:
			problem = "it ended early"
		case took > w.wait+w.wait/16+moveTimeout+wakeTimeout:
			problem = "it ended late"
		default:
			w.last.Store(r)
			continue
		}
		s.recordBadQuery("%s: %v", problem, r)
		w.sleep(time.Second)
	}
}

func (s *site) record(f func()) {
	s.recordMu.Lock()
	defer s.recordMu.Unlock()
	f()
}

func (s *site) recordBadQuery(format string, args ...any) {
	s.record(func() { s.badQueries = append(s.badQueries, fmt.Sprintf(format, args...)) })
}

// writeTopics sets the first n topics of every datacenter to version.
func (s *site) writeTopics(version, n int) {
	ops := []object{{"Node": object{"Verb": "set", "Node": object{"Node": "topics", "Address": "192.0.2.201"}}}}
	for i := range n {
		service := object{"Service": fmt.Sprint("site-", i), "Port": 1 + version}
		ops = append(ops, kvOp("set", fmt.Sprintf("site/%d/value", i), strconv.Itoa(version)),
			object{"Service": object{"Verb": "set", "Node": "topics", "Service": service}})
	}
	for _, dc := range s.targets {
		s.viaAgent(s.pickRunning(s.clients)).targeting(dc).asserting(available).send("PUT", "txn", ops).wantOK()
	}
}

// wakeWatchers changes the topics, and checks that their watchers notice promptly.
func (s *site) wakeWatchers() {
	start := time.Now()
	s.version++
	s.writeTopics(s.version, siteTopics)
	s.sleep(wakeTimeout)
	for _, w := range s.watchers {
		if !w.quiet && w.preconditionsHold() && w.last.Load().received.Before(start) {
			s.recordBadQuery("%s in %s at %s has not returned %v after a write", w.path, w.dc.name, w.via, wakeTimeout)
		}
	}
}

// launchRequest sends a read, a DNS query or a write to a random client agent after delay.
func (s *site) launchRequest(u *user, delay time.Duration) {
	u = s.userAt(u, u.pickRunning(s.clients))
	s.operator.activeUsers.Go(func() {
		u.runWorkload(func(u *user) {
			u.sleep(delay)
			var r *response
			kind := u.rng.IntN(4)
			switch kind {
			case 0:
				r = u.send("PUT", "kv/site/load", u.now().String())
			case 1:
				r = u.send("GET", pick(u.rng, "kv/"+baselineKey, "health/service/baseline"), nil)
			default:
				r = u.sendDNS("baseline.service", dns.TypeA)
			}
			u.sleep(0)
			s.record(func() {
				switch {
				case r.status != 200 && kind == 0:
					s.failedWrites = append(s.failedWrites, r)
				case r.status != 200:
					s.failedReads = append(s.failedReads, r)
				case kind != 0 && r.received.Sub(r.sent) > s.slowestRead:
					s.slowestRead, s.slowestResponse = r.received.Sub(r.sent), r
				}
			})
		})
	})
}

// burst makes sure that requests are in flight when it returns, and that more arrive in
// each phase of whatever the caller does next.
func (s *site) burst() {
	lead := 2*time.Millisecond + 4*s.LANDelay
	for i := range burstSize {
		s.launchRequest(s.user, randomDuration(s.rng, 0, lead<<(i%8)))
	}
	s.sleep(lead)
}
