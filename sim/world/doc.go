// Package world plays a scenario: it simulates machines, the network between
// them and the clients that use the cluster.
//
// A world is everything that one run simulates. It has one goroutine, a virtual
// clock and a queue of events. To run it, take the earliest event from the queue,
// set the clock to its time and call it; that puts further events on the queue.
//
// A host is a machine. It has a name, an address and a disk, and it survives a
// crash. A process is one run of the agent on a host: a server or a client
// agent, with its clock and its connections. A crash ends the process, and a
// restart gives the host a new one, which starts from what the disk holds.
//
// A player carries out the steps of a scenario in a world.
//
// # Which file to open
//
//	world.go          the queue of events and the loop that runs them
//	host.go           how a host starts, crashes and gets a new disk
//	process.go        how an agent's core is driven: events in, effects out
//	burst.go          several events before the effects are taken
//	clock.go          clocks that drift, and CPUs that are slow or paused
//	disk.go           how writes become durable, and where a disk fails
//	joining.go        how an agent finds the other members
//	play.go           how the steps are played; verbs.go lists what each one does
//	triggers.go       steps that wait for an event: "when n2 leads: ..."
//
//	network.go        a link: delay, bandwidth, and where a packet is lost (loses)
//	packet_faults.go  faults for a single packet: "lose n1 -> n2 append #3"
//	gossip.go         datagrams, which may be lost, late, doubled or damaged
//	conn.go           connections between servers, which behave like TCP
//
//	faults.go         where a fault is drawn (strikes) and where it is counted
//	link_faults.go    faults that block a link: cuts, partitions, firewalls
//	host_faults.go    faults of a machine: pauses, clock skew, lost disks
//
//	request.go        requests from a client agent to a server
//	wan.go            how the servers of several datacenters know each other
//	wan_forward.go         requests from one datacenter to another
//
//	workloads.go      the interface to the simulated users (sim/internal/workload)
//	tokens.go         how agents resolve and cache ACL tokens
//	services.go       services on the hosts, and their true health
//	observed.go       what the checkers (package check) can see of a world
//	trace.go          the printed trace, its hash, and the failure of a run
//	record.go         every event with its cause, to explain a failure
package world
