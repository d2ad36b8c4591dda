// Package model is a second implementation of the replicated state: keys,
// sessions, the catalog, prepared queries and transactions. It is slow and
// obvious. Each table is a map, each question is a scan, and a transaction rolls
// back by returning to a copy.
//
//	Draw ──▶ Command ──▶ the log ──┬──▶ state.View ──▶ Question.Ask ───┐
//	                               └──▶ model.State ──▶ Question.Want ─┴─▶ the same?
//
// The simulator applies each committed entry to both, and compares their results
// and their answers to all [Questions]. A rule says one thing that must hold. The
// model says everything, so it also finds bugs that nobody has thought of.
//
// It shares the types and the validation of commands with the real stores, and
// nothing else. It has no tombstones and no indexes of answers: [Watch] judges
// those by whether the answer has changed.
//
//	state.go      the tables, and what a command or a transaction does
//	keys.go       keys, sessions and locks
//	catalog.go    nodes, services, checks and prepared queries
//	questions.go  what can be asked; dns.go asks over DNS
//	watch.go      what a blocking query may expect
//	replay.go     the real state and the model, side by side
//	generate.go       random commands of every kind
package model
