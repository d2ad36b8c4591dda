package gossip

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/agent/durable"
	"praetor/internal/agent/loop"
	"praetor/internal/driver/join"
	"praetor/swim"
)

// knownMembers is what the agent remembers of its group over a restart.
type knownMembers struct {
	Left  bool // the agent left in good order, so it does not rejoin by itself
	Addrs []netip.AddrPort
}

func readKnownMembers(path string) (k knownMembers, err error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return knownMembers{}, err
	}
	return k, json.Unmarshal(b, &k)
}

func (k knownMembers) write(path string) error {
	b, err := json.Marshal(k)
	if err != nil {
		return err
	}
	return durable.Replace(path, b)
}

// persistMembers keeps the file of known members up to date until ctx ends.
func (p *Pool) persistMembers(ctx context.Context) {
	var last knownMembers
	if p.join.File == "" {
		return
	}
	for {
		select {
		case <-p.changed:
		case <-ctx.Done():
			return
		}
		k := knownMembers{Addrs: join.Known(p.Members(), p.self.Name)}
		if len(k.Addrs) == 0 || slices.Equal(k.Addrs, last.Addrs) {
			continue // without other members, the old file is more useful than an empty one
		}
		if err := p.saveMembers(k); err != nil {
			p.log.Warn("agent: cannot remember the members for the next start", "error", err)
		}
		last = k
	}
}

// saveMembers writes the file for the next start. After the agent has left, it
// writes nothing more. Members still come and go while the news of the leave
// spreads.
func (p *Pool) saveMembers(k knownMembers) error {
	p.fileMu.Lock()
	defer p.fileMu.Unlock()
	if p.left {
		return nil
	}
	p.left = k.Left
	return k.write(p.join.File)
}

const joinTimeout = 10 * time.Second // for one member, or for one DNS lookup

// jitter returns a random time near d. Without it, agents that were started
// together would ask at the same moment again and again.
func (p *Pool) jitter(d time.Duration) time.Duration { return d/2 + p.join.Rand.Duration(d) }

// targets returns the addresses to join through: first the configured ones,
// then those of the members known before the restart. An agent that left in
// good order uses the latter only with Join.Rejoin.
func (p *Pool) targets() []string {
	list := slices.Clone(p.join.Targets)
	p.join.Rand.NewRand().Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	saved, _ := readKnownMembers(p.join.File)
	if saved.Left && !p.join.Rejoin {
		return list
	}
	for _, addr := range saved.Addrs {
		list = append(list, addr.String())
	}
	return list
}

// JoinCluster joins through some of the targets. It tries again until one
// answers. Then it keeps looking for parts of the group that do not know this
// one. It calls asked once all targets that it asked have answered, or if there
// are none. The error says why it gave up.
func (p *Pool) JoinCluster(ctx context.Context, onContacted func()) error {
	targets := p.targets()
	var wait time.Duration
	for attempt := 1; len(targets) > 0; attempt++ {
		n, err := p.joinAny(ctx, targets)
		if err == nil {
			onContacted()
		}
		if n > 0 || err == nil { // without an error, this agent is the only target
			p.log.Info("agent: joined the group", "through", n)
			p.mergeSplitPools(ctx, targets)
			return nil
		}
		msg := "agent: nobody to join answers, trying again"
		var conflict *swim.ConflictError
		if errors.As(err, &conflict) {
			msg = "agent: is not let in, trying again"
			err = fmt.Errorf("%w; %s", err, remedy(conflict))
			if conflict.ID == p.self.ID { // another agent runs on a copy of this data directory
				return err
			}
		}
		if p.join.Attempts > 0 && attempt >= p.join.Attempts {
			return fmt.Errorf("join: gave up after %d attempts: %w", attempt, err)
		}
		wait = join.Backoff(wait, p.join.Every)
		pause := p.jitter(wait)
		p.log.Warn(msg, "in", pause.Round(time.Millisecond), "error", err)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil
		}
	}
	onContacted()
	return nil
}

// remedy says what a person can do about a conflict of names.
func remedy(e *swim.ConflictError) string {
	if !strings.EqualFold(e.Holder, e.Name) {
		return "two agents must not run on copies of one data directory: give this one an empty one"
	}
	return "if that node is gone, the name is free soon after it counts as failed; if not, give this agent another one with -node"
}

// mergeSplitPools unites groups that do not know each other. Two groups can
// form if agents are started all at once, or while the network is cut. A server
// that left and came back may not know any member either. As long as the agent
// runs, mergeSplitPools joins through each configured address at which it
// knows no member. If no address is configured, it uses those of the members
// known at the start.
func (p *Pool) mergeSplitPools(ctx context.Context, initial []string) {
	targets := p.join.Targets
	if len(targets) == 0 {
		targets = initial
	}
	aliases := map[netip.AddrPort]bool{} // addresses at which a member answered that is known under another one
	for {
		select {
		case <-time.After(p.jitter(p.join.Every)):
		case <-ctx.Done():
			return
		}
		for _, addr := range p.missingAddrs(ctx, targets, aliases) {
			if err := p.joinAddr(ctx, addr); err == nil {
				aliases[addr] = true
				p.log.Info("agent: joined another part of the group", "through", addr)
				break // the other addresses may belong to the same part
			}
		}
	}
}

// missingAddrs returns some of the targets' addresses that join.Missing selects.
func (p *Pool) missingAddrs(ctx context.Context, targets []string, aliases map[netip.AddrPort]bool) (list []netip.AddrPort) {
	for _, t := range targets {
		addrs, _ := p.resolve(ctx, t)
		list = append(list, addrs...)
	}
	list = join.Missing(p.Members(), list, aliases)
	p.join.Rand.NewRand().Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list[:min(len(list), join.MaxConcurrent)]
}

// joinAny asks one target after the other, until enough have let this agent in.
// It returns how many did, and the errors of the others.
func (p *Pool) joinAny(ctx context.Context, targets []string) (n int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(targets))
	var errs []error
	round := join.Round{Targets: len(targets), Required: p.join.Enough}
	for !round.Done() {
		var stagger <-chan time.Time
		if i, ok := round.Next(); ok {
			go func() { results <- p.joinOne(ctx, targets[i]) }()
			stagger = time.After(join.Stagger)
		}
		select {
		case err := <-results:
			round.RecordResult(err == nil)
			if !errors.Is(err, errSelf) {
				errs = append(errs, err)
			}
		case <-stagger:
		}
	}
	return round.Joined, errors.Join(errs...)
}

// errSelf says that a target is this agent itself. That is common: the
// servers of a cluster are often started with the same list of all servers.
var errSelf = errors.New("it is this agent")

// joinOne joins through one target, "host" or "host:port". It tries the host's
// addresses until an agent answers at one.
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
		err := p.joinAddr(ctx, addr)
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

func (p *Pool) joinAddr(ctx context.Context, addr netip.AddrPort) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	return p.requestJoin(ctx, addr)
}

// resolve returns the addresses of a target: "host", "host:port" or an IP
// address. Without an error, there is at least one.
func (p *Pool) resolve(ctx context.Context, target string) ([]netip.AddrPort, error) {
	if addr, err := netip.ParseAddrPort(target); err == nil {
		return []netip.AddrPort{addr}, nil
	}
	host, port := target, uint16(p.join.Port)
	if h, portText, err := net.SplitHostPort(target); err == nil {
		n, err := strconv.ParseUint(portText, 10, 16)
		if err != nil {
			return nil, fmt.Errorf("port %q is not a number up to 65535", portText)
		}
		host, port = h, uint16(n)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), port)}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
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

// requestJoin asks the agent at addr for its members and waits for the outcome.
func (p *Pool) requestJoin(ctx context.Context, addr netip.AddrPort) error {
	c := make(chan error, 1)
	err := p.Loop.Post(ctx, func(now time.Duration) {
		p.joins[addr] = append(p.joins[addr], c)
		p.core.Join(now, addr)
	})
	if err != nil {
		return err
	}
	select {
	case err := <-c:
		if err != nil {
			return fmt.Errorf("join %v: %w", addr, err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("join %v: %w", addr, context.Cause(ctx))
	case <-p.Loop.Done:
		return loop.ErrStopped
	}
}

// JoinOne joins through one more target, "host" or "host:port". If the target
// is this agent itself, it does nothing.
func (p *Pool) JoinOne(ctx context.Context, target string) error {
	if err := p.joinOne(ctx, target); !errors.Is(err, errSelf) {
		return err
	}
	return nil
}

// HasKnownMembers reports whether the file at path remembers any members.
func HasKnownMembers(path string) bool {
	k, _ := readKnownMembers(path)
	return len(k.Addrs) > 0
}
