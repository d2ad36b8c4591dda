package faulttest

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/lib/network/memnet"
)

// The bulk data is two keys, whose JSON exceeds a megabyte, and the service "bulk".
const (
	bulkKeys      = "bulk/"
	bulkValueSize = 500_000
	bulkInstances = 60
)

// storeBulkData writes the bulk data and returns the keys' value, which does not compress.
func (in *incident) storeBulkData() (value string) {
	b := make([]byte, bulkValueSize)
	rand.NewChaCha8(in.random.Seed()).Read(b)
	b[0], b[len(b)-1] = '<', '>' // wantBody trims white space
	leader := in.viaAgent(in.leader)
	leader.put("kv/"+bulkKeys+"0", string(b))
	leader.put("kv/"+bulkKeys+"1", string(b))
	leader.registerMany(bulkInstances, func(i int) object {
		return object{"Service": "bulk", "Address": fmt.Sprint("192.0.2.", i+1), "Meta": object{"padding": strings.Repeat("x", 500)}}
	})
	in.sleep(time.Second) // for stale reads
	return string(b)
}

// registerMany registers n instances on the node "many" in one transaction.
func (u *user) registerMany(n int, instance func(i int) object) {
	ops := []object{{"Node": object{"Verb": "set", "Node": object{"Node": "many", "Address": "192.0.2.200"}}}}
	for i := range n {
		service := instance(i)
		service["ID"] = fmt.Sprint(service["Service"], "-", i)
		ops = append(ops, object{"Service": object{"Verb": "set", "Node": "many", "Service": service}})
	}
	u.put("txn", ops)
}

// client returns a client agent of the incident's datacenter.
func (in *incident) client() *node { return in.dc.nodes[len(in.dc.nodes)-1] }

// slowestLink is 400 kbit/s, in bytes per second.
const slowestLink = 50_000

// socketBuffer is about what Linux buffers for a connection on a slow link.
const socketBuffer = 64 << 10

// bulkLink returns a rule that slows the responses from a server port.
func bulkLink(bandwidth int) memnet.Rule {
	return memnet.Rule{FromPort: 8300, Bandwidth: bandwidth, Buffer: socketBuffer}
}

// hasJSONItems returns a function that reports whether a body is valid JSON in which the
// field name occurs n times.
func hasJSONItems(name string, n int) func(string) bool {
	return func(body string) bool { return strings.Count(body, `"`+name+`":`) == n && json.Valid([]byte(body)) }
}

// isArchive reports whether a snapshot has its end and the right checksum.
func isArchive(body string) bool {
	z, err := gzip.NewReader(strings.NewReader(body))
	if err == nil {
		_, err = io.Copy(io.Discard, z)
	}
	return err == nil
}

// A bulkRead is one way to read bulk data.
type bulkRead struct {
	size    int // roughly the bytes that a server sends
	send    func(*user) *response
	isWhole func(body string) bool
}

func bulkReads(value string) []bulkRead {
	get := func(path string, header ...string) func(*user) *response {
		return func(u *user) *response { return u.withHeader(header...).send("GET", path, nil) }
	}
	oldHTTP := func(u *user) *response {
		return u.withTransport(oneShot{u.cluster, "HTTP/1.0", false}).send("GET", "kv/"+bulkKeys+"?recurse", nil)
	}
	dig := func(u *user) *response {
		return u.copyWith(func(v *user) { v.dnsOverTCP = true }).sendDNS("bulk.service", dns.TypeA)
	}
	const serviceSize = bulkInstances * 1000
	isValue := func(body string) bool { return body == value }
	allKeys, allInstances := hasJSONItems("Key", 2), hasJSONItems("padding", bulkInstances)
	return []bulkRead{
		{bulkValueSize, get("kv/" + bulkKeys + "0?raw"), isValue},
		{bulkValueSize, get("kv/" + bulkKeys + "0?raw&index=1"), isValue},
		{2 * bulkValueSize, get("kv/" + bulkKeys + "?recurse"), allKeys},
		{2 * bulkValueSize, oldHTTP, allKeys},
		{2 * bulkValueSize, get("snapshot?no-history"), isArchive},
		{serviceSize, get("health/service/bulk?index=1"), allInstances},
		{serviceSize, get("health/service/bulk?cached"), allInstances},
		{serviceSize, get("catalog/service/bulk?cached", "Cache-Control", "max-age=0, stale-if-error=60"), allInstances},
		{serviceSize, dig, func(body string) bool { return strings.Count(body, "192.0.2.") == bulkInstances }},
	}
}

// wantWhole asserts that r is a success with a complete body.
func (b bulkRead) wantWhole(r *response) {
	if !b.isWhole(r.wantOK().body) {
		r.asserting(wholeResponses).failf("%v; the body of %d bytes is incomplete", r, len(r.body))
	}
}

// cutResponses breaks the connections to the servers of dc1 in the middle of responses.
// Readers must get an error or the whole result, both then and afterward.
func cutResponses(in *incident) {
	reads := bulkReads(in.storeBulkData())
	u, receivers := in.viaAgent(in.client()).asserting(wholeResponses), []*node{in.client()}
	if other := in.otherDC(); other != in.dc && in.rng.IntN(3) > 0 {
		u.via, receivers = pick(in.rng, other.nodes...), other.servers
	}
	in.logAction("  cut the responses to %v, and read at %s", receivers, u.via)
	live := u.openLive("health/service/bulk")
	defer live.leave()
	for i, read := range shuffled(in.rng, reads) {
		heal := in.impair(in.dc.servers, receivers, memnet.Rule{FromPort: 8300, CutAfter: 1 + in.rng.IntN(read.size)})
		// The change wakes the blocking queries of the caches and of the UI.
		in.viaAgent(in.leader).put("catalog/register", object{"Node": "many", "Address": fmt.Sprint("198.51.100.", i+1)})
		if r := read.send(u); !r.failed() {
			read.wantWhole(r)
		}
		in.sleep(pick(in.rng, 0, time.Second))
		heal()
	}
	for _, read := range reads {
		if read.size < bulkValueSize { // the results that an agent may have cached
			var r *response
			u.asserting(recovers).within(brokenConnWindow, func() { r = read.send(u).wantOK() })
			read.wantWhole(r)
		}
	}
	if !live.readResults(brokenConnWindow, func(_ int, body string) bool {
		if !hasJSONItems("padding", bulkInstances)(body) {
			u.failf("%v; the result of %d bytes is incomplete", live.response, len(body))
		}
		return strings.Contains(body, fmt.Sprint("198.51.100.", len(reads)))
	}) {
		u.asserting(recovers).failf("%v; the last change did not arrive", live.response)
	}
}
