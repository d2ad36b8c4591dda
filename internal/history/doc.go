// Package history implements a bounded, immutable record of changes. The replicated
// state has two of them: one for health and one for tracked keys.
//
// A [Log] maps names to streams. A [Stream] holds the records of one subject, such as a
// check or a key, oldest first. Names are hierarchical, and a prefix of each name is the
// stream's group:
//
//	group     name                records
//	app/      app/db              7  9  12
//	          app/port            8
//	jobs/     jobs/1 ... jobs/900 one or two each
//
// The package does not interpret records and has no clock. Every change carries a
// [Stamp] from the log entry that caused it, so all replicas hold the same records.
//
// # Limits
//
// A stream always loses its oldest records first. [Txn.Append] enforces the limits per
// stream, so a flapping check evicts only its own records. [Txn.Sweep] enforces the age
// and the total size. It takes records from the largest group, so a service that churns
// through instances evicts only its own records too. A sweep visits the whole log, and
// therefore frees an eighth of the budget at a time.
//
// # Truncation
//
// No record is dropped without a trace. A stream remembers the newest record that it
// lost. When a stream loses its last record, that [Mark] moves to a gap on its group.
// A gap on a prefix means that any stream under it may be missing records up to the
// gap's index. If there are too many gaps, the oldest merge into one on the empty
// prefix. Marks thus become less precise, but never claim that a history is complete
// when it is not.
package history
