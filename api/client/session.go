package client

import (
	"context"
	"time"

	"praetor/internal/apitypes"
)

// Session creates and destroys sessions. A session can hold locks on keys.
type Session struct{ c *Client }

// NoLockDelay disables the lock-delay: if the session ends without releasing its locks,
// other sessions can acquire them immediately.
const NoLockDelay time.Duration = -1

// Default and minimum session durations, the same as in Consul.
const (
	DefaultTTL       = 15 * time.Second
	DefaultLockDelay = 15 * time.Second
	MinTTL           = 10 * time.Second
)

// NewSession describes a session to create.
type NewSession struct {
	Name     string        // human-readable name
	Node     string        // "" means the agent's node
	TTL      time.Duration // the session expires one to two TTLs after its last renewal; 0 means never
	Behavior string        // applied to locked keys when the session ends: "release" (default) or "delete"

	// LockDelay is how long the session's locks cannot be acquired after it ends
	// without releasing them. 0 means DefaultLockDelay. The maximum is 60 s.
	LockDelay time.Duration

	// NodeChecks lists the IDs of node checks that invalidate the session when they
	// become critical. nil means the node's liveness check; an empty slice means no
	// checks.
	NodeChecks []string
}

// SessionEntry is a session as reported by the agent.
type SessionEntry struct {
	ID            string
	Name          string
	Node          string
	LockDelay     time.Duration
	Behavior      string
	TTL           string
	NodeChecks    []string
	ServiceChecks []ServiceCheck
	CreateIndex   uint64
	ModifyIndex   uint64
}

// ServiceCheck identifies a service check that invalidates the session when it becomes
// critical.
type ServiceCheck struct {
	ID        string
	Namespace string
}

// Create creates a session and returns its ID.
func (s Session) Create(ctx context.Context, spec NewSession) (id string, err error) {
	body := map[string]any{"Name": spec.Name, "Node": spec.Node, "Behavior": spec.Behavior}
	if spec.TTL > 0 {
		body["TTL"] = apitypes.Duration(spec.TTL)
	}
	switch {
	case spec.LockDelay > 0:
		// values below 1000 ns are interpreted as seconds
		body["LockDelay"] = apitypes.Duration(max(spec.LockDelay, time.Millisecond))
	case spec.LockDelay < 0:
		body["LockDelay"] = "0s"
	}
	if spec.NodeChecks != nil {
		body["NodeChecks"] = spec.NodeChecks
	}
	var created struct{ ID string }
	_, err = s.c.send(ctx, "PUT", "/v1/session/create", nil, body, &created)
	return created.ID, err
}

// Destroy ends a session. Its locks are released but cannot be acquired until its
// lock-delay has passed. To avoid the delay, release them first.
func (s Session) Destroy(ctx context.Context, id string) error {
	return s.c.putExpectingBody(ctx, "/v1/session/destroy/"+id, nil)
}

// Renew resets a session's TTL. If the session has ended, the error satisfies
// IsNotFound.
func (s Session) Renew(ctx context.Context, id string) error {
	return s.c.putExpectingBody(ctx, "/v1/session/renew/"+id, nil)
}

// Info returns the session with this ID, or nil if it does not exist.
func (s Session) Info(ctx context.Context, id string, o QueryOptions) (*SessionEntry, QueryMeta, error) {
	list, meta, err := getWithMeta[[]SessionEntry](ctx, s.c, "/v1/session/info/"+id, o.params())
	if err != nil || len(list) == 0 {
		return nil, meta, err
	}
	return &list[0], meta, nil
}

// Node returns the sessions of a node.
func (s Session) Node(ctx context.Context, node string, o QueryOptions) ([]SessionEntry, QueryMeta, error) {
	return getWithMeta[[]SessionEntry](ctx, s.c, "/v1/session/node/"+node, o.params())
}

// List returns all sessions.
func (s Session) List(ctx context.Context, o QueryOptions) ([]SessionEntry, QueryMeta, error) {
	return getWithMeta[[]SessionEntry](ctx, s.c, "/v1/session/list", o.params())
}
