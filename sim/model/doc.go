// Package model is a naive reference implementation of the replicated state: keys,
// sessions, the catalog, prepared queries, transactions and the history. Each table is a
// map, each read is a scan, and a transaction rolls back by restoring a copy. The package
// is exported only for the project's own commands; import package sim instead.
//
//	Draw ──▶ Command ──▶ the log ──┬──▶ state.View ──▶ Read.Ask ───────┐
//	                               └──▶ model.State ──▶ Read.Want ─────┴─▶ equal?
//
// The simulator applies each committed entry to both the real state and the model, and
// compares the command results and the results of all reads in [Reads]. Whereas an
// invariant specifies a single property, the model specifies all behavior, so it also
// finds unanticipated bugs.
//
// The model shares only types and command validation with the real stores. It has no
// tombstones and computes no response indexes. Instead, [Watch] checks that a real
// response index increases whenever the result changes.
//
//	state.go      the tables, and how commands and transactions are applied
//	keys.go       keys, sessions and locks
//	catalog.go    nodes, services, checks and prepared queries
//	history.go    what the history records; historycommand.go has track, purge and revert
//	retention.go  compares the history, and checks what its limits evicted
//	reads.go      the reads to compare; dns.go has the DNS queries
//	watch.go      checks blocking queries
//	replay.go     runs the real state and the model side by side
//	generate.go   generates random commands of every kind
package model
