package ui

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"praetor/internal/lib/early"
)

// PageHeader is a header that the page adds to what it writes. A page of another
// site cannot: its browser would first ask the agent, which does not allow it.
const PageHeader = "X-Praetor-Page"

// guard refuses writes that the page of another site sends through the browser of
// somebody who can reach the agent. Programs are not concerned: only browsers
// send the header Origin.
type guard struct {
	cfg  Config
	next http.Handler
}

// ServeHTTP implements http.Handler.
func (g guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if g.isCrossSiteWrite(r) {
		early.Reject(w, r, "Access is restricted: a web page of "+r.Header.Get("Origin")+" may not write to this agent", http.StatusForbidden)
		return
	}
	g.next.ServeHTTP(w, r)
}

// isCrossSiteWrite reports whether a request is a write by a page that is not the agent's.
//
// A proxy in front may change Host, so the page is also known by its own header.
// Who has configured Access-Control-Allow-Origin wants other sites to write.
func (g guard) isCrossSiteWrite(r *http.Request) bool {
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

func (g guard) allowsCrossOrigin() bool {
	for name := range g.cfg.Headers {
		if strings.EqualFold(name, "Access-Control-Allow-Origin") {
			return true
		}
	}
	return false
}

// isDNSRebinding reports whether a request came to a loopback address under a name that
// is not this machine's. A site can have its own name resolve to 127.0.0.1, and its
// page then counts as the agent's for the browser.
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
