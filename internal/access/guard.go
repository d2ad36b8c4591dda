package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/acl"
	"praetor/internal/datadir"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/metric"
	"praetor/internal/lib/network"
	"praetor/internal/lib/radix"
	"praetor/internal/lib/sizes"
	"praetor/internal/state"
)

// Config configures a Guard.
type Config struct {
	Node, Datacenter string
	Primary          string // the datacenter that owns policies, roles and global tokens
	AllowByDefault   bool
	OnlyIfForced     bool // check tokens only while SetForceDeny is in effect
	CachePolicy      acl.CachePolicy
	EnforceKeyList   bool // listing keys requires the list permission
	ReplicateTokens  bool // a secondary datacenter also replicates tokens
	Tokens           *Tokens

	Store Store // nil on a client agent
	// Send sends a request to a server. On a client agent, that is a server in the
	// local datacenter. On a server, it is a server in the primary datacenter.
	Send func(*http.Request) (*http.Response, error)
	// IsLeader reports whether this server is the leader.
	IsLeader func() bool
	// SaveBootstrapToken, if not nil, makes this server bootstrap ACLs in a new cluster
	// automatically. It is called with the secret of the bootstrap token.
	SaveBootstrapToken func(secret string) error
	Dir                *datadir.Dir // nil if nothing is stored on disk
	Now                func() time.Time
	Network            network.Network // used to reach the issuers of bearer tokens
	Rand               entropy.Source
	Log                *slog.Logger
	Sizes              sizes.Overrides // zero outside tests
}

// Store is the replicated state of a server; see api.Store.
type Store interface {
	View() *state.View
	Barrier(ctx context.Context, mode state.ReadMode) error
	Write(ctx context.Context, cmd []byte) (state.Result, error)
	Contact() (knownLeader bool, lastContact time.Duration)
}

// A Guard authenticates requests. It is safe for concurrent use.
type Guard struct {
	Config
	// InternalSecret is the secret for the agent's requests to itself. It has the
	// permissions of the recovery token.
	InternalSecret string
	// ResolveTime records how long it takes to resolve a token.
	ResolveTime metric.Distribution

	forceDeny     atomic.Pointer[radix.Tree[bool]] // under the key "", so that queries can watch it
	started       time.Time
	caughtUpAt    atomic.Int64 // uptime at the start of the last successful CatchUp; 0 if none
	memo          memo
	remote        remoteTokens
	setUpAccessor atomic.Value // accessor ID of the bootstrap token when SetUp last finished
	saveMu        sync.Mutex   // held during SaveBootstrapToken
	replicator    replicator
}

// New returns a Guard. On a server, the caller must also call Run.
func New(c Config) *Guard {
	g := &Guard{Config: c, InternalSecret: c.Rand.UUID(), started: c.Now()}
	g.remote.inFlight, g.remote.slots = map[acl.Digest]*lookup{}, make(chan struct{}, maxLookups)
	g.memo.size, g.remote.cache.Capacity = uint64(c.Sizes.MemoSlots), c.Sizes.CachedTokens
	g.forceDeny.Store(new(radix.New[bool]()))
	return g
}

// SetForceDeny sets whether the Guard denies by default regardless of AllowByDefault. A change
// wakes the blocking queries. Calls must not overlap. On a nil Guard it does nothing.
func (g *Guard) SetForceDeny(deny bool) {
	if g == nil || g.isForced(nil) == deny {
		return
	}
	txn := g.forceDeny.Load().Txn()
	txn.Insert("", deny)
	g.forceDeny.Store(new(txn.Commit()))
	txn.Notify()
}

func (g *Guard) isForced(w *radix.Waiter) bool {
	forced, _ := g.forceDeny.Load().Get("", w)
	return forced
}

// ChecksTokens reports whether requests need permission. It is false for a nil Guard.
func (g *Guard) ChecksTokens() bool { return g != nil && (!g.OnlyIfForced || g.isForced(nil)) }

// uptime returns the time since the Guard was created. It never returns 0, so that 0
// can mean "never".
func (g *Guard) uptime() time.Duration { return g.Now().Sub(g.started) + 1 }

// IsSecondary reports whether this is a secondary datacenter.
func (g *Guard) IsSecondary() bool { return !strings.EqualFold(g.Primary, g.Datacenter) }

func (g *Guard) allowsByDefault() bool { return g.AllowByDefault && !g.isForced(nil) }

// DefaultPolicy returns "allow" or "deny".
func (g *Guard) DefaultPolicy() string {
	if g.allowsByDefault() {
		return "allow"
	}
	return "deny"
}

// ErrUnresolved rejects a request because its token cannot be resolved right now.
// Unlike acl.ErrDenied, the condition may be temporary.
var ErrUnresolved = errors.New("Permission denied: the token cannot be checked now, and acl.down_policy does not allow the request")

var (
	errNotCaughtUp = fmt.Errorf("%w: this server has not caught up since it started and cannot check tokens",
		state.ErrNoLeader)
	errRootACL = errors.New("Cannot resolve root ACL") // for the secrets that Consul reserves
)

// CatchUp waits until this server has applied all ACL changes committed before the
// call.
func (g *Guard) CatchUp(ctx context.Context) error {
	start := g.uptime()
	err := g.Store.Barrier(ctx, state.Default)
	if err == nil {
		g.caughtUpAt.Store(int64(start))
	}
	return err
}

// catchUpTimeout is how long tryCatchUp waits for the leader.
const catchUpTimeout = time.Second

// tryCatchUp is a best-effort CatchUp for requests that can proceed without a leader.
// It reports whether it succeeded. A restarted server has nothing to proceed with, so it
// waits as long as a read does.
func (g *Guard) tryCatchUp(ctx context.Context) bool {
	if known, _ := g.Store.Contact(); !known {
		return false
	}
	if g.stateAge() != acl.UnknownAge {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
	}
	return g.CatchUp(ctx) == nil
}

// Caller resolves a credential. If w is not nil, it fires when a change to this
// server's state affects the result.
func (g *Guard) Caller(ctx context.Context, c Credential, w *radix.Waiter) (*acl.Caller, error) {
	if w != nil && g.AllowByDefault {
		g.isForced(w) // registers w
	}
	id, _, err := g.identify(ctx, c.Secret, g.Datacenter, w)
	return g.newCaller(c, id, err)
}

// LocalCaller is like Caller, but for the agent's own endpoints. These also accept the
// recovery token and must work before a leader is elected.
func (g *Guard) LocalCaller(ctx context.Context, c Credential) (*acl.Caller, error) {
	if d := acl.DigestOf(c.Secret); d != acl.DigestOf("") &&
		(d == acl.DigestOf(g.Tokens.For(Recovery).Secret) || d == acl.DigestOf(g.InternalSecret)) {
		return &acl.Caller{Identity: acl.RecoveryIdentity(g.Node), Origin: "acl.tokens." + string(Recovery)}, nil
	}
	if g.Store != nil {
		g.tryCatchUp(ctx)
	}
	id, _, err := g.identify(ctx, c.Secret, g.Datacenter, nil)
	if errors.Is(err, errNotCaughtUp) {
		err = fmt.Errorf("%w: %w", ErrUnresolved, state.ErrNoLeader)
	}
	caller, err := g.newCaller(c, id, err)
	if errors.Is(err, ErrUnresolved) {
		err = fmt.Errorf("%w; acl.tokens.agent_recovery works without a server", err)
	}
	return caller, err
}

func (g *Guard) newCaller(c Credential, id acl.Identity, err error) (*acl.Caller, error) {
	switch {
	case errors.Is(err, ErrUnresolved) && g.CachePolicy.AllowsUnknown(g.allowsByDefault()):
		return &acl.Caller{AllowByDefault: true, Origin: c.Origin}, nil
	case err != nil:
		return nil, acl.WithOrigin(err, c.Origin)
	}
	return &acl.Caller{Identity: id, AllowByDefault: g.allowsByDefault(), Origin: c.Origin}, nil
}

// identify resolves a secret in a datacenter and returns its identity and the age of
// that data.
func (g *Guard) identify(
	ctx context.Context, secret, datacenter string, w *radix.Waiter,
) (acl.Identity, time.Duration, error) {
	defer g.ResolveTime.AddSince(time.Now())
	switch {
	case secret == "allow" || secret == "deny" || secret == "manage":
		return acl.Identity{}, 0, errRootACL
	case CheckSecret(secret) != nil:
		return acl.Identity{}, 0, acl.ErrNotFound
	case g.Store == nil:
		return g.resolveRemote(ctx, secret)
	}
	age := g.stateAge()
	s := g.Store.View().ACL
	id, err := g.memo.resolve(s, secret, datacenter, g.Now(), w)
	unknown := err != nil && s.TokenBySecret(secret, nil) == nil // the token may have just been created
	// Catch up if the state is older than the TTL, or if the token is unknown and this
	// datacenter stores global tokens.
	mayBeOutdated := age > g.CachePolicy.TTL || unknown && (g.ReplicateTokens || !g.IsSecondary())
	if mayBeOutdated && g.tryCatchUp(ctx) {
		age = 0
		_ = g.SetUp(ctx) // Run reports its errors
		s = g.Store.View().ACL
		id, err = g.memo.resolve(s, secret, datacenter, g.Now(), w)
	}
	if age == acl.UnknownAge {
		return acl.Identity{}, 0, errNotCaughtUp
	}
	if g.IsSecondary() {
		switch replicated := g.ReplicateTokens && s.Copy.Tokens; {
		case !replicated && (err != nil || !id.Token.Local):
			return g.resolveRemote(ctx, secret)
		case !replicated:
			return acl.Identity{}, 0, fmt.Errorf("%w: the policies of datacenter %s have not been replicated yet",
				ErrUnresolved, g.Primary)
		case err != nil:
			return g.resolveUnreplicated(ctx, secret)
		case !id.Token.Local && !g.CachePolicy.Accepts(g.replicaAge()) && g.Replication().LastSuccess.IsZero():
			return g.resolveRemote(ctx, secret) // a restart is not an outage of the primary
		}
		age = max(age, g.replicaAge())
	}
	if err == nil && !g.CachePolicy.Accepts(age) {
		err = fmt.Errorf("%w: this server's ACL data is older than acl.token_ttl", ErrUnresolved)
	}
	return id, age, err
}

// stateAge returns how long ago this server's state was last confirmed to be current.
// The arrival time of the leader's last message does not prove that, because the
// message may have been delayed by a partition.
func (g *Guard) stateAge() time.Duration {
	if at := g.caughtUpAt.Load(); at != 0 {
		return g.uptime() - time.Duration(at)
	}
	return acl.UnknownAge
}
