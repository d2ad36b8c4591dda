// Package gossip connects the membership core (package swim) to the network.
//
//	guard, err := gossip.NewGuard(gossip.Encryption{Label: "dc1", Key: key}, log)
//	port, err := gossip.Listen(network, addr, guard, log)
//	pool := gossip.NewPool(clock, core, port, gossip.Join{Targets: servers}, gossip.Events{}, log)
//	go pool.Loop.Run(ctx)
//	go pool.Run(ctx)
//	err = pool.JoinCluster(ctx, func() {})
//
// An incoming datagram takes the following path. A TCP exchange takes the same path,
// and its response returns along it:
//
//	UDP 8301 -> Port -> Guard: decrypt, drop forgeries and replays -> Pool -> swim.Pool
//
// A server belongs to two pools: the LAN pool of its datacenter, and the WAN pool of
// all servers, on port 8302. Each has its own Port, Guard and Pool.
//
// The gossip encryption keys can be rotated while the cluster is running.
// keyring_rpc.go implements the key management protocol, and ringfile.go persists the
// keys across restarts.
package gossip
