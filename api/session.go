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
	"praetor/internal/header"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/kv"
)

// sessionCreatePath is the path for creating sessions. Its requests carry the name of
// the agent that first received them.
const sessionCreatePath = "/v1/session/create"

// sessionRoutes returns the routes for sessions, which can hold locks on keys.
func (a *API) sessionRoutes() []route {
	return []route{
		{path: sessionCreatePath, audience: anyone, methods: put("", newSessionWrite, a.sessionCreate)},
		{path: "/v1/session/destroy/", audience: anyone, putDeletes: true, missing: noSession,
			methods: put("", sessionWrite, a.sessionDestroy)},
		{path: "/v1/session/renew/", audience: anyone, missing: noSession,
			methods: put("", sessionWrite, a.sessionRenew)},
		{path: "/v1/session/info/", audience: anyone, missing: noSession,
			methods: get("", perSessionRead, a.sessionInfo)},
		{path: "/v1/session/node/", audience: anyone, missing: noNode, methods: get("", perSessionRead, a.sessionNode)},
		{path: "/v1/session/list", audience: anyone, methods: get("", perSessionRead, a.sessionList)},
	}
}

// Defaults for a new session's lock delay and for Config.SessionTTLMin.
const (
	defaultLockDelay     = 15 * time.Second
	defaultSessionTTLMin = 10 * time.Second
)

// Session is a session as it appears in responses.
type Session struct {
	ID            string
	Name          string
	Node          string
	LockDelay     time.Duration // encoded as a number of nanoseconds
	Behavior      string
	TTL           string // in seconds, such as "90s"; "" means no TTL
	NodeChecks    []string
	ServiceChecks []kv.ServiceCheck // null if empty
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
		ID: s.ID, Name: s.Name, Node: sessionNodeName(s), LockDelay: s.LockDelay,
		Behavior: string(s.Behavior), TTL: formatTTL(s.TTL),
		NodeChecks: orEmpty(s.NodeChecks), ServiceChecks: s.ServiceChecks,
		CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex,
	}
}

// formatTTL formats a TTL in seconds when possible, because some clients cannot parse
// other units.
func formatTTL(ttl time.Duration) string {
	switch {
	case ttl == 0:
		return ""
	case ttl%time.Second == 0:
		return fmt.Sprintf("%ds", ttl/time.Second)
	}
	return ttl.String()
}

// readableSessions returns the sessions that the caller may read.
func readableSessions(c *call, all ...*kv.Session) []Session {
	return mapSlice(filterByACL(c, all, func(s *kv.Session) bool {
		return c.caller.May(acl.Session.Read(sessionNodeName(s)))
	}), toAPISession)
}

// sessionRequest is the body of /v1/session/create. Omitted fields are nil.
type sessionRequest struct {
	Name          string
	Node          string
	Behavior      string
	TTL           Duration
	LockDelay     *lockDelay
	Checks        []string // the name of NodeChecks before Consul 1.7
	NodeChecks    []string
	ServiceChecks []kv.ServiceCheck

	ignored apitypes.IgnoredFields
}

// UnmarshalJSON accepts unknown fields, as Consul and Praetor's first release do.
func (s *sessionRequest) UnmarshalJSON(b []byte) error {
	lenient := apitypes.Fields{"*": &s.ignored}
	return apitypes.DecodeFields(b, s, lenient, apitypes.Fields{
		"ServiceChecks": &strictList[kv.ServiceCheck]{&s.ServiceChecks, apitypes.MaxElements, lenient},
		"ID":            nil, "CreateIndex": nil, "ModifyIndex": nil,
	})
}

// decodeSession decodes the request body and warns about ignored fields.
func (c *call) decodeSession() (req sessionRequest, err error) {
	err = c.decodeOptional(&req)
	for _, field := range req.ignored {
		c.warn("ignored: " + field)
	}
	return req, err
}

// lockDelay is the LockDelay field of a request. As in Consul, numbers below 1000 are
// interpreted as seconds, since a delay of a few nanoseconds would be useless.
type lockDelay time.Duration

// minLockDelayNanos is the smallest LockDelay that is interpreted as nanoseconds.
const minLockDelayNanos = 1000

// UnmarshalJSON treats "15s", 15 and 15000000000 as equivalent.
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
	if n < minLockDelayNanos {
		n *= float64(time.Second)
	}
	if n < 0 {
		return errors.New("expected a duration from 0s to 60s")
	}
	// Cap the delay at the maximum, as Consul does.
	*d = lockDelay(min(n, float64(kv.MaxLockDelay)))
	return nil
}

// sessionCreate creates a session and returns its ID. By default, the session belongs
// to this agent's node and is invalidated when the node fails. See makeNodeless for
// requests from another datacenter.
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
	_, err = a.writeKV(c, kv.Command{Op: kv.OpSessionCreate, Create: session})
	return struct{ ID string }{session.ID}, err
}

// newSession builds the session that req describes.
func (a *API) newSession(c *call, req sessionRequest) (*kv.Session, error) {
	if req.Node == "" && fromOtherDatacenter(c.r) {
		if err := req.makeNodeless(a.cfg.Datacenter); err != nil {
			return nil, err
		}
		if a.cfg.Store.Level() < state.NodelessLevel {
			// Older servers require a node. Without checks, the session
			// survives when that node fails or leaves.
			req.Node = a.cfg.Agent.Self().Config.NodeName
		}
	} else if req.Node == "" {
		req.Node = c.r.Header.Get(header.Agent)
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
	if len(req.ServiceChecks) > 0 {
		session.ServiceChecks = req.ServiceChecks
	}
	switch {
	case session.Behavior != kv.BehaviorRelease && session.Behavior != kv.BehaviorDelete:
		return nil, Invalidf("Invalid session behavior: %.40q is neither %q nor %q",
			req.Behavior, kv.BehaviorRelease, kv.BehaviorDelete)
	case session.TTL != 0 && (session.TTL < a.cfg.SessionTTLMin || session.TTL > kv.MaxSessionTTL):
		return nil, Invalidf("Invalid Session TTL '%v', must be between [%v=%v]",
			session.TTL, a.cfg.SessionTTLMin, kv.MaxSessionTTL)
	}
	return session, nil
}

// makeNodeless adapts a request that names no Node and creates a session in another
// datacenter. The caller's agent is not a node there, and the health of whichever
// server responds says nothing about the caller. The session must therefore have no
// checks, and needs a TTL so that it expires when its holder dies.
func (s *sessionRequest) makeNodeless(datacenter string) error {
	if s.NodeChecks == nil {
		s.NodeChecks = []string{} // suppress the default check
	}
	switch {
	case s.TTL == 0:
		return Invalidf("A session in another datacenter needs a TTL or a Node: this agent is not a node of %s, so nothing would end the session if its holder failed. Set a TTL and renew it, or name a Node of %[1]s", datacenter)
	case len(nodeChecks(*s))+len(s.ServiceChecks) > 0:
		return Invalidf("A session in another datacenter needs a Node for its checks: this agent is not a node of %s. Omit the checks and rely on the TTL, or name a Node of %[1]s", datacenter)
	}
	return nil
}

// makeOutgoingSessionNodeless applies makeNodeless to a request before it is forwarded,
// because the other datacenter may run an older release that lacks this step.
func makeOutgoingSessionNodeless(c *call, datacenter string) error {
	req, err := c.decodeSession()
	if err != nil || req.Node != "" {
		return err
	}
	if err := req.makeNodeless(datacenter); err != nil {
		return err
	}
	body, err := json.Marshal(req)
	c.bodyBytes, c.r.ContentLength = body, int64(len(body))
	return err
}

// nodeChecks returns the node checks that a new session depends on. The request may
// list them in NodeChecks, in the older Checks field, or in both. If NodeChecks is
// omitted, the serfHealth check is included so that a lock cannot outlive its node,
// unless Checks is an empty list. Check IDs that are "" are dropped.
func nodeChecks(req sessionRequest) []string {
	if req.NodeChecks == nil && (req.Checks == nil || len(req.Checks) > 0) {
		req.NodeChecks = []string{catalog.SerfHealth}
	}
	ids := slices.Concat(req.NodeChecks, req.Checks)
	ids = slices.DeleteFunc(ids, func(id string) bool { return id == "" })
	slices.Sort(ids)
	return slices.Compact(ids)
}

// sessionDestroy destroys a session. It returns true even if the session no longer
// exists.
func (a *API) sessionDestroy(c *call) (any, error) {
	if c.caller != nil && sessionWriteRequests(a, c) == nil {
		return true, nil // no permission was checked, so do not write to the log
	}
	cmd := kv.Command{Op: kv.OpSessionDestroy, Session: c.pathArg}
	if err := cmd.Validate(); err != nil {
		return nil, invalid(err)
	}
	return a.write(c, state.KVCommand(cmd))
}

// sessionRenew resets a session's TTL and returns the session.
func (a *API) sessionRenew(c *call) (_ any, err error) {
	var session *kv.Session
	if len(c.pathArg) <= kv.MaxSessionID {
		session, err = a.cfg.Store.Renew(c.r.Context(), c.pathArg)
	}
	switch {
	case err != nil:
		return nil, err
	case session == nil:
		return nil, NotFoundf("Session id '%s' not found", c.pathArg)
	}
	return []Session{toAPISession(session)}, nil
}

func (a *API) sessionInfo(c *call) (any, error) {
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		session, index := v.KV.Session(c.pathArg, w)
		if session == nil {
			return []Session{}, index
		}
		return readableSessions(c, session), index
	})
}

func (a *API) sessionNode(c *call) (any, error) {
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		all, index := v.KV.NodeSessions(c.pathArg, w)
		return readableSessions(c, all...), index
	})
}

func (a *API) sessionList(c *call) (any, error) {
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		all, index := v.KV.Sessions(w)
		return readableSessions(c, all...), index
	})
}
