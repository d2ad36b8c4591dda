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
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// Config has what a Guard needs.
type Config struct {
	Node, Datacenter string
	Primary          string // the datacenter that owns policies, roles and global tokens
	AllowByDefault   bool
	Deny             func() bool // if not nil, overrides AllowByDefault while it returns true
	Trust            acl.Trust
	KeyList          bool // listing keys needs the right list
	CopyTokens       bool // a secondary datacenter copies the tokens too
	Tokens           *Tokens

	Store Store // nil on a client agent
	// Send sends a request to a server: on a client agent to one of its own
	// datacenter, on a server to one of the primary.
	Send func(*http.Request) (*http.Response, error)
	// Leading reports whether this server is the leader.
	Leading func() bool
	// SaveFirstToken, if not nil, makes this server bootstrap a new cluster by
	// itself. It is given the secret of the first token.
	SaveFirstToken func(secret string) error
	Dir            string // the data directory, or ""
	Now            func() time.Time
	Network        network.Network // reaches the issuers of bearer tokens
	Rand           entropy.Source
	Log            *slog.Logger
}

// Store is the replicated state of a server; see api.Store.
type Store interface {
	View() *state.View
	Barrier(ctx context.Context, mode state.ReadMode) error
	Write(ctx context.Context, cmd []byte) (state.Result, error)
	Contact() (knownLeader bool, lastContact time.Duration)
}

// A Guard tells who makes a request. It may be used from many goroutines.
type Guard struct {
	Config
	// InternalSecret is a secret for the agent's requests to itself. It counts as the recovery token.
	InternalSecret string

	started    time.Time
	confirmed  atomic.Int64 // when the last barrier began that succeeded, by clock; 0: none has
	remote     remoteTokens
	setUpToken atomic.Value // the accessor of the first token when SetUp last ended
	saveMu     sync.Mutex   // held during SaveFirstToken
	replicator replicator
}

// New returns a guard. On a server, call Run too.
func New(c Config) *Guard {
	return &Guard{Config: c, InternalSecret: c.Rand.UUID(), started: c.Now(), remote: remoteTokens{inFlight: map[acl.Digest]*lookup{}}}
}

// clock returns the time since the start. It is never 0.
func (g *Guard) clock() time.Duration { return g.Now().Sub(g.started) + 1 }

// Secondary reports whether another datacenter is the primary one.
func (g *Guard) Secondary() bool { return !strings.EqualFold(g.Primary, g.Datacenter) }

func (g *Guard) allowsByDefault() bool { return g.AllowByDefault && (g.Deny == nil || !g.Deny()) }

// DefaultPolicy returns "allow" or "deny".
func (g *Guard) DefaultPolicy() string {
	if g.allowsByDefault() {
		return "allow"
	}
	return "deny"
}

// ErrUnresolved refuses a request because nobody can tell what its token may do.
// Unlike acl.ErrDenied, it may pass soon.
var ErrUnresolved = errors.New("Permission denied: the token cannot be checked now, and acl.down_policy does not let it pass")

var (
	errBehind  = fmt.Errorf("%w: this server has not caught up since its start, and cannot check tokens", state.ErrNoLeader)
	errRootACL = errors.New("Cannot resolve root ACL") // for the secrets that Consul reserves
)

// Confirm waits until this server has all changes of tokens that were made before the call.
func (g *Guard) Confirm(ctx context.Context) error {
	start := g.clock()
	err := g.Store.Barrier(ctx, state.Default)
	if err == nil {
		g.confirmed.Store(int64(start))
	}
	return err
}

// confirmTimeout is how long a request that needs no leader waits for one.
const confirmTimeout = time.Second

// tryConfirm is Confirm for requests that need no leader.
func (g *Guard) tryConfirm(ctx context.Context) bool {
	if known, _ := g.Store.Contact(); !known {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return g.Confirm(ctx) == nil
}

// Caller returns who has a token. w, which may be nil, fires when this server's
// state changes the answer.
func (g *Guard) Caller(ctx context.Context, c Credential, w *radix.Waiter) (*acl.Caller, error) {
	id, _, err := g.identify(ctx, c.Secret, g.Datacenter, w)
	return g.newCaller(c, id, err)
}

// LocalCaller is Caller for the endpoints of the agent itself. They take the
// recovery token too, and must work before there is a leader.
func (g *Guard) LocalCaller(ctx context.Context, c Credential) (*acl.Caller, error) {
	if d := acl.DigestOf(c.Secret); d != acl.DigestOf("") && (d == acl.DigestOf(g.Tokens.For(Recovery).Secret) || d == acl.DigestOf(g.InternalSecret)) {
		return &acl.Caller{Identity: acl.Recovery(g.Node), Origin: "acl.tokens." + string(Recovery)}, nil
	}
	if g.Store != nil {
		g.tryConfirm(ctx)
	}
	id, _, err := g.identify(ctx, c.Secret, g.Datacenter, nil)
	if errors.Is(err, errBehind) {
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
	case errors.Is(err, ErrUnresolved) && g.Trust.AllowsUnknown(g.allowsByDefault()):
		return &acl.Caller{AllowByDefault: true, Origin: c.Origin}, nil
	case err != nil:
		return nil, acl.WithOrigin(err, c.Origin)
	}
	return &acl.Caller{Identity: id, AllowByDefault: g.allowsByDefault(), Origin: c.Origin}, nil
}

// identify returns the identity of a secret in a datacenter, and how old that knowledge is.
func (g *Guard) identify(ctx context.Context, secret, datacenter string, w *radix.Waiter) (acl.Identity, time.Duration, error) {
	switch {
	case secret == "allow" || secret == "deny" || secret == "manage":
		return acl.Identity{}, 0, errRootACL
	case CheckSecret(secret) != nil:
		return acl.Identity{}, 0, acl.ErrNotFound
	case g.Store == nil:
		return g.resolveRemote(ctx, secret)
	}
	age := g.stateAge()
	unknown := g.Store.View().ACL.BySecret(secret, nil) == nil // it may have been made a moment ago
	if (age > g.Trust.TTL || unknown && (g.CopyTokens || !g.Secondary())) && g.tryConfirm(ctx) {
		age = 0
		_ = g.SetUp(ctx) // Run reports its errors
	}
	if age == acl.UnknownAge {
		return acl.Identity{}, 0, errBehind
	}
	s := g.Store.View().ACL
	id, err := s.Resolve(secret, datacenter, g.Now(), w)
	if g.Secondary() {
		switch copied := g.CopyTokens && s.Copy.Tokens; {
		case !copied && (err != nil || !id.Token.Local):
			return g.resolveRemote(ctx, secret)
		case !copied:
			return acl.Identity{}, 0, fmt.Errorf("%w: the policies of datacenter %s are not copied yet", ErrUnresolved, g.Primary)
		case err != nil:
			return g.resolveUnreplicated(ctx, secret)
		}
		age = max(age, g.copyAge())
	}
	if err == nil && !g.Trust.Accepts(age) {
		err = fmt.Errorf("%w: what this server knows is older than acl.token_ttl", ErrUnresolved)
	}
	return id, age, err
}

// stateAge returns how long ago this server's state was certainly current. The
// last message of the leader does not tell: it may have waited out a partition.
func (g *Guard) stateAge() time.Duration {
	if at := g.confirmed.Load(); at != 0 {
		return g.clock() - time.Duration(at)
	}
	return acl.UnknownAge
}
