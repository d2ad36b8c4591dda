package gossip

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/iopolicy/join"
	"praetor/internal/lib/slowlock"
	"praetor/swim"
)

// knownMembers is the pool membership that the agent persists across restarts.
type knownMembers struct {
	Left  bool // the agent left gracefully, so it does not rejoin automatically
	Addrs []netip.AddrPort
	// NoServers means that no other server was a member, not even a failed one. Older
	// releases omit it.
	NoServers bool `json:",omitempty"`
}

// knownMembers returns what the agent should remember about the current members.
func (p *Pool) knownMembers() knownMembers {
	members := p.Members()
	isOtherServer := func(m swim.Member) bool {
		return m.Name != p.self.Name && !m.State.Gone() && agenttags.ParseAgent(m).Server
	}
	return knownMembers{
		Addrs: join.AddrsToPersist(members, p.self.Name), NoServers: !slices.ContainsFunc(members, isOtherServer),
	}
}

// readKnownMembers returns the stored members, or none.
func readKnownMembers(d *datadir.Dir, f datadir.File) (k knownMembers) {
	if loaded, _ := d.Load(f, func(b []byte) error { return json.Unmarshal(b, &k) }); !loaded {
		return knownMembers{}
	}
	return k
}

// persistMembers keeps the known-members file up to date until ctx is done.
func (p *Pool) persistMembers(ctx context.Context) {
	var last knownMembers
	if p.join.Dir == nil {
		return
	}
	for {
		select {
		case <-p.changed:
		case <-ctx.Done():
			return
		}
		k := p.knownMembers()
		if len(k.Addrs) == 0 || slices.Equal(k.Addrs, last.Addrs) && k.NoServers == last.NoServers {
			continue // without other members, the old file is more useful than an empty one
		}
		if err := p.saveMembers(k); err != nil {
			p.log.Warn("agent: failed to save the member list for the next start", "error", err)
		}
		last = k
	}
}

// saveMembers writes the known-members file. Once the agent has left, it writes nothing
// more, because membership can still change while the leave propagates.
func (p *Pool) saveMembers(k knownMembers) error {
	p.fileMu.Lock()
	defer p.fileMu.Unlock()
	if p.left {
		return nil
	}
	p.left = k.Left
	b, err := json.Marshal(k)
	if err != nil {
		return err
	}
	return p.join.Dir.Write(p.join.File, b)
}

const lookupTimeout = 10 * time.Second // for one DNS lookup

// jitter returns a random duration in [d/2, 3d/2), so that agents that started together
// do not keep retrying at the same moment.
func (p *Pool) jitter(d time.Duration) time.Duration { return d/2 + p.join.Rand.Duration(d) }

// targets returns the addresses to join: the configured ones first, then those of the
// members known before the restart. An agent that left gracefully uses the latter only
// if Join.Rejoin is set.
func (p *Pool) targets() []string {
	list := slices.Clone(p.join.Targets)
	p.join.Rand.NewRand().Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	saved := readKnownMembers(p.join.Dir, p.join.File)
	if saved.Left && !p.join.Rejoin {
		return list
	}
	for _, addr := range saved.Addrs {
		list = append(list, addr.String())
	}
	return list
}

// JoinCluster joins the pool through some of the targets, retrying until one responds.
// It then keeps looking for members that have formed a separate pool. It calls
// onContacted, possibly more than once, when every contacted target that may be a server
// has responded, or if there are no targets. It returns an error if it gives up.
func (p *Pool) JoinCluster(ctx context.Context, onContacted func()) error {
	targets := p.targets()
	noServers := readKnownMembers(p.join.Dir, p.join.File).NoServers
	mayBeServer := func(target string) bool { return !noServers || slices.Contains(p.join.Targets, target) }
	var wait time.Duration
	for attempt := 1; len(targets) > 0; attempt++ {
		n, failed, err := p.joinAny(ctx, targets)
		conflict, rejected := errors.AsType[*swim.ConflictError](err)
		if !rejected && !slices.ContainsFunc(failed, mayBeServer) {
			onContacted()
		}
		if n > 0 || err == nil { // n == 0 without an error means that this agent is the only target
			p.log.Info("agent: joined the gossip pool", "peers", n)
			p.mergeSplitPools(ctx, targets)
			return nil
		}
		msg := "agent: no join target responded; retrying"
		if rejected {
			msg = "agent: join was rejected; retrying"
			err = fmt.Errorf("%w; %s", err, conflictAdvice(conflict))
			if conflict.ID == p.self.ID { // another agent runs on a copy of this data directory
				return err
			}
		}
		if p.join.MaxAttempts > 0 && attempt >= p.join.MaxAttempts {
			return fmt.Errorf("join: gave up after %d attempts: %w", attempt, err)
		}
		wait = join.Backoff(wait, p.join.MaxInterval)
		pause := p.jitter(wait)
		p.log.Warn(msg, "retry_in", pause.Round(time.Millisecond), "error", err)
		if !slowlock.Sleep(ctx, pause) {
			return nil
		}
	}
	onContacted()
	return nil
}

// conflictAdvice returns advice for the operator on resolving a name conflict.
func conflictAdvice(e *swim.ConflictError) string {
	if !strings.EqualFold(e.Holder, e.Name) {
		return "two agents must not run on copies of the same data directory: start this agent with an empty data directory"
	}
	return "if that node is gone, the name becomes available soon after it is marked failed; otherwise, choose a different name with -node"
}

// mergeSplitPools merges pools that are unaware of each other. Separate pools can form
// if agents start simultaneously or during a network partition. A server that left and
// came back may also know no members. For as long as the agent runs, mergeSplitPools
// joins each configured address at which it knows no member. If no addresses are
// configured, it uses initial, the members known at startup.
func (p *Pool) mergeSplitPools(ctx context.Context, initial []string) {
	targets := p.join.Targets
	if len(targets) == 0 {
		targets = initial
	}
	aliases := map[netip.AddrPort]bool{} // addresses of members that are known under a different address
	for slowlock.Sleep(ctx, p.jitter(p.join.MaxInterval)) {
		for _, addr := range p.missingAddrs(ctx, targets, aliases) {
			if err := p.requestJoin(ctx, addr); err == nil {
				aliases[addr] = true
				p.log.Info("agent: merged with a separate part of the gossip pool", "peer", addr)
				break // the other addresses may belong to the same part
			}
		}
	}
}

// missingAddrs resolves targets and returns a random sample of the addresses at which
// no live or failed member is known. See [join.UnjoinedAddrs].
func (p *Pool) missingAddrs(
	ctx context.Context, targets []string, aliases map[netip.AddrPort]bool,
) (list []netip.AddrPort) {
	for _, t := range targets {
		addrs, _ := p.resolve(ctx, t)
		list = append(list, addrs...)
	}
	list = join.UnjoinedAddrs(p.Members(), list, aliases)
	p.join.Rand.NewRand().Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list[:min(len(list), join.MaxConcurrent)]
}

// joinAny contacts the targets in turn until enough of them have accepted this agent.
// It returns the number that did, and the others with their errors.
func (p *Pool) joinAny(ctx context.Context, targets []string) (n int, failed []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		target string
		err    error
	}
	results := make(chan result, len(targets))
	var errs []error
	round := join.Round{Targets: len(targets), Required: p.join.RequiredPeers}
	for !round.Done() {
		var stagger <-chan time.Time
		if i, ok := round.Next(); ok {
			go func() { results <- result{targets[i], p.joinOne(ctx, targets[i])} }()
			stagger = time.After(join.StaggerDelay)
		}
		select {
		case r := <-results:
			round.RecordResult(r.err == nil)
			if r.err != nil && !errors.Is(r.err, errSelf) {
				failed, errs = append(failed, r.target), append(errs, r.err)
			}
		case <-stagger:
		}
	}
	return round.Joined, failed, errors.Join(errs...)
}

// errSelf means that a join target is this agent. This is common, because the servers
// of a cluster are often started with the same list of all servers.
var errSelf = errors.New("join target is this agent")

// joinOne joins through one target, "host" or "host:port". It tries the host's
// addresses until an agent responds.
func (p *Pool) joinOne(ctx context.Context, target string) error {
	addrs, err := p.resolve(ctx, target)
	if err != nil {
		return fmt.Errorf("join %s: %w", target, err)
	}
	addrs = slices.DeleteFunc(addrs, p.isOwnAddr)
	if len(addrs) == 0 {
		return errSelf
	}
	var errs []error
	for _, addr := range addrs {
		err := p.requestJoin(ctx, addr)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (p *Pool) isOwnAddr(addr netip.AddrPort) bool {
	return slices.ContainsFunc(p.Members(), func(m swim.Member) bool { return m.Name == p.self.Name && m.Addr == addr })
}

// resolve returns the addresses of a target: "host", "host:port" or an IP address. On
// success, it returns at least one address.
func (p *Pool) resolve(ctx context.Context, target string) ([]netip.AddrPort, error) {
	if addr, err := netip.ParseAddrPort(target); err == nil {
		return []netip.AddrPort{addr}, nil
	}
	host, port := target, uint16(p.join.Port)
	if h, portText, err := net.SplitHostPort(target); err == nil {
		n, err := strconv.ParseUint(portText, 10, 16)
		if err != nil {
			return nil, fmt.Errorf("port %q is not a number from 0 to 65535", portText)
		}
		host, port = h, uint16(n)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), port)}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := p.lookup(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), port)
	}
	return addrs, nil
}

// requestJoin starts a join with the agent at addr and waits for the result.
func (p *Pool) requestJoin(ctx context.Context, addr netip.AddrPort) error {
	return p.await(ctx, "join "+addr.String(), func(now time.Duration, result chan error) {
		p.joins[addr] = append(p.joins[addr], result)
		p.core.Join(now, addr)
	})
}

// JoinOne joins through one additional target, "host" or "host:port". It does nothing
// if the target is this agent.
func (p *Pool) JoinOne(ctx context.Context, target string) error {
	if err := p.joinOne(ctx, target); !errors.Is(err, errSelf) {
		return err
	}
	return nil
}

// HasKnownMembers reports whether a pool's file lists any members.
func HasKnownMembers(d *datadir.Dir, f datadir.File) bool {
	return len(readKnownMembers(d, f).Addrs) > 0
}
