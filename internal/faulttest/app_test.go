package faulttest

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"github.com/miekg/dns"

	"praetor/internal/agent/pki"
	"praetor/internal/lib/network/memnet"
)

// app is a machine that hosts the external services that agents connect to: a web
// server for health checks and an identity provider's keys, and a recursive DNS server.
type app struct {
	addr  netip.Addr
	host  *memnet.Host
	pages sync.Map // URL path -> page
	web   *http.Server
}

type page struct {
	status int
	body   string
}

// recursedAddress is the address that the recursive DNS server returns for every name.
const recursedAddress = "192.0.2.53"

func startApp(n *memnet.Net, addr netip.Addr) *app {
	a := &app{addr: addr, host: n.Boot(addr)}
	a.web = &http.Server{Handler: a, ErrorLog: log.New(io.Discard, "", 0)}
	go a.web.Serve(must(a.host.Listen("tcp", addr.String()+":80")))
	cert := must(pki.NewCA(pki.Request{Name: "app", Lifetime: certificateLifetime})) // self-signed
	go a.web.Serve(tls.NewListener(must(a.host.Listen("tcp", addr.String()+":443")), &tls.Config{Certificates: []tls.Certificate{*cert}}))
	go dns.ActivateAndServe(must(a.host.Listen("tcp", addr.String()+":53")), nil, a)
	go dns.ActivateAndServe(nil, must(a.host.ListenUDP(netip.AddrPortFrom(addr, 53))), a)
	return a
}

// serve sets the response for a path, and returns its URL.
func (a *app) serve(path string, status int, body string) string {
	a.pages.Store("/"+path, page{status, body})
	return "http://" + a.addr.String() + "/" + path
}

func (a *app) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p, _ := a.pages.LoadOrStore(r.URL.Path, page{status: http.StatusNotFound})
	w.WriteHeader(p.(page).status)
	io.WriteString(w, p.(page).body)
}

func (a *app) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	r := new(dns.Msg).SetReply(q)
	r.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(recursedAddress)}}
	w.WriteMsg(r)
}

func (a *app) stop() {
	a.web.Close()
	a.host.Kill()
}
