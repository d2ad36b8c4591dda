// Command bench benchmarks agents that serve Consul's HTTP API and DNS, whether Praetor
// or Consul itself.
//
//	go run ./cmd/bench -start                     # start three servers and a client, and run the standard workloads
//	go run ./cmd/bench -addr 10.0.0.1:8500 -dns 10.0.0.1:8600
//	go run ./cmd/bench -addr A:8500,B:8500 -rounds 5 -only kv-get,kv-put
//	go run ./cmd/bench -start -only waiters -n 50000
//	go run ./cmd/bench -start -only soak -for 10m -rest 17m
//	go run ./cmd/bench -start -only large
//	go run ./cmd/bench -start -only services -services 8000
//	go run ./cmd/bench -start -only storm -agents 5000
//
// # How it measures
//
// Most workloads are closed loops: each of -conns connections sends a request, waits
// for the response and sends the next request. Measurement starts after -warmup. To
// compare two targets, measure them in the same run. bench alternates between them for
// -rounds rounds (A B A B) and reports the medians and the ratio to the first target,
// so that background load affects both targets equally.
//
// With -bare, bench also measures a net/http handler and a miekg/dns handler that
// return constant responses. They show the cost of those libraries alone.
//
// For processes that it started itself, bench also reports the CPU time per request,
// summed over all agents. That figure is less sensitive to background load.
//
// # Cleaning up
//
// All keys are under bench/, and all nodes are named bench-N. Both are deleted at the
// end of the run. -start uses a temporary directory.
package main
