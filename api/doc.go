// Package api is the HTTP API of an agent. It has the paths, parameters, JSON
// and headers of Consul, and gives access to the replicated state and to the
// agent itself. The Go client is in praetor/api/client.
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
// # The way of a request
//
//	            +--------+   +------------+   +---------+   +--------+
//	request --> | router |-->| parameters |-->| handler |-->| answer |
//	            +--------+   +------------+   +---------+   +--------+
//	            404, 405,    400, and 500     reads and     JSON and headers,
//	            OPTIONS      for another dc   writes        or an error's text
//
// The router is a table. Each path has its methods, and each method has its
// handler, the query parameters that it accepts, and what a token needs for it.
//
// A handler returns a value or an error, and does not use the
// http.ResponseWriter. One table maps errors to statuses (statusOf).
//
// A client agent has no replicated state. It answers /v1/agent/ itself and
// passes every other request unchanged to Config.Forward.
//
// # Who is helped, and who must be exact
//
// Programs that were made for Consul work here. Most of them have slips that
// Consul overlooks. One rule says what becomes of them:
//
//   - Who reads or registers is helped. What Consul takes is taken: parameters
//     that an endpoint does not use, a flag with any value, states in any letter
//     case, numbers beyond a limit, an output that is too long. If something has
//     no effect, the header Warning says so. What does no harm is never a 400.
//   - Who deletes or replaces must be exact. A request is refused if what it
//     misspells, or what has no effect, may have been meant to limit it.
//
// testdata/helped.txt has examples of the first half, and testdata/exact.txt of
// the second.
//
// # Where to find what
//
//	the paths                        router.go finds them, routes.go describes them
//	query parameters and ?filter     params.go
//	bodies                           decode.go; registration.go for services and checks
//	JSON types shared with clients   types.go has aliases for those in internal/apitypes
//	answers                          responses.go has their fields, encode.go writes them, compress.go compresses
//	errors and their statuses        errors.go
//	reads and blocking queries       read.go
//	?cached                          cachedread.go answers it, cache.go keeps the answers
//	keys, sessions, transactions     kv.go, session.go, txn.go
//	nodes, services, health          catalog.go, health.go, query.go, coordinate.go
//	addresses of other datacenters   translate.go
//	the agent and what it runs       agent.go, agentservices.go, event.go
//	the operator's endpoints         operator.go, autopilot.go, keyring.go, snapshot.go
//	who may do what                  permissions.go says it, authorize.go checks it
//	tokens, policies, logins         acl.go, and the other files that begin so
//	measurements and rate limits     metrics.go, ratelimit.go
//	what the API needs of an agent   interfaces.go
//
// # Reads
//
// A read is a function of an immutable view (evaluate). So a blocking query is
// a repeated read: evaluate, and if the index of the answer is not past ?index,
// wait until something that was read changes, and evaluate again. No other
// write wakes it. See (*API).read. A write that concerns thousands of queries
// wakes them a few at a time, so that they do not delay the next writes.
//
// ?filter= selects elements of a list, in the language of package api/filter.
// It does not change the index.
//
// With ?cached, a read of the catalog or of health is answered from the agent's
// own cache, on clients and servers alike. A blocking query in the background
// keeps each answer fresh. The Age of an answer is 0 while the servers can be
// reached, and grows when they cannot. On a server, it is at least the age of
// the server's state. The request can limit the age with Cache-Control:
// max-age=SECONDS, must-revalidate and stale-if-error=SECONDS.
//
// X-Consul-Lastcontact is how long ago the server's state was current, not how
// long ago the leader was heard. A server that does not know that age, because
// it has not caught up since its start, serves no reads.
//
// ?changes on a prefix of keys answers what has changed since ?index (kv.go).
// So a client that follows a large prefix does not receive all of it each time.
//
// A long list is encoded in pieces, while the client receives it (encode.go).
//
// If the client accepts gzip, answers of 4 KiB and more are compressed
// (compress.go), except those that a blocking query has waited for.
//
// # What is cut short
//
// An agent answers 200 only when it knows that the request was carried out. If
// a request fails on its way, the client sees this:
//
//	                             heard at    heard at a       a write
//	what happens                 a server    client agent     is done
//	the client goes, and waits   nothing     nothing
//	the client goes, and writes  nothing     nothing          maybe
//	the agent stops              500         500              maybe
//	the server behind it stops   -           500              maybe
//	the body breaks off          400         400              no
//	the body is too large        413         413              no
//	there is no leader           500         500              no
//	the leader changes           500         500              maybe
//	too much is waiting          429         429              no
//	a handler panics             nothing     500              maybe
//	the answer breaks off        a part      a part or 500    maybe
//
// With "nothing" and "a part", the connection ends before the answer does,
// which every HTTP client notices. The Go client returns an *Error for a
// status, and another error for everything else. A command ends with exit
// status 1. Neither takes a proxy's page or redirect for a success. A write
// that may have been done is never sent again: a client agent tries the next
// server only for reads, and for writes that have certainly not arrived.
//
// The tests of each row are in internal/agent/transport/interrupted_test.go, at a
// server and through a client agent, and those of the commands in cmd/praetor.
// Slow clients are tested in slow_test.go, redirects in api/client, and repeated
// requests in internal/agent/transport/forward_test.go.
//
// # Bounds
//
//	what                              bound                   beyond
//	a value                           Config.MaxValue         413, unread
//	a transaction                     Config.MaxTxn, 128 op.s 413
//	requests for the store            Config.Rates            429
//	any other body                    1 MiB                   413, unread
//	request line and headers          64 KiB, or as told      431
//	time to send the headers, a body  10 s, 30 s              closed, 400
//	time to take an answer            5 min                   closed
//	wait of a blocking query          10 min and a sixteenth  answered as it is
//	blocking queries that wait        Config.MaxWaiting       429
//	a filter                          8 KiB, 64 levels        400
//	cached answers                    1024, 8 MiB each        the least used goes; 413
package api
