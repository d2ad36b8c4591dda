package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/diagnosis"
	"praetor/internal/lib/inprocess"
	"praetor/internal/server"
	"praetor/internal/state"
)

// The status is needed most when the servers do not respond, so every step that depends
// on them has a short timeout, after which the agent reports what it knows.
const (
	statusTokenTimeout  = 1200 * time.Millisecond // resolving the token
	statusLeaderTimeout = 500 * time.Millisecond  // a server asking the leader about the other servers
	statusServerTimeout = 2 * time.Second         // a client agent asking a server
)

// unresponsiveAfter is how long a server may be silent toward the leader before it
// counts as unreachable.
const unresponsiveAfter = 3 * time.Second

func (a *API) diagnosisRoutes() []route {
	return []route{
		{path: "/v1/agent/status", audience: anyone, local: true, crossDC: true, resolvesToken: true,
			methods: get("service", perInstanceRead, a.agentStatus)},
	}
}

// agentStatus reports what is failing in the datacenter. It works without a leader.
func (a *API) agentStatus(c *call) (any, error) {
	in := diagnosis.Input{Cluster: a.cfg.Cluster(), Service: c.params.text("service")}
	if c.params.has("service") && in.Service == "" {
		return nil, Invalidf("Missing service name: give ?service a value or omit it")
	}
	if err := a.resolveStatusToken(c); err != nil {
		return nil, err
	}
	in.Caller = c.caller
	if a.cfg.Store != nil {
		a.addServerState(c.r.Context(), &in)
	} else if resp := a.statusFromServer(c); resp != nil {
		return relayedResponse{resp}, nil
	}
	s := diagnosis.Diagnose(in)
	s.Datacenter, s.Time = a.cfg.Datacenter, a.timeAgo(0)
	c.recordFiltered(!s.Filtered)
	return s, nil
}

// resolveStatusToken sets c.caller. A token that cannot be checked in time gets no
// permissions, which still leaves the numbers that describe the quorum.
func (a *API) resolveStatusToken(c *call) (err error) {
	if !a.cfg.Access.ChecksTokens() {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), statusTokenTimeout)
	defer cancel()
	c.caller, err = a.cfg.Access.LocalCaller(ctx, access.CredentialOf(c.r))
	if errors.Is(err, access.ErrUnresolved) || errors.Is(err, context.DeadlineExceeded) {
		c.caller, err = &acl.Caller{}, nil
	}
	return err
}

// addServerState adds this server's catalog, if it may serve it, and the leader's
// knowledge of the other servers, if the leader responds in time.
func (a *API) addServerState(ctx context.Context, in *diagnosis.Input) {
	ctx, cancel := context.WithTimeout(ctx, statusLeaderTimeout)
	defer cancel()
	if _, age := a.cfg.Store.Contact(); age != server.UnknownAge && a.cfg.Store.Barrier(ctx, state.Stale) == nil {
		v := a.cfg.Store.View()
		in.Catalog = v.Catalog
		in.Since = func(c *catalog.Check) time.Time {
			e, _ := v.LastCheckEvent(c)
			return e.Time
		}
	}
	if in.Leader == "" {
		return
	}
	health, _ := a.cfg.Store.ServerHealth(ctx) // without it, gossip decides
	for _, s := range health.Servers {
		if s.LastContact > unresponsiveAfter {
			in.Unresponsive = append(in.Unresponsive, s.ID)
		}
	}
}

// statusFromServer returns a server's response to the request that a client agent has
// received, or nil if the agent must rely on its own view.
func (a *API) statusFromServer(c *call) (resp *inprocess.Response) {
	ctx, cancel := context.WithTimeout(c.r.Context(), statusServerTimeout)
	defer cancel()
	_, r := c.cacheKey()
	// Servers do not know this agent's recovery token, so they name no nodes.
	isRecovery := c.caller != nil && c.caller.IsRecovery()
	if isRecovery {
		r = access.Credential{}.ApplyTo(r)
	}
	// A server without a leader may be on the minority side of a partition. Its response
	// makes the agent prefer another server, so a second request is worthwhile.
	for range 2 {
		next, err := inprocess.Do(ctx, a.cfg.Forward, r, maxCachedBody)
		if err != nil || next.Status >= http.StatusInternalServerError {
			break
		}
		var s struct{ Quorum Quorum }
		if json.Unmarshal(next.Body, &s) != nil || s.Quorum.OK {
			return next
		}
		if !isRecovery {
			resp = next
		}
	}
	return resp
}
