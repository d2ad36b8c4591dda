package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/miekg/dns"
)

// bareCommand is the argument that makes a child process of bench serve the bare
// handlers. These return constant responses, to show the cost of the HTTP and DNS
// libraries alone.
const bareCommand = "serve-bare"

// startBare starts the bare handlers in their own process.
func (c *cluster) startBare(ctx context.Context) error {
	httpAddr, err1 := freeAddr()
	dnsAddr, err2 := freeAddr()
	self, err3 := os.Executable()
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	if err := c.spawn("bare", false, self, bareCommand, httpAddr, dnsAddr); err != nil {
		return err
	}
	c.http, c.dns = []string{httpAddr}, []string{dnsAddr}
	return eventually(ctx, func() error {
		_, err := requestOnce(httpAddr, "GET", "/", nil)
		return errors.Join(err, c.checkRunning())
	})
}

// serveBare serves constant HTTP and DNS responses until either server fails.
func serveBare(httpAddr, dnsAddr string) error {
	failed := make(chan error, 2)
	go func() { failed <- http.ListenAndServe(httpAddr, http.HandlerFunc(bareHTTP)) }()
	go func() { failed <- dns.ListenAndServe(dnsAddr, "udp", dns.HandlerFunc(bareDNS)) }()
	return <-failed
}

// bareKV has the same size as a kv-get response.
var bareKV = fmt.Appendf(nil, `[{"LockIndex":0,"Key":"bench/kv/999","Flags":0,"Value":"%088d","CreateIndex":1000,"ModifyIndex":1000}]`, 0)

// bareHealth has the same size as a health response.
var bareHealth = fmt.Appendf(nil, "[%q,%04488d]", serviceName, 0)

func bareHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if strings.HasPrefix(r.URL.Path, "/v1/health/") {
		w.Header().Set("Content-Length", strconv.Itoa(len(bareHealth)))
		w.Write(bareHealth)
		return
	}
	w.Write(bareKV)
}

// bareDNS returns the same five instances as an agent would, without looking them up.
func bareDNS(w dns.ResponseWriter, q *dns.Msg) {
	r := new(dns.Msg).SetReply(q)
	r.Compress = true
	name := q.Question[0].Name
	for i := range numInstances {
		ip := net.IPv4(10, 99, 0, byte(i+1)).To4()
		if q.Question[0].Qtype == dns.TypeA {
			r.Answer = append(r.Answer, &dns.A{Hdr: bareHeader(name, dns.TypeA), A: ip})
			continue
		}
		node := fmt.Sprintf("bench-%d.node.dc1.consul.", i)
		r.Answer = append(r.Answer, &dns.SRV{
			Hdr: bareHeader(name, dns.TypeSRV), Priority: 1, Weight: 1, Port: 8080, Target: node,
		})
		r.Extra = append(r.Extra, &dns.A{Hdr: bareHeader(node, dns.TypeA), A: ip})
	}
	if opt := q.IsEdns0(); opt != nil {
		r.SetEdns0(4096, opt.Do())
	}
	w.WriteMsg(r)
}

func bareHeader(name string, rrtype uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: rrtype, Class: dns.ClassINET}
}
