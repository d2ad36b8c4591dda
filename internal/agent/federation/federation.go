package federation

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"

	"praetor/internal/agent/config"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/loop"
	"praetor/internal/agent/transport"
	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/lib/panics"
	"praetor/internal/lib/slowlock"
	"praetor/internal/server"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

// Options connect a Federation to the rest of its server.
type Options struct {
	Config *config.Config
	NodeID string
	Data   *datadir.Dir // nil if nothing is stored on disk
	Clock  loop.Clock
	Log    *slog.Logger

	Port   *gossip.Port // of the WAN pool; nil if it is disabled
	Join   gossip.Join
	Tags   func() map[string]string                   // this server's tags in the WAN pool
	Refuse func(joining, members []swim.Member) error // if not nil, can keep members out of it

	DialLAN, DialWAN transport.Dialer // for servers in this datacenter and in others

	LAN            *gossip.Pool
	Status         func() *server.Status
	Announce       func(ctx context.Context, generation uint64) // gossips generation in the LAN pool
	SetRemoteEpoch func(raft.Epoch)                             // reports a missed recovery; must not block
}

// Federation is a server's view of all datacenters. Its Do method sends a request to
// another one. Without a WAN pool, it knows only the local datacenter.
type Federation struct {
	*transport.Datacenters
	Pool *gossip.Pool // the WAN pool; nil if its port is disabled

	opts  Options
	tasks sync.WaitGroup // the goroutines that Run waits for

	changed    chan struct{}  // signals a membership change in either pool
	switchMu   slowlock.Mutex // held while this server leaves or rejoins
	generation uint64         // number of leaves and rejoins; gossiped as agenttags.TagWANToggles
	left       atomic.Bool    // this server has left the WAN pool

	roundRequested   chan struct{} // signals that a round is due
	targetsResponded atomic.Bool   // all WAN join targets have responded
	ready            atomic.Bool   // the bindings were loaded, or the first round has finished
	hadPeers         bool          // the server had WAN peers before it restarted

	storeMu  slowlock.Mutex // held while the directory is changed and stored
	stored   []wan.Binding  // the contents of datadir.Bindings
	hasFile  bool
	storeErr error           // result of the last attempt to write the file
	logged   map[string]bool // conflicts that were logged and are still unresolved
}

// errNoWAN must keep its prefix, which clients match on.
var errNoWAN = errors.New("WAN Federation is disabled: ports.serf_wan is -1 on this server")

// New returns the Federation of a server. Its connections last until ctx is canceled.
func New(ctx context.Context, opts Options) (*Federation, error) {
	cfg := opts.Config
	f := &Federation{
		Datacenters: transport.NewDatacenters(ctx, opts.DialWAN, cfg.Node.Datacenter,
			opts.NodeID, cfg.Raft.LeaderWait, opts.Log),
		opts: opts, changed: make(chan struct{}, 1), roundRequested: make(chan struct{}, 1),
	}
	f.Self = func() agenttags.Identity { return opts.Status().Identity }
	if opts.Port == nil {
		return f, nil
	}
	f.generation, f.hadPeers = StoredGeneration(opts.Data), gossip.HasKnownMembers(opts.Data, datadir.MembersWAN)
	f.left.Store(hasLeftWAN(f.generation))
	core, err := f.newCore(hasLeftWAN(f.generation))
	if err != nil {
		return nil, err
	}
	if f.left.Load() {
		opts.Log.Info("agent: this datacenter has left the WAN pool; run 'praetor join -wan ADDRESS' to rejoin", "pool", "wan")
	}
	if err := f.loadBindings(); err != nil {
		return nil, err
	}
	opts.Join.MaxInterval = cfg.Join.IntervalWAN
	opts.Join.MaxAttempts = 0 // a datacenter works without the others
	events := gossip.Events{
		OnChange: func(ms []swim.Member) {
			f.onMembersChanged(ms)
			f.RequestRound()
			f.NotifyChanged()
		},
		OnConflict: f.onConflict,
	}
	f.Pool = gossip.NewPool(opts.Clock, core, opts.Port, opts.Join, events, opts.Log.With("pool", "wan"))
	return f, nil
}

// Gossip labels for the server-only pools. Label identifies the WAN pool, and
// labelLeft prefixes the label of the private pool of a datacenter that has left it. A
// LAN pool's label is the datacenter's name.
const (
	Label     = "*wan*"
	labelLeft = "*"
)

// newCore creates the SWIM core for the WAN pool or, if left is true, for this
// datacenter's private pool.
func (f *Federation) newCore(left bool) (*swim.Pool, error) {
	agent, cfg := f.opts.Config, swim.DefaultWAN()
	agent.GossipWAN.Apply(&cfg)
	cfg.TCPTimeout = gossip.MaxExchangeTime
	cfg.Name, cfg.ID, cfg.Rand = f.selfName(), f.opts.NodeID, f.opts.Join.Rand.NewRand()
	cfg.Label = Label
	if left {
		cfg.Label = labelLeft + agent.Node.Datacenter
	}
	cfg.Addr = netip.AddrPortFrom(agent.Addresses.AdvertiseWAN, uint16(agent.Ports.SerfWAN))
	cfg.PacketSize = f.opts.Port.Guard.MaxPlaintext(cfg.PacketSize)
	cfg.Tags = f.opts.Tags()
	cfg.ReapAfter = agent.Join.ReapAfterWAN
	cfg.Refuse = f.checkAdmission
	return swim.New(f.opts.Clock.Now(), cfg)
}

// selfName returns this server's name in the WAN pool.
func (f *Federation) selfName() string {
	return f.opts.Config.Node.Name + "." + f.opts.Config.Node.Datacenter
}

// Run takes part in the WAN pool, if there is one, until ctx is canceled.
func (f *Federation) Run(ctx context.Context) {
	if f.Pool == nil {
		return
	}
	f.tasks.Go(func() { f.Pool.Loop.Run(ctx) })
	f.tasks.Go(func() { f.Pool.Run(ctx) })
	f.tasks.Go(func() { f.maintainMembership(ctx) })
	f.tasks.Go(func() { f.runRounds(ctx) })
	f.tasks.Go(func() { f.refreshDistances(ctx) })
	f.tasks.Wait()
}

// try calls step, and turns a panic into an error.
func (f *Federation) try(step func() error) (err error) {
	defer panics.Recover(f.opts.Log, &err)
	return step()
}
