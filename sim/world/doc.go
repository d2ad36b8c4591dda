// Package world runs a scenario by simulating machines, the network between them, and
// the clients that use the cluster. It is exported only for the project's own commands;
// import package sim instead.
//
// A world holds everything that one run simulates. It has one goroutine, a virtual
// clock, and an event queue. The main loop pops the earliest event, sets the clock to
// that event's time, and calls its function, which may schedule more events.
//
// A host is a machine. It has a name, an address, and a disk, all of which survive a
// crash. A process is one execution of an agent (a server or a client agent) on a host,
// with its own clock and connections. A crash ends the process. A restart creates a new
// process, which recovers its state from the disk.
//
// A runner executes the steps of a scenario in a world. A group is a set of hosts that
// form one cluster. The ledger counts, for each kind of fault, how often it was
// requested, how often it fired, and how often it had an effect. A strict run (see the
// "strict" step) also checks the protocols' internal behavior.
//
// # Guide to the files
//
//	world.go          the event queue and the main loop
//	host.go           starting and crashing a host, and replacing its disk
//	process.go        the driver for an agent's core: events in, effects out
//	burst.go          handling several events before applying their effects
//	clock.go          drifting clocks, and slow or paused CPUs
//	disk.go           syncing writes, and disk faults
//	joining.go        joining the gossip pool at startup
//	play.go           running the steps; verbs.go maps each verb to its action
//	triggers.go       steps that wait for an event: "when n2 leads: ..."
//
//	network.go        links: delay, bandwidth, and packet loss (rollLoss)
//	packet_faults.go  faults for a single packet: "lose n1 -> n2 append #3"
//	gossip.go         datagrams, which may be lost, delayed, duplicated, or corrupted
//	conn.go           TCP-like connections between servers
//
//	faults.go         deciding whether a fault fires (roll), and counting faults
//	link_faults.go    faults that block a link: partitions and firewalls
//	host_faults.go    machine faults: pauses, clock skew, and lost disks
//
//	request.go        requests from a client agent to a server
//	wan.go            the WAN gossip pool, which connects datacenters
//	wan_forward.go    requests from one datacenter to another
//
//	workloads.go      the interface to the simulated clients (sim/internal/workload)
//	tokens.go         resolving and caching ACL tokens
//	services.go       services on the hosts, and their true health
//	observed.go       the view of a world that the checkers (package check) get
//	trace.go          the printed trace, its hash, and failures
//	record.go         the record of events and causes, used to explain a failure
package world
