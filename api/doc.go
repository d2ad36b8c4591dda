// Package api implements an agent's HTTP API. It uses Consul's paths, parameters, JSON
// and headers, and exposes both the replicated state and the agent itself. The package
// is exported only for compatibility; programs should import the Go client,
// praetor/api/client, instead.
//
//	a := api.New(api.Config{Datacenter: "dc1", Agent: agent, Store: store})
//	srv := api.NewServer(ctx, a)
//	srv.Serve(listener)
//
//	$ curl -X PUT -d hello localhost:8500/v1/kv/greeting
//	true
//	$ curl -i localhost:8500/v1/kv/greeting
//	HTTP/1.1 200 OK
//	X-Consul-Index: 7
//	X-Consul-Knownleader: true
//	X-Consul-Lastcontact: 0
//	X-Consul-Effective-Consistency: leader
//
//	[{"LockIndex":0,"Key":"greeting","Flags":0,"Value":"aGVsbG8=","CreateIndex":7,"ModifyIndex":7}]
//
// # Request handling
//
//	            +--------+   +------------+   +---------+   +----------+
//	request --> | router |-->| parameters |-->| handler |-->| response |
//	            +--------+   +------------+   +---------+   +----------+
//	            404, 405,    400, and 500     reads and     JSON and headers,
//	            OPTIONS      for another dc   writes        or an error message
//
// The router is a table. It lists the methods of each path and, for each method, the
// handler, the accepted query parameters and the required ACL permission.
//
// A handler returns a value or an error. It may set headers, but does not write the
// status or the body. statusOf maps errors to HTTP status codes.
//
// A client agent has no replicated state. It serves /v1/agent/ itself and passes every
// other request unchanged to Config.Forward.
//
// # Lenient and strict validation
//
// Programs written for Consul work with this API, and most of them make small mistakes
// that Consul tolerates. How a mistake is handled depends on the request:
//
//   - Reads and registrations are lenient. They accept whatever Consul accepts:
//     parameters that the endpoint does not use, flags with any value, statuses in any
//     letter case, numbers over a limit, and oversized check output. The Warning header
//     reports input that had no effect. A harmless mistake never causes a 400.
//   - Deletes and replacements are strict. They are rejected if a misspelled or ignored
//     parameter may have been intended to limit their scope.
//
// See testdata/lenient.txt for lenient examples and testdata/strict.txt for strict ones.
//
// # Source files
//
//	routing                          router.go
//	query parameters and ?filter     params.go, filterfields.go
//	request bodies                   decode.go; registration.go for services and checks
//	JSON types shared with clients   types.go aliases the types in internal/apitypes
//	responses                        responses.go, encode.go, compress.go
//	errors and status codes          errors.go
//	reads and blocking queries       read.go
//	?cached                          cachedread.go
//	keys, sessions, transactions     kv.go, session.go, txn.go
//	nodes, services, health          catalog.go, health.go, query.go, coordinate.go
//	WAN address translation          translate.go
//	the agent and its services       agent.go, agentservices.go, event.go
//	operator endpoints               operator.go, autopilot.go, keyring.go, snapshot.go
//	authorization                    permissions.go declares permissions, authorize.go checks them
//	tokens, policies, logins         acl*.go
//	metrics and rate limits          metrics.go, ratelimit.go
//	interfaces to the agent          interfaces.go
//
// # Reads
//
// A read is a function of an immutable view of the state (readFunc), so a blocking
// query is a repeated read. If the result's index is not greater than ?index, the query
// waits until the data it read changes and then runs again. Unrelated writes do not
// wake the query. See (*API).read. When one write affects thousands of queries, they
// are woken in small batches so that they do not delay later writes.
//
// ?filter= selects list elements using the language of package api/filter. It does not
// affect the index.
//
// With ?cached, catalog and health reads are served from the agent's own cache, on both
// clients and servers. A background blocking query keeps each entry fresh. The Age
// header is 0 while the servers are reachable and grows while they are not. On a
// server, it is at least the age of the server's state. A request can limit the age
// with the Cache-Control directives max-age=SECONDS, must-revalidate and
// stale-if-error=SECONDS.
//
// X-Consul-Lastcontact is the time since the server's state was last known to be
// current, not the time since the last message from the leader. After a restart, a
// server serves no reads until it knows how old its state is.
//
// ?changes on a key prefix returns only the changes since ?index (kv.go), so a client
// that watches a large prefix does not download all of it each time.
//
// Long lists are encoded and sent in chunks (encode.go).
//
// If the client accepts gzip, responses of 4 KiB or more are compressed (compress.go),
// except for responses to blocking queries that waited.
//
// # Interrupted requests
//
// An agent responds with 200 only when it knows that the request took effect. If a
// request fails partway, the client receives the following:
//
//	                                    from a     from a           write
//	failure                             server     client agent     applied
//	client disconnects while waiting    nothing    nothing
//	client disconnects during a write   nothing    nothing          maybe
//	agent stops                         500        500              maybe
//	upstream server stops               -          500              maybe
//	request body is truncated           400        400              no
//	request body is too large           413        413              no
//	no leader                           500        500              no
//	leader changes                      500        500              maybe
//	too many pending requests           429        429              no
//	handler panics                      nothing    500              maybe
//	response is truncated               partial    partial or 500   maybe
//
// "Nothing" and "partial" mean that the connection closes before the response is
// complete, which every HTTP client detects. The Go client returns an *Error for an
// error status and a different error for all other failures, and CLI commands exit with
// status 1. Neither treats a proxy's page or redirect as success. A write that may have
// been applied is never resent: a client agent retries on the next server only for
// reads and for writes that are known not to have arrived.
//
// internal/agent/transport/interrupted_test.go tests each row, both at a server and
// through a client agent, and cmd/praetor tests the commands. Slow clients are tested
// in slow_test.go, redirects in api/client, and retries in
// internal/agent/transport/forward_test.go.
//
// # Limits
//
//	resource                        limit                    when exceeded
//	value                           Config.MaxValue          413, body not read
//	transaction                     Config.MaxTxn, 128 ops   413
//	requests that need the store    Config.Rates             429
//	any other body                  1 MiB                    413, body not read
//	request line and headers        64 KiB, configurable     431
//	time to send the headers        10 s                     connection closed
//	time to send the body           30 s per 16 KiB          400
//	time to receive the response    5 min per 64 KiB         connection closed
//	time to receive a stream        30 s per 64 KiB          connection closed
//	blocking query wait             10 min + 1/16 jitter     current result returned
//	concurrent blocking queries     Config.MaxWaiting        429
//	filter                          8 KiB, 64 levels         400
//	cache entries                   1024, 128 MiB            least recently used evicted
//	cached response                 8 MiB                    413
package api
