package agent

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"praetor/internal/agent/config"
	"praetor/internal/header"
	"praetor/internal/lib/early"
)

// httpAccess decides whether a listener passes a request on to the API. It applies only
// to requests that come directly from users. A server does not recheck a request
// forwarded by a client agent, because it sees the agent's address rather than the
// user's.
type httpAccess struct {
	cfg     config.HTTP
	resolve func(*http.Request) string // see api.API.Resolve
	next    http.Handler
}

// ServeHTTP implements http.Handler.
func (h httpAccess) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for name, value := range h.cfg.Headers {
		w.Header().Set(name, value)
	}
	for _, prefix := range h.cfg.BlockedEndpoints {
		if hasBlockedPrefix(prefix, r.URL.Path) || hasBlockedPrefix(prefix, h.resolve(r)) {
			early.Reject(w, r, "Endpoint is blocked by agent configuration", http.StatusForbidden)
			return
		}
	}
	if !h.allowsWrite(r) {
		early.Reject(w, r, fmt.Sprintf("Access is restricted: this agent does not accept %s requests from %s (http_config.allow_write_http_from)",
			r.Method, r.RemoteAddr), http.StatusForbidden)
		return
	}
	for name := range r.Header {
		if header.IsPrivate(name) { // agents trust these headers, so users must not set them
			r = r.Clone(r.Context())
			maps.DeleteFunc(r.Header, func(name string, _ []string) bool { return header.IsPrivate(name) })
			break
		}
	}
	h.next.ServeHTTP(w, r)
}

// hasBlockedPrefix reports whether path starts with prefix, ignoring repeated slashes.
// KV paths are case-sensitive. All other paths are compared without regard to case,
// because catalog names are case-insensitive.
func hasBlockedPrefix(prefix, path string) bool {
	prefix, path = repeatedSlashes.ReplaceAllString(prefix, "/"), repeatedSlashes.ReplaceAllString(path, "/")
	if !strings.HasPrefix(path, "/v1/kv/") {
		prefix, path = strings.ToLower(prefix), strings.ToLower(path)
	}
	return strings.HasPrefix(path, prefix)
}

var repeatedSlashes = regexp.MustCompile(`//+`)

// allowsWrite reports whether r is a read or comes from a network that is allowed to
// write.
func (h httpAccess) allowsWrite(r *http.Request) bool {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return true
	}
	if len(h.cfg.AllowWriteFrom) == 0 {
		return true
	}
	sources := sourceAddrs(r.RemoteAddr)
	return slices.ContainsFunc(h.cfg.AllowWriteFrom, func(p netip.Prefix) bool {
		return slices.ContainsFunc(sources, p.Contains)
	})
}

// sourceAddrs returns the addresses that a request is treated as coming from: the
// client's address for TCP, and the loopback addresses for a Unix socket, which only
// this host can reach.
func sourceAddrs(remote string) []netip.Addr {
	if addr, err := netip.ParseAddrPort(remote); err == nil {
		return []netip.Addr{addr.Addr().Unmap().WithZone("")}
	}
	return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
}
