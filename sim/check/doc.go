// Package check holds the rules that a simulated cluster must never break, and
// the checkers that find out when it does.
//
//	                   Started, Received, Sends, Applied, News, Answered, ...
//	package world ──────────────────────────────────────────────▶ Checkers
//	 (the engine)                                                  │ │ │
//	      ▲                                     each event goes to ▼ ▼ ▼
//	      │         World, Host, Agent           leaders, votes, writes, ...
//	      └─────────────────────────────────────────── ask, and Fail
//
// Each checker is a type with its own memory, in a file with the rules that it
// checks. A rule is a variable beside the code:
//
//	var ruleElection = NewRule("election safety", "raft 5.2",
//		"At most one leader can be elected in a term, because a majority ...")
//
// [Rules] lists them all. A checker hears of an event if it has the method for it:
// the type observers lists the events. It sees what the driver of a server sees
// ([World], [Host], [Agent]), never the inside of a core or of the engine.
//
// To add a rule, declare it, write a method that compares what happened with what
// may happen, and call Fail. A new type also takes a line in [New].
//
// Some checkers run only in strict runs ([Checkers.Strict]). They compare each message
// and each timer with what the protocol says: messages.go and leases.go for Raft,
// claims.go and periods.go for gossip, registry.go for an agent's checks, and maintenance.go
// for what servers do on their own.
//
// # Where to begin
//
//	leader.go   the shortest complete checker
//	disk.go     what each disk should hold; most rules about Raft read the logs there
//	log.go      the committed log of each cluster
//	keys.go     what that log makes of the keys; answers to clients are compared with it
//	stores.go   the log applied once more, beside package model
//	bounds.go   how long it may take until what is promised is true
package check
