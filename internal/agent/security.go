package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"praetor/internal/datadir"
	"praetor/internal/lib/slowlock"
	"praetor/internal/security"
	"praetor/internal/state"
)

// enforcer applies the cluster's security mode, which package security decides, to this agent.
type enforcer struct {
	current atomic.Pointer[enforced]
	changed chan struct{} // asks storeSecurity to write current to disk
}

// enforced is a security mode and what follows from it.
type enforced struct {
	security.Record
	refusal error // why this server serves no data, or nil
}

// securitySettings returns the requirements in this agent's own configuration.
func (a *Agent) securitySettings() security.Settings {
	c := a.cfg.ACL
	return security.Settings{
		Mode: security.Tokens.If(c.Enabled) | security.Deny.If(c.Enabled &&
			c.DefaultPolicy == "deny") | a.trust.Requirements(),
		ACLUnset: !c.Enabled && !c.ExplicitlyDisabled,
	}
}

// enforce makes r the security mode. It does not block, and calls must not overlap.
func (a *Agent) enforce(r security.Record) {
	old, own := a.enforcer.current.Load(), a.securitySettings()
	next := &enforced{Record: r}
	if a.cfg.Server.Enabled && own.MustRefuse(r.Mode) {
		alternative := "or, on all servers, set acl.enabled = false if you intend to disable ACLs"
		if file := a.data.Path(datadir.Security); r.Voters == nil && file != "" {
			alternative += ", and remove " + file + " if this server does not belong to that cluster"
		} else if !own.ACLUnset {
			alternative = "it also serves again once the other running servers have ACLs disabled"
		}
		next.refusal = fmt.Errorf("this server serves no data because it has no ACLs, but its cluster checks tokens, "+
			"according to %s. Give it the other servers' acl settings, and restart it with %s; %s",
			a.sourceOf(r, security.Tokens), r.Mode.ACLAdvice(), alternative)
	}
	a.enforcer.current.Store(next)
	a.trust.SetMode(r.Mode)
	a.gossipGuard.SetRejectPlaintext(r.Mode.Has(security.Key))
	a.aclGuard.SetForceDeny(r.Mode.Has(security.Deny))
	slowlock.Wake(a.enforcer.changed)
	switch missing := r.Mode &^ own.Mode; {
	case next.refusal != nil && (old == nil || old.refusal == nil || old.refusal.Error() != next.refusal.Error()):
		a.log.Error("security: " + next.refusal.Error())
	case old != nil && old.Mode == r.Mode:
	case old != nil && !r.Mode.Has(old.Mode):
		a.log.Warn("security: the cluster's mode has become weaker", "mode", r.Mode, "dropped", old.Mode&^r.Mode)
	case missing != 0 && a.cfg.Server.Enabled || missing&(security.Deny|security.Key) != 0:
		a.log.Warn("security: the cluster's mode has settings that this agent lacks; the agent enforces them where it can",
			"mode", r.Mode, "missing", missing, "source", a.sourceOf(r, missing))
	case old != nil:
		a.log.Info("security: the cluster's mode has changed", "mode", r.Mode)
	}
}

// sourceOf names the voters that have some of the given requirements or, if none is known, where
// else the mode comes from.
func (a *Agent) sourceOf(r security.Record, requirements security.Mode) string {
	var names []string
	for _, v := range r.Voters {
		if v.Mode&requirements != 0 && a.server != nil && a.server.driver != nil {
			if name := a.server.memberName(v.ID); name != v.ID {
				names = append(names, name)
			}
		}
	}
	file := a.data.Path(datadir.Security)
	if r.Voters != nil && file != "" {
		file = "the voters' earlier settings, of which there is a copy in " + file
	}
	return cmp.Or(strings.Join(names, ", "), file, "the servers")
}

// securityFile is the format of datadir.Security. Release a62e9952 reads and writes only the
// first two fields, which for it hold the strictest settings among the other servers.
type securityFile struct {
	ACL     int    // aclDenies if the default policy is deny
	Demands string // the requirements for connections, as security.Mode letters
	Format  int    // securityFormat; absent in version 1
	Record  security.Record
}

const (
	securityFormat = 2
	aclDenies      = 3
)

// loadSecurity enforces the mode that the agent knew before its restart.
func (a *Agent) loadSecurity() error {
	var file securityFile
	if _, err := a.data.Load(datadir.Security, func(b []byte) error { return json.Unmarshal(b, &file) }); err != nil {
		return err
	}
	if file.Format < securityFormat {
		inUse, _ := a.data.Read(datadir.ACLInUse)
		file.Record.Mode = security.Tokens.If(strings.TrimSpace(string(inUse)) == "true") |
			security.ACL.If(file.ACL == aclDenies) | security.ParseLetters(file.Demands)
	}
	a.enforcer.changed = make(chan struct{}, 1)
	a.enforce(file.Record)
	return nil
}

// storeSecurity writes the mode to disk whenever it changes, until ctx is canceled.
func (a *Agent) storeSecurity(ctx context.Context) {
	for {
		select {
		case <-a.enforcer.changed:
		case <-ctx.Done():
			select {
			case <-a.enforcer.changed: // store the last change before stopping
			default:
				return
			}
		}
		r := a.enforcer.current.Load().Record
		if r.Mode == 0 && !a.data.Has(datadir.Security) && !a.data.Has(datadir.ACLInUse) {
			continue
		}
		file := securityFile{Demands: (r.Mode & security.Transport).Letters(), Format: securityFormat, Record: r}
		if r.Mode.Has(security.Deny) {
			file.ACL = aclDenies
		}
		text, _ := json.Marshal(file) // cannot fail for numbers and strings
		err := a.data.Write(datadir.Security, text)
		if err == nil && a.data.Has(datadir.ACLInUse) {
			err = a.data.Remove(datadir.ACLInUse)
		}
		if err != nil {
			a.log.Warn("security: cannot store the cluster's mode; after a restart, this agent must learn it again", "error", err)
		}
	}
}

// aclRefusal returns an error if this server must serve no data, because its cluster checks
// tokens and it cannot.
func (a *Agent) aclRefusal() error { return a.enforcer.current.Load().refusal }

// withACLRefusal rejects user requests while aclRefusal returns an error. The routes under
// /v1/status are exempt because they never require a token.
func (a *Agent) withACLRefusal(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := a.aclRefusal(); err != nil && !strings.HasPrefix(a.routes.Resolve(r), "/v1/status/") {
			http.Error(w, "Permission denied: "+err.Error(), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// refusingStore fails the reads that were admitted before a refusal began.
type refusingStore struct {
	*driver
	refusal func() error
}

// Barrier implements state.Replica.
func (s refusingStore) Barrier(ctx context.Context, mode state.ReadMode) error {
	return cmp.Or(s.driver.Barrier(ctx, mode), s.refusal()) // order matters: catching up may change the mode
}
