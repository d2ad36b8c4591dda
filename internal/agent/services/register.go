package services

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/agent/loop"
	"praetor/internal/agent/services/definition"
	"praetor/internal/datadir"
	"praetor/internal/localcatalog"
)

var _ api.Registry = (*Registry)(nil)

// Services implements api.Registry.
func (r *Registry) Services() (list []*catalog.Service) {
	r.loop.Call(r.ctx, func(time.Duration) { list = r.services() })
	return list
}

// WatchServices implements api.Registry.
func (r *Registry) WatchServices() (list []*catalog.Service, changed <-chan struct{}) {
	r.loop.Call(r.ctx, func(time.Duration) {
		r.wakeWatchers()
		if r.watch == nil {
			r.watch = &serviceWatch{r.services(), r.state.ServicesVersion(), make(chan struct{})}
		}
		list, changed = r.watch.seen, r.watch.changed
	})
	return list, changed
}

// IsUp calls localcatalog.State.IsUp.
func (r *Registry) IsUp(s *catalog.Service) (up bool) {
	r.loop.Call(r.ctx, func(time.Duration) { up = r.state.IsUp(s) })
	return up
}

// Checks implements api.Registry.
func (r *Registry) Checks() []*catalog.Check {
	var out []*catalog.Check
	r.loop.Call(r.ctx, func(time.Duration) {
		for _, c := range r.state.Checks() {
			out = append(out, &c.Check)
		}
	})
	return out
}

// apiErr converts an error from package localcatalog to an API error of the matching kind.
func apiErr(err error) error {
	switch _, unknown := errors.AsType[*localcatalog.UnknownError](err); {
	case err == nil, errors.Is(err, loop.ErrStopped), errors.Is(err, context.Canceled),
		errors.Is(err, context.DeadlineExceeded):
		return err
	case unknown:
		return api.NotFoundf("%v", err)
	}
	return api.Invalidf("%v", err)
}

// RegisterService implements api.Registry.
func (r *Registry) RegisterService(ctx context.Context, def api.ServiceDefinition, replaceChecks bool) error {
	d, warnings, err := definition.Service(def, localcatalog.FromAPI)
	if err != nil {
		return api.Invalidf("%v", err)
	}
	if err := r.checkScriptsAllowed(d.Checks...); err != nil {
		return err
	}
	d.Token = requestToken(ctx)
	for i := range d.Checks {
		d.Checks[i].Token = d.Token
	}
	files, err := encodeServiceFiles(d)
	if err != nil {
		return api.Invalidf("%v", err)
	}
	defer r.awaitCatalog(ctx, cmp.Or(def.ID, def.Name)) // deferred first, so it runs after the unlock
	r.definitionMu.Lock()
	defer r.definitionMu.Unlock()
	var removed []string
	admit := func() error { _, err := r.state.AdmitService(d); return err }
	err = r.storeAndApply(ctx, files, admit, func(now time.Duration) error {
		err := r.state.AddService(now, d, replaceChecks)
		removed = r.state.TakeRemovedChecks()
		return err
	})
	if err != nil {
		return err
	}
	for _, w := range warnings {
		r.log.Warn("agent: " + w)
	}
	r.log.Debug("agent: registered a service", "service", cmp.Or(def.ID, def.Name))
	r.removeFiles(datadir.Checks, removed...)
	return nil
}

// DeregisterService implements api.Registry.
func (r *Registry) DeregisterService(ctx context.Context, id string) error {
	defer r.awaitCatalog(ctx, id)
	r.definitionMu.Lock()
	defer r.definitionMu.Unlock()
	var removed []string
	err := r.removeAndApply(datadir.Services, id, func(now time.Duration) error {
		err := r.state.RemoveService(now, id)
		removed = r.state.TakeRemovedChecks()
		return err
	})
	if err == nil {
		r.removeServiceFiles(id, removed)
	}
	return err
}

// RegisterCheck implements api.Registry.
func (r *Registry) RegisterCheck(ctx context.Context, def api.CheckDefinition) error {
	d, _, err := definition.Check(def, localcatalog.FromAPI)
	if err != nil {
		return api.Invalidf("%v", err)
	}
	if err := r.checkScriptsAllowed(d); err != nil {
		return err
	}
	d.Token = requestToken(ctx)
	b, err := localcatalog.EncodeCheck(d)
	if err != nil {
		return api.Invalidf("%v", err)
	}
	defer r.awaitCatalog(ctx, d.ServiceID)
	r.definitionMu.Lock()
	defer r.definitionMu.Unlock()
	return r.addCheck(ctx, d, definitionFile(datadir.Checks, d.ID, b))
}

// addCheck stores a check in file and adds it. The caller must hold r.definitionMu.
func (r *Registry) addCheck(ctx context.Context, d localcatalog.Check, file datadir.Content) error {
	admit := func() error {
		_, err := r.state.AdmitCheck(d)
		if unknown, ok := errors.AsType[*localcatalog.UnknownError](err); ok && localcatalog.IsMaintenance(d.ID) {
			return unknown // the request names the service, not the check
		}
		return err
	}
	return r.storeAndApply(ctx, []datadir.Content{file}, admit,
		func(now time.Duration) error { return r.state.AddCheck(now, d) })
}

// checkScriptsAllowed rejects script checks registered over HTTP unless the
// configuration allows them. Otherwise anyone who can reach the port could run
// arbitrary commands (Consul issues 3087 and 4711).
func (r *Registry) checkScriptsAllowed(checks ...localcatalog.Check) error {
	runsCommand := func(c localcatalog.Check) bool { return c.Probe.Kind.RunsCommand() }
	if slices.ContainsFunc(checks, runsCommand) && !r.allowScripts {
		return api.Invalidf("script checks over HTTP are disabled on this agent: start it with -enable-script-checks, or define the check in a file")
	}
	return nil
}

// DeregisterCheck implements api.Registry.
func (r *Registry) DeregisterCheck(ctx context.Context, id string) error {
	r.definitionMu.Lock()
	defer r.definitionMu.Unlock()
	var removed []string
	err := r.removeAndApply(datadir.Checks, id, func(now time.Duration) error {
		err := r.state.RemoveCheck(now, id)
		removed = r.state.TakeRemovedChecks()
		return err
	})
	if err == nil {
		r.removeFiles(datadir.Checks, removed...)
	}
	return err
}

// UpdateTTL implements api.Registry.
func (r *Registry) UpdateTTL(ctx context.Context, id, status, output string) error {
	return apiErr(r.loop.Do(ctx, func(now time.Duration) error { return r.state.ReportTTL(now, id, status, output) }))
}

// Maintenance implements api.Registry.
func (r *Registry) Maintenance(ctx context.Context, service string, on bool, reason string) error {
	check := localcatalog.MaintenanceCheck(service, reason)
	check.Token = requestToken(ctx)
	b, err := localcatalog.EncodeCheck(check)
	if err != nil {
		return api.Invalidf("%v", err)
	}
	defer r.awaitCatalog(ctx, service)
	r.definitionMu.Lock()
	defer r.definitionMu.Unlock()
	if on {
		err = r.addCheck(ctx, check, definitionFile(datadir.Maintenance, service, b))
	} else {
		err = r.removeAndApply(datadir.Maintenance, service, func(now time.Duration) error {
			return r.state.SetMaintenance(now, service, false, reason)
		})
	}
	if err != nil {
		return err
	}
	r.log.Info("agent: maintenance mode changed",
		"enabled", on, "service", cmp.Or(service, "(the whole node)"), "reason", reason)
	return nil
}

// services returns the services as they should appear in the catalog.
func (r *Registry) services() (list []*catalog.Service) {
	for _, s := range r.state.Services() {
		list = append(list, &s.Service)
	}
	return list
}

// serviceWatch wakes callers that are waiting for the services to differ from seen.
type serviceWatch struct {
	seen    []*catalog.Service
	version uint64 // the state's version when seen was taken
	changed chan struct{}
}

// wakeWatchers wakes the waiting callers if the services have changed.
func (r *Registry) wakeWatchers() {
	if r.watch != nil && r.watch.version != r.state.ServicesVersion() {
		close(r.watch.changed)
		r.watch = nil
	}
}
