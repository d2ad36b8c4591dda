package forward

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

func addr(n int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}), 8300)
}

func serverNumber(a netip.AddrPort) int { return int(a.Addr().As4()[3]) }

func poolOrder(p *Pool) (s string) {
	for _, a := range p.Addrs() {
		s += fmt.Sprint(serverNumber(a))
	}
	return s
}

// fakeServer describes the behavior of a simulated server.
type fakeServer struct {
	outcome   Event         // result of an attempt; Tick means that the attempt never ends
	after     time.Duration // delay before the outcome
	silent    bool          // probes get no response
	rtt       time.Duration // round-trip time of a probe
	leader    int           // the leader's server number; 0 means none
	leaderAge time.Duration // the leader's age at time 0; negative if it is elected later
}

var (
	healthy      = fakeServer{outcome: Responded, leader: 3, leaderAge: time.Hour}
	newlyElected = fakeServer{outcome: Responded, leader: 3, leaderAge: -300 * ms}
	dead         = fakeServer{silent: true}
	unreachable  = fakeServer{outcome: NotSent, silent: true}
	leaderless   = fakeServer{outcome: Rejected}
)

// simulateRequest drives one request for up to 20 s. It returns a trace of the attempts
// and the outcome, the pool, and the number of probes sent.
func simulateRequest(o Options, servers []fakeServer) (trace string, pool *Pool, probes int) {
	pool = new(Pool)
	var all []Server
	for i := range servers {
		all = append(all, Server{Addr: addr(i + 1)})
	}
	pool.Update(all)
	r := pool.NewRequest(0, o)
	var steps []string
	var wake, attemptEnd time.Duration
	var outcome Event
	probeRepliesAt := map[time.Duration][]int{}
	for now := time.Duration(0); now < 20*time.Second; now += ms {
		for _, n := range probeRepliesAt[now] {
			s, result := servers[n-1], ProbeResult{OK: true}
			if result.LeaderAge = now + s.leaderAge; s.leader != 0 && result.LeaderAge >= 0 {
				result.Leader = addr(s.leader)
			}
			pool.RecordProbe(now, addr(n), result)
		}
		event := Tick
		if outcome != Tick && now >= attemptEnd {
			event, outcome = outcome, Tick
		} else if now != wake {
			continue
		}
		e := r.Step(now, event)
		wake, probes = e.Wake, probes+len(e.Probe)
		for _, a := range e.Probe {
			if s := servers[serverNumber(a)-1]; !s.silent {
				probeRepliesAt[now+ms+s.rtt] = append(probeRepliesAt[now+ms+s.rtt], serverNumber(a))
			}
		}
		end := []string{"", "unreachable", "no leader", "unknown", "overloaded"}[e.Fail]
		switch {
		case e.Send.IsValid():
			s := servers[serverNumber(e.Send)-1]
			steps, outcome, attemptEnd = append(steps, fmt.Sprint(serverNumber(e.Send))), s.outcome, now+s.after
		case e.Abandon:
			outcome, attemptEnd = Lost, now
		case event == Responded || event == RespondedLeaderless:
			end = "ok"
		case event == Canceled:
			end = "canceled"
		}
		if end != "" {
			return fmt.Sprintf("%s: %s at %v", strings.Join(steps, " "), end, now.Round(100*ms)), pool, probes
		}
	}
	return strings.Join(steps, " ") + ": waits", pool, probes
}

func TestRetryAndFailoverPolicy(t *testing.T) {
	write, read := Options{LeaderWait: 7 * time.Second}, Options{Read: true, LeaderWait: 7 * time.Second}
	query := Options{Read: true, LeaderWait: 7 * time.Second, Wait: time.Minute}
	lostSoon, lostLate := fakeServer{outcome: Lost, after: time.Second, leader: 1}, fakeServer{
		outcome: Lost, after: 9 * time.Second, leader: 1,
	}
	slow, distant := healthy, newlyElected
	slow.after, distant.rtt = 15*time.Second, 300*ms
	for _, c := range []struct {
		name         string
		options      Options
		servers      []fakeServer
		trace, order string
	}{
		{"unsent write is retried", write, []fakeServer{unreachable, healthy}, "1 2: ok at 0s", "21"},
		{"lost write is not resent", write, []fakeServer{{outcome: Lost}, healthy}, "1: unknown at 0s", "21"},
		{"lost read is retried", read, []fakeServer{{outcome: Lost}, healthy}, "1 2: ok at 0s", "21"},
		{"lost stream is not resent", Options{Read: true, Stream: true}, []fakeServer{{outcome: Lost}, healthy}, "1: unknown at 0s", "21"},
		{"rejected write skips a dead server", write, []fakeServer{leaderless, dead, healthy}, "1 3: ok at 100ms", "312"},
		{"write waits for a leader, then fails", write, []fakeServer{leaderless, leaderless, dead}, "1: no leader at 7s", "123"},
		{"no server reachable", write, []fakeServer{unreachable, unreachable}, "1 2: unreachable at 0s", "12"},
		{"unreachable server is only probed",
			Options{Redial: true, LeaderWait: 300 * ms}, []fakeServer{unreachable}, "1: unreachable at 300ms", "1"},
		{"each redial needs a new probe", Options{Redial: true, LeaderWait: 500 * ms}, []fakeServer{{outcome: NotSent}},
			"1 1 1 1: unreachable at 500ms", "1"},
		{"old query waits for a leader", query, []fakeServer{lostLate, leaderless}, "1 2 1 2 1: waits", "12"},
		{"old query returns to its first server", query, []fakeServer{lostLate, lostLate}, "1 2 1: waits", "12"},
		{"old query waits for its only server", query, []fakeServer{lostLate}, "1 1 1: waits", "1"},
		{"expired query gives up", Options{Read: true, Wait: time.Second}, []fakeServer{lostSoon, lostSoon},
			"1 2 1 2 1: unknown at 5s", "21"},
		{"read that breaks every attempt", query, []fakeServer{{outcome: Lost}}, "1 1 1 1 1 1: unknown at 1s", "1"},
		{"shed write goes elsewhere", write, []fakeServer{{outcome: Shed}, healthy}, "1 2: ok at 100ms", "21"},
		{"shed query ends soon after its wait", Options{Read: true, Wait: time.Second, LeaderWait: 2 * time.Second},
			[]fakeServer{{outcome: Shed, after: 3 * time.Second}}, "1: overloaded at 3s", "1"},
		{"shed write backs off", Options{LeaderWait: 2 * time.Second}, []fakeServer{{outcome: Shed}},
			"1 1 1 1 1 1 1 1: overloaded at 2.7s", "1"},
		{"read abandons a dead server", read, []fakeServer{dead, dead, healthy}, "1 3: ok at 600ms", "321"},
		{"stale read needs no leader", read, []fakeServer{dead, {outcome: RespondedLeaderless}}, "1 2: ok at 600ms", "21"},
		{"blocking query abandons a dead server",
			Options{Read: true, Wait: time.Minute}, []fakeServer{dead, healthy}, "1 2: ok at 3s", "21"},
		{"write to a dead leader", write, []fakeServer{dead, newlyElected}, "1: unknown at 900ms", "21"},
		{"write to a deposed leader", write, []fakeServer{{}, newlyElected}, "1: unknown at 1.1s", "21"},
		{"round trips extend the grace period", write, []fakeServer{dead, distant}, "1: unknown at 1.5s", "21"},
		{"write to a silent follower", write, []fakeServer{dead, healthy}, "1: unknown at 4.3s", "21"},
		{"upload to a silent follower", Options{Stream: true}, []fakeServer{dead, healthy}, "1: waits", "21"},
		{"slow request is not abandoned", write, []fakeServer{slow, newlyElected}, "1: ok at 15s", "12"},
		{"sole server is not abandoned", read, []fakeServer{dead}, "1: waits", "1"},
		{"all servers silent", read, []fakeServer{dead, dead}, "1: waits", "12"},
		{"timeout adds to the blocking wait",
			Options{Read: true, Timeout: time.Second, Wait: time.Second}, []fakeServer{dead, dead}, "1: unknown at 2s", "21"},
		{"caller gives up on a dead server",
			read, []fakeServer{{outcome: Canceled, after: 500 * ms, silent: true}, dead}, "1: canceled at 500ms", "21"},
		{"caller gives up on a healthy server",
			read, []fakeServer{{outcome: Canceled, after: 500 * ms, leader: 1}, healthy}, "1: canceled at 500ms", "12"},
	} {
		if trace, pool, _ := simulateRequest(c.options, c.servers); trace != c.trace || poolOrder(pool) != c.order {
			t.Errorf("%s: got trace %q, order %s; want %q, %s", c.name, trace, poolOrder(pool), c.trace, c.order)
		}
	}
}

func TestProbesAreRare(t *testing.T) {
	if _, _, n := simulateRequest(Options{}, []fakeServer{healthy, healthy}); n != 0 {
		t.Errorf("a fast request sent %d probes", n)
	}
	if _, _, n := simulateRequest(Options{Read: true, Wait: time.Minute}, []fakeServer{{leader: 1}, healthy}); n != 9 {
		t.Errorf("a blocking query sent %d probes in 20 s, want one every 2 s", n)
	}
}

func TestUpdateKeepsOrderAndAvoidsFailedServers(t *testing.T) {
	var p Pool
	p.Update([]Server{{Addr: addr(1)}, {Addr: addr(2)}, {Addr: addr(3)}})
	servers := []Server{{Addr: addr(4)}, {Addr: addr(3)}, {Addr: addr(1), Avoid: true}}
	if p.Update(servers); poolOrder(&p) != "341" {
		t.Errorf("order %s, want 341", poolOrder(&p))
	}
	r := p.NewRequest(0, Options{})
	for _, event := range []Event{Tick, NotSent, NotSent, Responded} {
		r.Step(0, event)
	}
	if p.Update(servers); poolOrder(&p) != "134" {
		t.Errorf("order %s after only the failed server responded, want 134", poolOrder(&p))
	}
}

// A response that was sent just before a server fell silent can arrive after a probe has left.
// It must not hide the silence for as long as that probe stays unanswered.
func TestLateResponseDoesNotHideSilence(t *testing.T) {
	pool := new(Pool)
	pool.Update([]Server{{Addr: addr(1)}, {Addr: addr(2)}})
	early, stuck := pool.NewRequest(0, Options{Read: true}), pool.NewRequest(0, Options{Read: true})
	early.Step(0, Tick)
	now := stuck.Step(0, Tick).Wake
	e := stuck.Step(now, Tick)
	if len(e.Probe) != 1 {
		t.Fatalf("after %v, the request probes %v; want its own server", now, e.Probe)
	}
	early.Step(now+ms, Responded)
	for !e.Abandon {
		if now = e.Wake; now > time.Second {
			t.Fatalf("the request still waits for the silent server after %v", now)
		}
		if e = stuck.Step(now, Tick); len(e.Probe) > 0 {
			pool.RecordProbe(now, addr(2), ProbeResult{OK: true, Leader: addr(2), LeaderAge: time.Hour})
		}
	}
}
