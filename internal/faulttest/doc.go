// Package faulttest runs whole clusters of unmodified agents under random faults. It
// covers the code between the protocol cores and the user, which the simulator does not
// run: the HTTP API, DNS, access control, forwarding, TLS and the agent's files.
//
//	go test ./internal/faulttest                                # the first seeds
//	go test ./internal/faulttest -from 5000 -seeds 200 -v       # others
//	go test ./internal/faulttest -seeds 50 -fault "restore"     # one kind of fault
//	go test ./internal/faulttest -from 17 -seeds 1 -logs        # with the agents' logs
//
// The agents run in a testing/synctest bubble, in virtual time, on the network of package
// memnet, with their Raft logs on the simulator's disk. Users reach them only through
// HTTP and DNS.
//
// # A run
//
// A seed selects a cluster (servers, client agents, one or two datacenters, ACLs, TLS)
// and four episodes of faults. Meanwhile, users play stories: short sequences of
// requests whose responses the documentation guarantees.
//
//	operator  set up | calm | faults, heal | calm | faults, heal | calm | ... | audit
//	users             --story--  --story-----x        --story--  --story--
//	                     --story--      --story--  --story--x
//
// A wrong response violates an invariant at any time, and an error does while the cluster
// is calm. A story whose write has an unknown outcome ends without a verdict (x). A story
// that finishes leaves facts, such as "this key exists" or "this token is revoked", which
// are verified again after restarts and at the end.
//
// In a report, s12 is the second machine of dc1 and a server, and c24 is the fourth of dc2
// and a client agent. A seed that hits a bug listed in known_test.go prints its report too,
// but is skipped instead of failing.
//
// Go does not fix the order of goroutines, so a seed usually repeats its run, but not
// always. Assert only what must hold under every order.
//
// # Where to look
//
//	run_test.go       the invariants, and the report of a failure
//	known_test.go     bugs that the tests find and that are not fixed yet
//	cluster_test.go   the clusters; node_test.go and disk_test.go crash their machines
//	operator_test.go  the course of a run, and the bounds on failover and recovery
//	faults_test.go    the accidents, procedures and mistakes, with their names for -fault
//	workloads_test.go   the list of stories; user_test.go and request_test.go play them
//
// To add a fault or a story, write a function and put it into its list. That changes what
// every seed means. To measure what the tests detect, see package sim/bugs.
package faulttest
