package client

import (
	"context"
	"net/url"
	"time"

	"praetor/internal/apitypes"
)

// Session creates and ends sessions. A session can hold the locks of keys.
type Session struct{ c *Client }

// NoLockDelay means that other sessions may take the locks at once when the
// session ends without releasing them.
const NoLockDelay time.Duration = -1

// The limits and defaults of a session's times. They are Consul's.
const (
	DefaultTTL       = 15 * time.Second
	DefaultLockDelay = 15 * time.Second
	MinTTL           = 10 * time.Second
)

// NewSession is a session to create.
type NewSession struct {
	Name     string        // for people to read
	Node     string        // "" means the agent's node
	TTL      time.Duration // the session ends one to two TTLs after its last renewal; 0 means never
	Behavior string        // what happens to its keys at the end: "release" (or ""), or "delete"

	// LockDelay is how long nobody can take the session's locks after it ended
	// without releasing them. 0 means DefaultLockDelay. The longest is 60 s.
	LockDelay time.Duration

	// NodeChecks are the IDs of checks of the node. The session ends when one
	// of them is critical. nil means the check that the node is alive; an empty
	// list means no checks.
	NodeChecks []string
}

// SessionEntry is a session as the agent describes it.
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

// ServiceCheck is a check of a service. The session ends when it is critical.
type ServiceCheck struct {
	ID        string
	Namespace string
}

// Create creates a session and returns its ID.
func (k Session) Create(ctx context.Context, s NewSession) (id string, err error) {
	body := map[string]any{"Name": s.Name, "Node": s.Node, "Behavior": s.Behavior}
	if s.TTL > 0 {
		body["TTL"] = apitypes.Duration(s.TTL)
	}
	switch {
	case s.LockDelay > 0:
		body["LockDelay"] = apitypes.Duration(max(s.LockDelay, time.Millisecond)) // less than 1000 ns would be taken as seconds
	case s.LockDelay < 0:
		body["LockDelay"] = "0s"
	}
	if s.NodeChecks != nil {
		body["NodeChecks"] = s.NodeChecks
	}
	var created struct{ ID string }
	_, err = k.c.send(ctx, "PUT", "/v1/session/create", nil, body, &created)
	return created.ID, err
}

// Destroy ends a session. Its locks are released, but nobody can take them
// during its lock-delay. To avoid the delay, release them first.
func (k Session) Destroy(ctx context.Context, id string) error {
	return k.c.putConfirmed(ctx, "/v1/session/destroy/"+id, nil)
}

// Renew restarts the TTL of a session. If the session has ended, IsMissing is
// true of the error.
func (k Session) Renew(ctx context.Context, id string) error {
	return k.c.putConfirmed(ctx, "/v1/session/renew/"+id, nil)
}

// Info returns the session with this ID, or nil if it does not exist.
func (k Session) Info(ctx context.Context, id string, o QueryOptions) (*SessionEntry, QueryMeta, error) {
	list, meta, err := k.list(ctx, "/v1/session/info/"+id, o.values())
	if err != nil || len(list) == 0 {
		return nil, meta, err
	}
	return &list[0], meta, nil
}

// Node returns the sessions of a node.
func (k Session) Node(ctx context.Context, node string, o QueryOptions) ([]SessionEntry, QueryMeta, error) {
	return k.list(ctx, "/v1/session/node/"+node, o.values())
}

// List returns all sessions.
func (k Session) List(ctx context.Context, o QueryOptions) ([]SessionEntry, QueryMeta, error) {
	return k.list(ctx, "/v1/session/list", o.values())
}

func (k Session) list(ctx context.Context, path string, v url.Values) (list []SessionEntry, meta QueryMeta, err error) {
	h, err := k.c.get(ctx, path, v, &list)
	return list, parseQueryMeta(h), err
}
