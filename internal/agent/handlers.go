package agent

import (
	"bytes"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"praetor/api"
	"praetor/internal/agent/config"
	"praetor/internal/agent/lookup"
	"praetor/internal/agent/transport"
	"praetor/internal/lib/inprocess"
	"praetor/internal/lib/pace"
	"praetor/internal/state"
	"praetor/ui"
)

// userHandler returns the handler for the HTTP and HTTPS ports and the Unix sockets.
func (a *Agent) userHandler(cfg config.HTTP) http.Handler {
	return chain([]layer{
		// Rejects cross-site writes and serves the web UI, whose stream passes through the rest.
		func(h http.Handler) http.Handler { return ui.New(a.uiConfig(), h) },
		// Applies http_config, and removes the private headers.
		func(h http.Handler) http.Handler { return httpAccess{cfg, a.routes.Resolve, h} },
		// Rejects everything if the cluster checks tokens and this server cannot.
		a.withACLRefusal,
		// Adds the default token.
		a.withUserTokens,
		// Serves /debug/pprof/.
		func(h http.Handler) http.Handler {
			return withProfiles(func() bool { return a.currentConfig().HTTP.Debug }, a.authorizeProfile, h)
		},
		// Requests WAN addresses for other datacenters.
		onlyIf(a.cfg.Addresses.TranslateWAN, func(h http.Handler) http.Handler {
			return api.TranslateAddresses(a.cfg.Node.Datacenter, h)
		}),
	}, a.routes)
}

// RoundTrip serves a read for the process's own watches and statsd reports, which need no
// port or certificate. No endpoint is blocked for them.
func (a *Agent) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Body = http.NoBody
	resp, err := inprocess.Do(r.Context(), a.own, r, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: resp.Status, Header: resp.Header, Body: io.NopCloser(bytes.NewReader(resp.Body)), Request: r,
	}, nil
}

// serverPortHandler returns the handler for the requests of other agents. The port has
// already authenticated the connection, and marked a request from another datacenter.
func (a *serverAgent) serverPortHandler() http.Handler {
	lookups := lookup.Handler(a.lookupStore, a.lookupStore.Datacenter, a.opts.Rand)
	return chain([]layer{
		// Rejects agents that expect another cluster or epoch.
		func(h http.Handler) http.Handler { return transport.RequireOwnCluster(a.driver.core.Status, h) },
		// Rejects a cluster that claims another one's datacenter name.
		a.federation.RequireAcceptedCluster,
		// Rejects agents that need their tokens checked.
		onlyIf(a.aclGuard == nil, func(h http.Handler) http.Handler { return transport.WithoutACLs(a.aclRefusal, h) }),
		// Serves probes, and tells the agent if there is no leader.
		func(h http.Handler) http.Handler { return transport.ReportLeader(a.leaderAndAge, h) },
		// Keeps a flood of requests from delaying Raft.
		withPacing,
		// Resolves and exports tokens.
		onlyIf(a.aclGuard != nil, a.aclGuard.InternalHandler),
	}, transport.Handler(http.HandlerFunc(a.routes.ServeForwarded), a.cluster, lookups))
}

// withPacing paces the requests that only the server port serves. The API paces its own.
func withPacing(h http.Handler) http.Handler {
	reads, writes := pace.NewLane(), pace.NewLane()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		lane := reads
		if r.Method != http.MethodGet {
			lane = writes
		}
		if strings.HasPrefix(r.URL.Path, "/v1/") || lane.Enter() {
			h.ServeHTTP(w, r)
		} else {
			http.Error(w, state.ErrBusy.Error(), http.StatusTooManyRequests)
		}
	})
}

// leaderAndAge returns the leader's address, or "", and how long it has been known.
func (a *serverAgent) leaderAndAge() (string, time.Duration) {
	st := a.driver.core.Status()
	return st.Address, a.driver.Now() - st.LeaderSince
}

// A layer returns a handler that serves or rejects a request, or passes it to next.
type layer func(next http.Handler) http.Handler

// chain returns a handler that passes a request through the layers, in order, and then to h.
func chain(layers []layer, h http.Handler) http.Handler {
	for _, l := range slices.Backward(layers) {
		if l != nil {
			h = l(h)
		}
	}
	return h
}

func onlyIf(enabled bool, l layer) layer {
	if !enabled {
		return nil
	}
	return l
}
