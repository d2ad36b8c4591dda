package agent

import (
	"context"
	"io"
	"runtime/debug"
	"sync/atomic"
	"time"

	"praetor/internal/agent/gossip"
	"praetor/internal/agent/loop"
	"praetor/internal/agent/services"
	"praetor/internal/agent/telemetry"
	"praetor/internal/agent/transport"
	"praetor/internal/security"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

// driver runs a server's core on an event loop and applies the core's effects, such as
// sending messages and writing the log. The simulator has its own equivalent.
type driver struct {
	*loop.Loop
	core    *server.Server
	lan     *gossip.Pool
	links   *transport.Links
	disk    *disk // nil if everything is kept in memory
	memory  memoryDisk
	loading chan struct{} // semaphore, held while a snapshot is loaded
	metrics *telemetry.ServerMetrics
	suspend suspendDetector

	loadedBackup atomic.Bool // a backup has been loaded since the last snapshot

	onFatal        func(error)                  // called if the server cannot continue
	onRecoveryDone func(server.RecoveryOutcome) // called once, if a recovery was requested
	onSecurity     func(security.Record)        // called when the security mode changes

	// Pending requests. Only the loop accesses these fields.
	nextID          server.RequestID
	pending         map[server.RequestID]chan server.Response
	shutdownWaiters []chan struct{} // blocked calls to prepareShutdown
	lastWriteAt     time.Duration   // when the last write was submitted to the core
}

func newDriver(s *server.Server, lan *gossip.Pool, fail func(error)) *driver {
	d := &driver{
		Loop: lan.Loop, core: s, lan: lan, onFatal: fail,
		pending: map[server.RequestID]chan server.Response{},
		loading: make(chan struct{}, 1),
		metrics: new(telemetry.ServerMetrics),
	}
	d.Tick, d.Deadline, d.Flush, d.HoldUntil = s.Tick, s.Deadline, d.applyEffects, d.holdWritesUntil
	d.suspend.reset(d.WallAndMonotonic())
	s.SetStopwatches(d.metrics.Stopwatches())
	return d
}

// applyEffects applies the core's pending effects. It never blocks.
func (d *driver) applyEffects(now time.Duration) {
	for {
		e := d.takeEffects(now)
		d.metrics.RecordStatus(d.core.Status())
		if e.Security != nil {
			d.onSecurity(*e.Security) // before any read is released
		}
		for _, m := range e.Peers {
			d.links.Send(m)
		}
		d.lan.ApplyEffects(e.Effects)
		d.deliverResponses(e)
		if e.Fatal != nil {
			d.onFatal(e.Fatal)
		}
		if e.Recovery != 0 {
			d.onRecoveryDone(e.Recovery)
		}
		for _, wake := range e.Wake {
			go wake()
		}
		if e.Hash != nil {
			go d.hashState(e.Hash)
		}
		if d.disk != nil {
			d.disk.queue.Submit(&e)
			return
		}
		d.memory.applyEffects(now, d.core, &e)
		for _, t := range e.Loads {
			go d.loadSnapshot(t, io.NopCloser(t.Source))
		}
		if len(e.Writes) == 0 {
			return
		}
		// Without a disk, writes count as persisted immediately.
		d.core.Persisted(now, e.Writes[len(e.Writes)-1].ID) // may produce further effects, so loop again
	}
}

// deliverResponses passes each response to the request that is waiting for it.
func (d *driver) deliverResponses(e server.Effects) {
	for _, resp := range e.Responses {
		if c, ok := d.pending[resp.ID]; ok {
			delete(d.pending, resp.ID)
			c <- resp // never blocks: c has a buffer of one
		}
	}
	if e.ReadyToStop {
		for _, c := range d.shutdownWaiters {
			close(c)
		}
		d.shutdownWaiters = nil
	}
}

// receive passes a message from another server to the core. It blocks while the loop is
// busy, which applies backpressure to the sender.
func (d *driver) receive(ctx context.Context, from raft.NodeID, b server.PeerBody) error {
	return d.PostUrgent(ctx, func(now time.Duration) { d.core.ReceivePeer(now, from, b) })
}

func (d *driver) persisted(id raft.WriteID) {
	d.PostUrgent(context.Background(), func(now time.Duration) { d.core.Persisted(now, id) })
}

func (d *driver) snapshotSaved(meta raft.SnapshotMeta, err error) (first raft.Index) {
	d.Call(context.Background(), func(now time.Duration) { first = d.core.SnapshotSaved(now, meta, err) })
	// After a restore, the old state and the backup's log entries are now garbage, and
	// together they are larger than the new state.
	if d.loadedBackup.Swap(false) {
		go debug.FreeOSMemory()
	}
	return first
}

// loadSnapshot reads a snapshot and passes the state to the core. Loads are serialized,
// so that at most two states are in memory at once. Blocking queries on the replaced
// state are woken outside the event loop.
func (d *driver) loadSnapshot(t *server.LoadTask, src io.ReadCloser) {
	defer src.Close()
	d.loading <- struct{}{}
	defer func() { <-d.loading }()
	collector.addLoads(1)
	v, err := t.Load(src)
	collector.addLoads(-1)
	d.loadedBackup.Store(t.Source != nil)
	var replaced *state.View
	d.Call(context.Background(), func(now time.Duration) { replaced = d.core.Loaded(now, t, v, err) })
	if replaced != nil {
		replaced.WakeAll()
	}
}

// hashState hashes a state outside the event loop and passes the result to the core.
func (d *driver) hashState(t *server.HashTask) {
	sum := t.View.Hash()
	d.Post(context.Background(), func(now time.Duration) { d.core.Hashed(now, t, sum) })
}

func (d *driver) snapshotChunkRead(r raft.SnapshotRead, b []byte, last bool, err error) {
	d.Post(context.Background(), func(now time.Duration) { d.core.SnapshotData(now, r, b, last, err) })
}

// New writes are held back while at least holdThreshold writes are in flight, so a few
// writers never wait for each other. After maxWriteHold they proceed anyway, so a write
// does not wait twice for a slow disk or network.
const (
	holdThreshold = 4
	maxWriteHold  = 5 * time.Millisecond
)

// holdWritesUntil returns when the next batch of writes may start. The writes of a batch
// share one log record, one fsync and one message to each follower. Without the hold,
// the loop keeps up with the HTTP handlers and replicates almost every write by itself.
func (d *driver) holdWritesUntil() time.Duration {
	if d.core.WritesInFlight() >= holdThreshold {
		return d.lastWriteAt + maxWriteHold
	}
	return 0
}

// submitWrite submits cmd with the next batch and waits for the core's response.
func (d *driver) submitWrite(ctx context.Context, cmd []byte) (server.Response, error) {
	accessor := state.Accessor(ctx)
	return d.roundTrip(ctx, d.PostBatched, func(now time.Duration, id server.RequestID) {
		d.lastWriteAt = now
		d.core.SubmitAs(now, id, cmd, accessor)
	})
}

// submitRequest calls submit on the event loop with a new request ID and waits for the
// core's response.
func (d *driver) submitRequest(
	ctx context.Context, submit func(now time.Duration, id server.RequestID),
) (server.Response, error) {
	return d.roundTrip(ctx, d.Post, submit)
}

// roundTrip implements submitRequest and submitWrite. post queues an event for the loop.
func (d *driver) roundTrip(
	ctx context.Context, post func(
		context.Context, func(time.Duration),
	) error, submit func(now time.Duration, id server.RequestID),
) (server.Response, error) {
	if transport.Leaderless(ctx) {
		return server.Response{}, state.ErrNoLeader
	}
	c := make(chan server.Response, 1)
	err := post(ctx, func(now time.Duration) {
		d.nextID++
		d.pending[d.nextID] = c
		submit(now, d.nextID)
	})
	if err != nil {
		return server.Response{}, err
	}
	select {
	case resp := <-c:
		return resp, resp.Err
	case <-ctx.Done():
		return server.Response{}, context.Cause(ctx) // the response is later buffered in c and discarded
	case <-d.Done:
		return server.Response{}, loop.ErrStopped
	}
}

// leaveCluster asks the leader to remove this server from the cluster. If that is not
// possible, the error explains why.
func (d *driver) leaveCluster(ctx context.Context, timeout time.Duration) error {
	resp, err := d.submitRequest(ctx, func(now time.Duration, id server.RequestID) {
		d.core.LeaveCluster(now, id, timeout)
	})
	return services.ResultError(resp.Result, err)
}

// prepareShutdown transfers leadership to another server. It blocks until the transfer
// completes, the core gives up or ctx is canceled.
func (d *driver) prepareShutdown(ctx context.Context) {
	c := make(chan struct{})
	err := d.Post(ctx, func(now time.Duration) {
		d.shutdownWaiters = append(d.shutdownWaiters, c)
		d.core.PrepareShutdown(now)
	})
	if err != nil {
		return
	}
	select {
	case <-c:
	case <-ctx.Done():
	case <-d.Done:
	}
}
