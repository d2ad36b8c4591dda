// Package faulttest runs clusters of unmodified agents under random faults. It covers
// the code between the protocol cores and the user, which the simulator does not run:
// the HTTP API, DNS, access control, forwarding, TLS and the agent's files.
//
//	go test ./internal/faulttest                                # default seeds
//	go test ./internal/faulttest -from 5000 -seeds 200 -v       # other seeds
//	go test ./internal/faulttest -seeds 50 -fault "restore"     # one kind of fault
//	go test ./internal/faulttest -from 17 -seeds 1 -logs        # with the agents' logs
//
// The agents run in virtual time inside a testing/synctest bubble. They communicate
// over a memnet network and keep their data directories on simulated disks. Simulated
// users reach them only through HTTP and DNS.
//
// # Structure of a run
//
// A seed selects a cluster layout (servers, client agents, one or two datacenters,
// ACLs, TLS) and five episodes of faults. Throughout the run, users execute workloads:
// short sequences of requests whose responses the documentation guarantees.
//
//	operator  set up | stable | faults, heal | stable | faults, heal | ... | audit
//	users              --workload--  --workload--x       --workload--
//	                      --workload--    --workload--  --workload--x
//
// An incorrect response is always an invariant violation. An error is a violation only
// while the cluster is stable, that is, healthy and free of faults. A workload is
// abandoned (x) if the outcome of one of its writes is unknown. A workload that
// finishes leaves postconditions, such as "this key exists" or "this token is revoked",
// which are verified again after restarts and at the end of the run.
//
// Visitors are workloads that use connections in unusual ways: they open the web UI's
// stream and leave at a random moment, or close their sending side after each request.
//
// The last episode is an upheaval, which begins when the workloads have finished: a stray
// agent, data directories restored from a copy, a truncated file, a change of the security
// settings, or the loss of all servers. Three invariants matter most there:
//
//   - While a quorum of voters is healthy, no non-voter stops it from serving.
//   - Two servers that follow one leader hold the same state at the same index, or one of
//     them stops serving within 10 seconds. This is checked throughout every run.
//   - An agent that refuses to serve names a member or file and gives advice. The operator
//     does exactly what is printed, and that ends the refusal.
//
// Seven seeds in eight also shrink the agents' internal limits for this run; see package
// sizes and withRandomSizes. A failure report prints the values with the cluster's layout.
//
// # Observers
//
// Observers run through every episode before the upheaval. One changes keys, nodes, services,
// checks, sessions, prepared queries, ACL objects and history. On every agent, others read
// them with blocking queries, in every consistency mode, and over DNS. Every agent also checks
// a target that goes up and down. Their records are judged afterward:
//
//   - Every result was written, and is no older than its mode and its headers admit.
//   - An index identifies a result. It decreases only if a stale query's wait expires.
//   - A change reaches blocking queries, stale reads and DNS within 2 seconds.
//   - A check's status follows its target within 10 seconds, and does not relapse.
//
// An outage suspends the time limits only for the agents that it affects, and only until they
// have had time to adapt. Most procedures and all mistakes suspend them for every agent.
//
// # Leaks
//
// When the workloads and observers have stopped, the agents must release what they held for
// them within 3 minutes. Goroutines are counted by function and compared with the start of the
// run. Each additional one needs an owner: a connection, a registered check, or a cache's watch,
// which outlives its last use by 20 minutes. Connections are limited for each peer, blocking
// queries to one for each watch, and the tables of requests in progress must be empty. Those
// tables are read by reflection, so the race detector turns this check off.
//
// # Faults in the path of a request
//
// Before that run, a seed starts a cluster without workloads, in which it can assert how
// long requests take and what they leave behind. Consecutive seeds take turns with these:
//
//   - Users abandon UI streams with large results. The agents release the queries.
//   - Connections to the servers break in the middle of responses. No user, cache, UI
//     stream or DNS answer takes a partial response for a complete one.
//   - Large values and snapshots cross a link as slow as 400 kbit/s. They arrive, and small
//     writes and DNS queries beside them take at most 3 seconds.
//   - Users stop reading until their socket buffers are full. Other users are unaffected,
//     and the agent drops the stalled ones, but not one whose stream is merely quiet.
//   - Services change during an outage. DNS omits the instances that its agent knows to be
//     gone, and ?cached is right within 5 seconds of the outage's end.
//   - A few failures hit a small version of the busy site that is described below.
//
// In every run, a panic is a violation even if the agent recovers from it.
//
// # A busy site
//
// TestBusySite gives up to 200 client agents 4,000 blocking queries that are older than
// rpc_hold_timeout, and a light load of reads, DNS queries and writes. It then stops,
// kills, powers off, pauses or partitions the server that holds the most queries, and
// finally kills most client agents. The largest layout gets only the kills, unless -fault
// selects others. Users never retry. After each failure:
//
//   - A client agent has opened at most two connections for each server, and the servers
//     have received about one request for each query that had to move.
//   - There was no election, except to replace a leader that was lost.
//   - No read, DNS query or blocking query has failed. Every blocking query wakes on the
//     next write or ends with its wait, and its index never goes back.
//   - A graceful stop has failed no write, and a kill only those in flight. A server that
//     falls silent may fail those of the next 3 seconds.
//   - If two thirds of the client agents die at once, all are critical within 30 seconds.
//
// Computation takes no virtual time, so a stampede shows in these counts, but cannot starve
// Raft here. To print the counts for one kind of failure:
//
//	go test ./internal/faulttest -run TestBusySite -v -fault "kill the leader"
//
// # Scripts
//
// The remaining tests follow fixed steps on the same cluster, without workloads, to check
// exact delays, messages and rare sequences. This command prints the delays of a failover:
//
//	go test ./internal/faulttest -run TestFailover -v
//
// Three scripts take their cases from tables that a test compares with the product's own lists,
// so a new route, table of the state or kind of check fails until it has a case. They are in
// routes_test.go, stores_test.go and checktypes_test.go. The script .ci/coverage measures how
// much of the agent this package executes.
//
// # Reports
//
// In a report, s12 is a server, the second machine of dc1, and c24 is a client agent,
// the fourth machine of dc2. A seed that hits a bug listed in known_test.go also prints
// a report, but is skipped instead of failing.
//
// Goroutine scheduling is not deterministic, so a seed usually reproduces its run, but
// not always. Assertions must hold under every schedule.
//
// # Files
//
//	run_test.go        invariants and failure reports
//	known_test.go      unfixed bugs that these tests find
//	cluster_test.go    cluster setup; node_test.go and disk_test.go simulate crashes
//	operator_test.go   the phases of a run, and time limits for failover and recovery
//	faults_test.go     outages, procedures, mistakes and upheavals, with their names for -fault
//	advice_test.go     the advice that the operator understands, and how it is followed
//	stream_test.go     the UI's stream; bulk_test.go has large data and cut responses
//	slowlink_test.go   slow transfers; stall_test.go has the users who stop reading
//	site_test.go       the busy site's layouts and failures; sitetrial_test.go injects them
//	siteload_test.go   its users; sitecost_test.go measures and limits what a failure costs
//	script_test.go     runs scripts, such as those in failover_test.go and bindings_test.go
//	observers_test.go  the observers; subjects_test.go and targets_test.go list what they watch
//	records_test.go    judges their records; conditions_test.go finds the agents that faults affect
//	leaks_test.go      what idle agents may hold; census_test.go counts goroutines and tables
//	replicas_test.go   the comparison of the servers' states
//	workloads_test.go  the list of workloads; user_test.go and request_test.go run them
//
// To add a fault or a workload, write a function and add it to the corresponding list.
// Doing so changes the run that every seed produces. To measure which bugs these tests
// detect, see package sim/bugs.
package faulttest
