package faulttest

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"

	"github.com/miekg/dns"

	"praetor/internal/agent/pki"
	"praetor/internal/lib/network/memnet"
)

// externalHost is a machine that runs the external services that agents connect to: a
// recursive DNS server, and a web server that serves health check targets and an
// identity provider's keys.
type externalHost struct {
	addr  netip.Addr
	host  *memnet.Host
	pages sync.Map // URL path -> page
	web   *http.Server
}

type page struct {
	status int
	body   string
}

// recursedAddress is the address that the recursive DNS server returns for every name,
// unless its first label is missing, broken, silent or large.
const recursedAddress = "192.0.2.53"

func startExternalHost(n *memnet.Net, addr netip.Addr) *externalHost {
	h := &externalHost{addr: addr, host: n.Boot(addr)}
	h.web = &http.Server{Handler: h, ErrorLog: log.New(io.Discard, "", 0)}
	go h.web.Serve(must(h.host.Listen("tcp", addr.String()+":80")))
	cert := must(pki.NewCA(pki.Request{Name: "app", Lifetime: certificateLifetime})) // self-signed
	go h.web.Serve(tls.NewListener(must(h.host.Listen("tcp", addr.String()+":443")), &tls.Config{Certificates: []tls.Certificate{*cert}}))
	go dns.ActivateAndServe(must(h.host.Listen("tcp", addr.String()+":53")), nil, h)
	go dns.ActivateAndServe(nil, must(h.host.ListenUDP(netip.AddrPortFrom(addr, 53))), h)
	return h
}

// setPage sets the response for a path, and returns its URL.
func (h *externalHost) setPage(path string, status int, body string) string {
	h.pages.Store("/"+path, page{status, body})
	return "http://" + h.addr.String() + "/" + path
}

func (h *externalHost) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p, _ := h.pages.LoadOrStore(r.URL.Path, page{status: http.StatusNotFound})
	w.WriteHeader(p.(page).status)
	io.WriteString(w, p.(page).body)
}

func (h *externalHost) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	r := new(dns.Msg).SetReply(q)
	r.Answer = []dns.RR{
		&dns.A{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(recursedAddress)},
	}
	switch label, _, _ := strings.Cut(q.Question[0].Name, "."); label {
	case "missing":
		r.Answer, r.Rcode = nil, dns.RcodeNameError
	case "broken":
		r.Answer, r.Rcode = nil, dns.RcodeServerFailure
	case "silent":
		return
	case "large":
		for i := range 99 {
			r.Answer = append(r.Answer, &dns.A{Hdr: *r.Answer[0].Header(), A: net.IPv4(198, 51, 100, byte(i))})
		}
		if w.LocalAddr().Network() == "udp" {
			r.Truncate(dns.MinMsgSize)
		}
	}
	if q.Question[0].Qtype != dns.TypeA {
		r.Answer = nil
	}
	w.WriteMsg(r)
}

func (h *externalHost) stop() {
	h.web.Close()
	h.host.Kill()
}
