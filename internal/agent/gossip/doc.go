// Package gossip connects the membership core (package swim) to the network.
//
//	guard, err := gossip.NewGuard(gossip.Encryption{Label: "dc1", Key: key}, log)
//	port, err := gossip.Listen(network, addr, guard, log)
//	pool := gossip.NewPool(clock, core, port, gossip.Join{Targets: servers}, gossip.Events{}, log)
//	go pool.Loop.Run(ctx)
//	go pool.Run(ctx)
//	err = pool.JoinCluster(ctx, func() {})
//
// A datagram comes in like this; an exchange over TCP takes the same way and
// back:
//
//	UDP 8301 -> Port -> Guard: decrypt, drop what is forged or repeated -> Pool -> swim.Pool
//
// A server is in two pools: that of its datacenter, and on port 8302 that of
// the servers of all datacenters. Each has a Port, a Guard and a Pool of its
// own.
//
// The keys that encrypt gossip can be changed while the cluster runs:
// keyring_rpc.go has the conversation about them, ringfile.go keeps them over a
// restart.
package gossip
