package dns

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/lib/panics"
)

// A Server keeps a dead recursor or a dead domain from affecting other queries:
//
//   - Each recursor has its own limit on pending attempts. A query whose attempt is
//     evicted moves on to the next recursor.
//   - At the limit, the domain with the most pending attempts loses one.
//   - A query waits only briefly for a silent recursor, but still asks it, so the first
//     reply restores the configured order.
//   - A query that waits for recursors counts toward none of the server's other limits.
const (
	// silentWait is how long a query waits for a silent recursor before it also asks the
	// next one.
	silentWait = 50 * time.Millisecond
	// silentDomains is high enough that a dead domain does not make a recursor seem dead.
	silentDomains = 3
	// warningInterval is the minimum time between two warnings about one recursor.
	warningInterval = time.Minute
	// domainDepth is the number of labels, from the right, that distinguish domains.
	domainDepth = 12
)

var errEvicted = errors.New("too many queries are waiting for this recursor")

// A recursor is a Server's state for one upstream server.
type recursor struct {
	server  *Server
	address string

	mu        sync.Mutex
	pending   []*attempt         // oldest first; at most Limits.Recursions
	domains   map[string]*domain // of the pending attempts
	repliedAt time.Time          // of the last reply, with any response code
	// missed holds the second-level domains for which a later recursor has answered in this
	// one's place since its last reply. It is silent once there are silentDomains.
	missed []string

	failures     int // since warnedAt
	warnedAt     time.Time
	warnedSilent bool // whether to log the next reply
}

// A domain counts the pending attempts for a name and the names below it.
type domain struct {
	name    string
	pending int
}

// An attempt is one query to one recursor.
type attempt struct {
	recursor *recursor
	domains  []*domain // "com.", "example.com.", "www.example.com."
	started  time.Time
	cancel   context.CancelCauseFunc
	answer   *dns.Msg // nil if the attempt failed
}

// forward returns the first answer of any of the servers to q, or nil if all fail or
// giveUp is closed. It asks them in order, and keeps accepting the replies of earlier
// ones, so that each has its full timeout.
func (l *lookup) forward(giveUp <-chan struct{}, q *dns.Msg, transport Transport, servers []string) *dns.Msg {
	s, h := l.server, l.h
	// Nearly every waiting query has a pending attempt. Only TCP clients that do not read
	// their replies can reach this limit.
	defer s.waiting.Add(-1)
	if s.waiting.Add(1) > int64(2*s.limits.Recursions*len(servers)) {
		s.shed.Add(1)
		return nil
	}
	if l.turn != nil {
		s.waitingTCP.Add(1)
		defer s.waitingTCP.Add(-1)
		<-l.turn
		defer func() { l.turn <- struct{}{} }()
	}
	// Even if all the others are dead, the last server is asked within Limits.Time.
	interval := min(cmp.Or(h.cfg.Recursion.Timeout, s.limits.Time), s.limits.Time/time.Duration(len(servers)))
	finished := make(chan *attempt, len(servers))
	var asked []*attempt
	var next <-chan time.Time // when to ask the next server
	for askNext, failed := true, 0; failed < len(servers); {
		if askNext && len(asked) < len(servers) {
			r, _ := s.recursors.LoadOrStore(servers[len(asked)], &recursor{server: s, address: servers[len(asked)]})
			a, silent := r.(*recursor).start(h, q, transport, finished)
			asked, next = append(asked, a), time.After(interval)
			if silent {
				next = time.After(min(interval, silentWait))
			}
		}
		select {
		case a := <-finished:
			if a.answer != nil {
				for _, earlier := range asked[:slices.Index(asked, a)] {
					earlier.superseded()
				}
				return a.answer
			}
			askNext, failed = a == asked[len(asked)-1], failed+1
		case <-next:
			askNext = true
		case <-giveUp:
			return nil
		}
	}
	return nil
}

// start begins an attempt, which it sends to finished when it ends, and reports whether
// the recursor is silent. The attempt may outlive its query, because even a late reply
// shows that the recursor is back.
func (r *recursor) start(h *Handler, q *dns.Msg, transport Transport, finished chan<- *attempt) (*attempt, bool) {
	ctx, cancel := context.WithCancelCause(r.server.stopped)
	r.mu.Lock()
	defer r.mu.Unlock()
	a := &attempt{recursor: r, started: time.Now(), cancel: cancel}
	r.add(a, dns.CanonicalName(q.Question[0].Name))
	if len(r.pending) > r.server.limits.Recursions {
		victim := r.victim()
		r.remove(victim)
		victim.cancel(errEvicted)
		r.server.shed.Add(1)
	}
	go func() {
		defer cancel(nil)
		reply, err := r.query(ctx, h, q.Copy(), transport) // encoding modifies a message
		r.finish(a, q.Question[0].Name, reply != nil, cmp.Or(context.Cause(ctx), err))
		if err == nil {
			a.answer = reply
		}
		finished <- a
	}()
	return a, len(r.missed) == silentDomains
}

// query is like Handler.queryRecursor, but survives an Exchange that panics or has no
// timeout of its own.
func (r *recursor) query(ctx context.Context, h *Handler, q *dns.Msg, transport Transport) (_ *dns.Msg, err error) {
	defer panics.Recover(r.server.log, &err)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, max(h.cfg.Recursion.Timeout, r.server.limits.Time))
	defer cancel()
	return h.queryRecursor(ctx, q, transport, r.address)
}

// add makes an attempt for the canonical name pending. The caller must hold r.mu.
func (r *recursor) add(a *attempt, name string) {
	if r.domains == nil {
		r.domains = map[string]*domain{}
	}
	for depth := range min(dns.CountLabel(name), domainDepth) {
		i, _ := dns.PrevLabel(name, depth+1)
		d := cmp.Or(r.domains[name[i:]], &domain{name: name[i:]})
		d.pending++
		r.domains[d.name], a.domains = d, append(a.domains, d)
	}
	r.pending = append(r.pending, a)
}

// remove undoes add, unless the attempt was already removed. The caller must hold r.mu.
func (r *recursor) remove(a *attempt) {
	if i := slices.Index(r.pending, a); i >= 0 {
		r.pending = slices.Delete(r.pending, i, i+1)
		for _, d := range a.domains {
			if d.pending--; d.pending == 0 {
				delete(r.domains, d.name)
			}
		}
	}
}

// victim returns the attempt to evict: the oldest one in the busiest subdomain of the
// busiest top-level domain, and so on down. The older half of the attempts is exempt, or
// under overload every attempt might be evicted just before its reply.
func (r *recursor) victim() *attempt {
	// Domains with few attempts count as equal, so that age decides among them.
	load := func(a *attempt, depth int) int {
		if depth >= len(a.domains) || a.domains[depth].pending < len(r.pending)/16 {
			return 0
		}
		return a.domains[depth].pending
	}
	return slices.MaxFunc(r.pending[len(r.pending)/2:], func(a, b *attempt) int {
		for depth := 0; ; depth++ {
			if x, y := load(a, depth), load(b, depth); x != y || x == 0 {
				return x - y
			}
		}
	})
}

// superseded records that a later recursor has answered the attempt's query.
func (a *attempt) superseded() {
	r := a.recursor
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(a.domains) < 2 || r.repliedAt.After(a.started) || len(r.missed) == silentDomains {
		return
	}
	if name := a.domains[1].name; !slices.Contains(r.missed, name) {
		r.missed = append(r.missed, name)
	}
}

// finish records and logs the outcome of an attempt for name.
func (r *recursor) finish(a *attempt, name string, replied bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.remove(a)
	if replied {
		if r.warnedSilent {
			r.server.log.Info("dns: recursor responds again", "recursor", r.address)
		}
		r.repliedAt, r.missed, r.warnedSilent = time.Now(), nil, false
	}
	if err == nil || r.server.stopped.Err() != nil {
		return
	}
	if r.failures++; time.Since(r.warnedAt) >= warningInterval {
		r.warnedSilent = time.Since(r.repliedAt) > time.Second
		r.server.log.Warn("dns: recursor failed to answer", "recursor", r.address, "name", name, "error", err,
			"failures", r.failures, "replied_in_last_second", !r.warnedSilent)
		r.failures, r.warnedAt = 0, time.Now()
	}
}
