package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/kv"
)

// sessionCreatePath is the path whose requests carry the name of the agent that
// was asked.
const sessionCreatePath = "/v1/session/create"

// sessionRoutes are the routes of sessions. A session can hold the locks of
// keys.
func (a *API) sessionRoutes() []route {
	read := func(h handler) []method { return []method{{"GET", "", perSessionRead, h}} }
	write := func(perm *permission, h handler) []method { return []method{{"PUT", "", perm, h}} }
	return []route{
		{path: sessionCreatePath, audience: anyone, methods: write(newSessionWrite, a.sessionCreate)},
		{path: "/v1/session/destroy/", audience: anyone, deletes: true, methods: write(sessionWrite, a.sessionDestroy)},
		{path: "/v1/session/renew/", audience: anyone, methods: write(sessionWrite, a.sessionRenew)},
		{path: "/v1/session/info/", audience: anyone, methods: read(a.sessionInfo)},
		{path: "/v1/session/node/", audience: anyone, methods: read(a.sessionNode)},
		{path: "/v1/session/list", audience: anyone, methods: read(a.sessionList)},
	}
}

// Defaults for a new session. A TTL must not be shorter than
// Config.SessionTTLMin, whose default is the second.
const (
	defaultLockDelay     = 15 * time.Second
	defaultSessionTTLMin = 10 * time.Second
)

// Session is a session in an answer.
type Session struct {
	ID            string
	Name          string
	Node          string
	LockDelay     time.Duration // a number, in nanoseconds
	Behavior      string
	TTL           string // in seconds, such as "90s"; "" means no TTL
	NodeChecks    []string
	ServiceChecks []kv.ServiceCheck // null if there is none
	CreateIndex   uint64
	ModifyIndex   uint64
}

// sessionNodeName returns the name of a session's node, or "" if it has none.
func sessionNodeName(s *kv.Session) string {
	if s.Node == kv.NoNode {
		return ""
	}
	return s.Node
}

func toAPISession(s *kv.Session) Session {
	return Session{
		ID: s.ID, Name: s.Name, Node: sessionNodeName(s), LockDelay: s.LockDelay, Behavior: string(s.Behavior), TTL: formatTTL(s.TTL),
		NodeChecks: orEmpty(s.NodeChecks), ServiceChecks: s.ServiceChecks,
		CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex,
	}
}

// formatTTL writes a TTL in seconds if it can, because some clients can read
// nothing else.
func formatTTL(ttl time.Duration) string {
	switch {
	case ttl == 0:
		return ""
	case ttl%time.Second == 0:
		return fmt.Sprintf("%ds", ttl/time.Second)
	}
	return ttl.String()
}

// readableSessions returns the sessions that the caller may see.
func readableSessions(c *call, all ...*kv.Session) []Session {
	return mapSlice(filterByACL(c, all, func(s *kv.Session) bool { return c.caller.May(acl.Session.Read(sessionNodeName(s))) }), toAPISession)
}

// sessionRequest is the body of /v1/session/create. A nil field was not given.
type sessionRequest struct {
	Name          string
	Node          string
	Behavior      string
	TTL           Duration
	LockDelay     *lockDelay
	Checks        []string // the name of NodeChecks before Consul 1.7
	NodeChecks    []string
	ServiceChecks []sessionCheck

	ignored apitypes.IgnoredFields
}

// UnmarshalJSON accepts unknown fields, as Consul and the first release do.
func (s *sessionRequest) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, s, apitypes.Fields{"ID": nil, "CreateIndex": nil, "ModifyIndex": nil, "*": &s.ignored})
}

// decodeSession reads the request's body, and warns of the fields that it ignores.
func (c *call) decodeSession() (req sessionRequest, err error) {
	err = c.decodeOptional(&req)
	for _, s := range req.ServiceChecks {
		req.ignored = append(req.ignored, s.ignored...)
	}
	for _, field := range req.ignored {
		c.warn("ignored: " + field)
	}
	return req, err
}

// sessionCheck is a kv.ServiceCheck in a request.
type sessionCheck struct {
	kv.ServiceCheck
	ignored apitypes.IgnoredFields
}

// UnmarshalJSON reads the fields with apitypes.DecodeFields.
func (s *sessionCheck) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, s, apitypes.Fields{"*": &s.ignored})
}

// lockDelay is a duration in a request. Like Consul, it takes numbers below 1000
// as seconds: nobody would ask for a delay of a few nanoseconds.
type lockDelay time.Duration

// minNanoseconds is the smallest number that is taken as nanoseconds.
const minNanoseconds = 1000

// UnmarshalJSON reads "15s", 15 and 15000000000 as the same.
func (d *lockDelay) UnmarshalJSON(b []byte) error {
	if string(b) == `""` { // an unset variable in a script: use the default, not 0
		*d = lockDelay(defaultLockDelay)
		return nil
	}
	var n float64
	var parsed Duration
	if json.Unmarshal(b, &n) != nil {
		if err := parsed.UnmarshalJSON(b); err != nil {
			return err
		}
		n = float64(parsed)
	}
	if n < minNanoseconds {
		n *= float64(time.Second)
	}
	if n < 0 {
		return errors.New("expected a duration from 0s to 60s")
	}
	// Longer delays become the longest one, as in Consul.
	*d = lockDelay(min(n, float64(kv.MaxLockDelay)))
	return nil
}

// sessionCreate starts a session and answers its ID. By default the session
// belongs to this agent's node and ends when the node fails. For a request from
// another datacenter, see detach.
func (a *API) sessionCreate(c *call) (any, error) {
	req, err := c.decodeSession()
	if err != nil {
		return nil, err
	}
	session, err := a.newSession(c, req)
	if err != nil {
		return nil, err
	}
	if err := c.caller.Require(acl.Session.Write(session.Node)); err != nil {
		return nil, err
	}
	cmd := kv.Command{Op: kv.OpSessionCreate, Create: session}
	if err := cmd.Validate(); err != nil {
		return nil, Invalidf("%v", err)
	}
	res, err := a.cfg.Store.Write(c.r.Context(), state.KVCommand(cmd))
	if err != nil {
		return nil, err
	}
	if res.Err != "" { // 500 means "try again": the node or the check may soon be registered
		return nil, errors.New(res.Err)
	}
	return struct{ ID string }{session.ID}, nil
}

// newSession returns the session that a request asks for.
func (a *API) newSession(c *call, req sessionRequest) (*kv.Session, error) {
	if req.Node == "" && fromOtherDatacenter(c.r) {
		if err := req.detach(a.cfg.Datacenter); err != nil {
			return nil, err
		}
		if a.cfg.Store.Level() < state.NodelessLevel {
			// Older servers require a node. Without checks, the session
			// survives when that node fails or leaves.
			req.Node = a.cfg.Agent.Self().Config.NodeName
		}
	} else if req.Node == "" {
		req.Node = c.r.Header.Get(headerAgent)
	}
	session := &kv.Session{
		ID: a.newID(), Name: req.Name, Node: req.Node,
		Behavior:  kv.Behavior(cmp.Or(req.Behavior, string(kv.BehaviorRelease))),
		LockDelay: defaultLockDelay, TTL: time.Duration(req.TTL),
		NodeChecks: nodeChecks(req),
	}
	if req.LockDelay != nil {
		session.LockDelay = time.Duration(*req.LockDelay)
	}
	for _, s := range req.ServiceChecks {
		session.ServiceChecks = append(session.ServiceChecks, s.ServiceCheck)
	}
	switch {
	case session.Behavior != kv.BehaviorRelease && session.Behavior != kv.BehaviorDelete:
		return nil, Invalidf("Invalid session behavior: %.40q is neither %q nor %q", req.Behavior, kv.BehaviorRelease, kv.BehaviorDelete)
	case session.TTL != 0 && (session.TTL < a.cfg.SessionTTLMin || session.TTL > kv.MaxSessionTTL):
		return nil, Invalidf("Invalid Session TTL '%v', must be between [%v=%v]", session.TTL, a.cfg.SessionTTLMin, kv.MaxSessionTTL)
	}
	return session, nil
}

// detach adapts a request without a Node that crosses into another datacenter.
// The caller's agent has no node there, and the health of the server that
// happens to respond says nothing about the caller. So only a TTL can end the
// session when its holder dies.
func (s *sessionRequest) detach(datacenter string) error {
	if s.NodeChecks == nil {
		s.NodeChecks = []string{} // not the default check
	}
	switch {
	case s.TTL == 0:
		return Invalidf("A session in another datacenter needs a TTL or a Node: this agent is not a node of %s, so nothing would end the session if its holder failed. Set a TTL and renew it, or name a Node of %[1]s", datacenter)
	case len(nodeChecks(*s))+len(s.ServiceChecks) > 0:
		return Invalidf("A session in another datacenter needs a Node for its checks: this agent is not a node of %s. Leave the checks out and rely on the TTL, or name a Node of %[1]s", datacenter)
	}
	return nil
}

// detachOutgoing applies detach before a request is forwarded, because the other
// datacenter may run an older release that does not.
func detachOutgoing(c *call, datacenter string) error {
	req, err := c.decodeSession()
	if err != nil || req.Node != "" {
		return err
	}
	if err := req.detach(datacenter); err != nil {
		return err
	}
	body, err := json.Marshal(req)
	c.bodyBytes, c.r.ContentLength = body, int64(len(body))
	return err
}

// nodeChecks returns the checks of the node that the new session depends on.
// The request may name them in NodeChecks, in the older field Checks, or in
// both. Without NodeChecks, the check that follows gossip is one of them, so
// that no lock outlives its node. An empty list, or one that contains only "",
// means no checks.
func nodeChecks(req sessionRequest) []string {
	if req.NodeChecks == nil && (req.Checks == nil || len(req.Checks) > 0) {
		req.NodeChecks = []string{catalog.SerfHealth}
	}
	ids := slices.Concat(req.NodeChecks, req.Checks)
	ids = slices.DeleteFunc(ids, func(id string) bool { return id == "" })
	slices.Sort(ids)
	return slices.Compact(ids)
}

// sessionDestroy ends a session and answers true, even if the session had
// already ended.
func (a *API) sessionDestroy(c *call) (any, error) {
	id, err := sessionID(c)
	if err != nil {
		return nil, err
	}
	if c.caller != nil && sessionWriteRequests(a, c) == nil {
		return true, nil // no right was checked, so nothing goes into the log
	}
	cmd := kv.Command{Op: kv.OpSessionDestroy, Session: id}
	if err := cmd.Validate(); err != nil {
		return nil, Invalidf("%v", err)
	}
	return boolOrError(a.write(c, state.KVCommand(cmd)))
}

// sessionRenew restarts a session's TTL and answers the session.
func (a *API) sessionRenew(c *call) (any, error) {
	id, err := sessionID(c)
	if err != nil {
		return nil, err
	}
	var session *kv.Session
	if len(id) <= kv.MaxSessionID {
		session, err = a.cfg.Store.Renew(c.r.Context(), id)
	}
	switch {
	case err != nil:
		return nil, err
	case session == nil:
		return nil, Missingf("Session id '%s' not found", id)
	}
	return []Session{toAPISession(session)}, nil
}

func (a *API) sessionInfo(c *call) (any, error) {
	id, err := sessionID(c)
	if err != nil {
		return nil, err
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		session, index := v.KV.Session(id, w)
		if session == nil {
			return []Session{}, index
		}
		return readableSessions(c, session), index
	})
}

func (a *API) sessionNode(c *call) (any, error) {
	if c.rest == "" {
		return nil, Invalidf("Missing node name: the path is /v1/session/node/NODE")
	}
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		all, index := v.KV.NodeSessions(c.rest, w)
		return readableSessions(c, all...), index
	})
}

func (a *API) sessionList(c *call) (any, error) {
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		all, index := v.KV.Sessions(w)
		return readableSessions(c, all...), index
	})
}

// sessionID returns the session ID in the path.
func sessionID(c *call) (string, error) {
	if c.rest == "" {
		return "", Invalidf("Missing session: the path ends in the session's ID")
	}
	return c.rest, nil
}
