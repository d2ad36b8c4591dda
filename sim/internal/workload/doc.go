// Package workload implements the simulated clients that put load on a cluster. It is
// internal to the simulator.
//
// A scenario step such as "clients 3" starts a workload, which then schedules its own
// requests in virtual time until it is stopped. Each workload has its own random
// stream, so adding one does not change the choices of the others. Workloads reach the
// cluster only through the [World] interface.
//
//	step      file         workload
//	clients   client.go    reads, writes and watches keys
//	lockers   locker.go    creates sessions and acquires locks
//	users     user.go      submits random commands of every kind
//	services  operator.go  registers services and changes their health
//	lookups   resolver.go  sends DNS queries and runs prepared queries
//	tokens    token.go     creates, uses and revokes ACL tokens
package workload
