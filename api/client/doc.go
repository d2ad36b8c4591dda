// Package client is the Go client for the HTTP API. Applications are meant to import
// it.
//
//	c, err := client.New(client.Config{})      // CONSUL_HTTP_ADDR, or 127.0.0.1:8500
//	err = c.KV.Put(ctx, "greeting", []byte("hello"), 0)
//	e, meta, err := c.KV.Get(ctx, "greeting", client.QueryOptions{})
//
// If a response has a status other than 200, the error is an *Error that carries the
// status. If the agent is unreachable, the error comes from net/http. All methods are
// safe for concurrent use and return when their context is done.
//
// # Watching
//
// A read that passes the index of the previous response blocks until the result
// changes. [Watch] repeats such blocking queries and retries after errors:
//
//	for list, err := range client.Watch(ctx, client.QueryOptions{}, c.Catalog.Nodes) {
//		if err == nil {
//			show(list)
//		}
//	}
//
// # Locks
//
// A lock belongs to a session. The servers invalidate a session when it is not renewed
// within its TTL or when its node fails, so a dead client cannot hold a lock forever.
// The lock's context is canceled when the lock may have been lost.
//
//	l, err := c.Lock(ctx, "jobs/nightly/.lock", client.LockOptions{})
//	if err != nil {
//		return err
//	}
//	err = work(l.Context(), l.Fence) // stops when the context ends
//	return errors.Join(err, l.Unlock(ctx))
//
// The context is canceled before another client can acquire the lock. A lock can be
// lost in three ways, which are handled as follows:
//
//	no response           the client gives up two thirds of the TTL after it sent the last
//	                      successful renewal; see [Lease]
//	session invalidated   the lock-delay (15 s) blocks other clients while the holder stops
//	manual release        the holder is notified immediately, but another may already have the lock
//
// [LostError] reports how long other clients remain blocked. A lock can only notify its
// holder; it cannot stop a machine that was suspended in the middle of a write. To
// guard against that, send the fencing token [Lock].Fence with each write, and have the
// storage system reject any token lower than one it has already seen.
//
// Semaphore is a lock with up to n holders. Campaign implements leader election: it
// calls a function while holding the lock, and calls it again whenever the lock is lost
// and reacquired.
//
//	err := c.Campaign(ctx, "service/mailer/leader", client.LockOptions{Value: []byte(addr)},
//		func(ctx context.Context, fence uint64) error { return serve(ctx) })
//
// The keys use the same layout as in Consul's own clients, so both kinds of client can
// compete for the same lock.
package client
