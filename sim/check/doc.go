// Package check defines the invariants of a simulated cluster and the checkers that
// detect violations. It is exported only for the project's own commands; import package
// sim instead.
//
//	                   Started, Received, Sends, Applied, News, Answered, ...
//	package world ──────────────────────────────────────────────▶ Checkers
//	 (the engine)                                                  │ │ │
//	      ▲                                     each event goes to ▼ ▼ ▼
//	      │         World, Host, Agent           leaders, votes, writes, ...
//	      └─────────────────────────────────────────── query, and Fail
//
// Each checker is a type with its own state. The invariants that it checks are
// variables in the same file:
//
//	var ruleElection = NewRule("election safety", "raft 5.2",
//		"At most one leader can be elected in a term, because a majority ...")
//
// [Rules] lists all invariants. A checker receives an event if it has the corresponding
// method; the observers type lists the events. Through [World], [Host] and [Agent], a
// checker sees only what a server's driver sees: the code that performs I/O for the
// deterministic Raft and gossip cores. It never sees the internals of a core or of the
// engine.
//
// To add an invariant, declare it and write a method that calls Fail when the observed
// behavior violates it. A new checker type must also be added to [New].
//
// Some checkers run only in strict mode ([Checkers.Strict]). They check every message
// and timer against the protocol: messages.go, acks.go and leases.go for Raft,
// claims.go and periods.go for gossip, registry.go for an agent's health checks, and
// maintenance.go for the servers' background work.
//
// # Where to start
//
//	leader.go   the shortest complete checker
//	disk.go     the expected contents of each disk; most Raft invariants read these logs
//	log.go      the committed log of each cluster
//	keys.go     every version of every key, for checking client responses
//	stores.go   replays the log and compares the result with package model
//	bounds.go   the time limits for liveness guarantees
package check
