package ui

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"praetor/internal/header"
	"praetor/internal/lib/early"
)

// PageHeader is a header that the web UI adds to its write requests. A page on another
// site cannot add it, because the browser would first send a CORS preflight request,
// which the agent does not approve.
const PageHeader = header.Page

// csrfGuard protects against cross-site request forgery: it rejects writes that another
// site's page sends through the browser of a user who can reach the agent. Other
// clients are unaffected, because only browsers send the Origin header.
type csrfGuard struct {
	cfg  Config
	next http.Handler
}

// ServeHTTP implements http.Handler.
func (g csrfGuard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if g.isCrossSiteWrite(r) {
		early.Reject(w, r, "Access is restricted: a web page from "+r.Header.Get("Origin")+
			" may not write to this agent", http.StatusForbidden)
		return
	}
	g.next.ServeHTTP(w, r)
}

// isCrossSiteWrite reports whether r is a write from a page that the agent did not
// serve.
//
// A reverse proxy may change Host, so the UI is also recognized by PageHeader. If
// Access-Control-Allow-Origin is configured, the operator intends other sites to write.
func (g csrfGuard) isCrossSiteWrite(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return false
	}
	if origin == "" || g.allowsCrossOrigin() {
		return false
	}
	if g.cfg.Local && isDNSRebinding(r) {
		return true
	}
	originURL, err := url.Parse(origin)
	same := err == nil && strings.EqualFold(originURL.Host, r.Host)
	return !same && r.Header.Get("Sec-Fetch-Site") != "same-origin" && r.Header.Get(PageHeader) == ""
}

func (g csrfGuard) allowsCrossOrigin() bool {
	for name := range g.cfg.Headers {
		if strings.EqualFold(name, "Access-Control-Allow-Origin") {
			return true
		}
	}
	return false
}

// isDNSRebinding reports whether r reached a loopback address under a host name that
// does not belong to this machine. A site can make its own name resolve to 127.0.0.1,
// and the browser then treats its page as same-origin with the agent.
func isDNSRebinding(r *http.Request) bool {
	addr, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if addr == nil {
		return false
	}
	local, err := netip.ParseAddrPort(addr.String())
	if err != nil || !local.Addr().Unmap().IsLoopback() {
		return false
	}
	host := (&url.URL{Host: r.Host}).Hostname()
	_, err = netip.ParseAddr(host)
	return err != nil && host != "localhost" && !strings.HasSuffix(host, ".localhost")
}
