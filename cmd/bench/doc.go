// Command bench benchmarks agents that serve Consul's HTTP API and DNS, and compares
// Praetor with its other revisions, with Consul and with etcd. docs/manual/size.md has
// the results.
//
//	go run ./cmd/bench -start                     # start three servers and a client, and run the standard workloads
//	go run ./cmd/bench -against HEAD              # compare the working tree with the last commit
//	go run ./cmd/bench -against bare,consul,etcd
//	go run ./cmd/bench -secure -against open      # the cost of tokens and TLS
//	go run ./cmd/bench -against HEAD -only kv-put -targets leader -rounds 7
//	go run ./cmd/bench -against HEAD -only large
//	go run ./cmd/bench -addr 10.0.0.1:8500 -dns 10.0.0.1:8600
//	go run ./cmd/bench -addr A:8500,B:8500 -rounds 5 -only kv-get,kv-put
//	go run ./cmd/bench -start -only waiters -n 50000
//	go run ./cmd/bench -start -only soak -for 10m -rest 17m
//	go run ./cmd/bench -start -only large
//	go run ./cmd/bench -start -only scale -size 10000
//	go run ./cmd/bench -start -only services -services 8000
//	go run ./cmd/bench -start -only storm -agents 5000
//
// # How it measures
//
// Most workloads are closed loops: each of -conns connections sends a request, waits
// for the response and sends the next request. Measurement starts after -warmup. Only
// responses with the expected content count; all others are reported as errors.
//
// With -against, bench starts one cluster of each program and keeps all of them running.
// It measures one target at a time for -rounds rounds, and reverses the order after each
// round (A B B A), so that background load affects all programs equally. It divides the
// rates within each round, and reports the median and the range of those ratios. A
// workload with its own report, such as large, gets a new cluster for each run instead,
// and its ratios compare times and memory sizes, so lower is better.
//
// A binary whose name starts with consul or etcd is started as that program. etcd runs
// only the key workloads, through its own gRPC client; see the directory etcdload.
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
