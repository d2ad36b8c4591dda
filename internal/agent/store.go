package agent

import (
	"cmp"
	"context"
	"slices"
	"time"

	"praetor/api"
	"praetor/internal/localcatalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/swim/coordinate"
)

var _ api.Store = (*driver)(nil)

// View implements api.Store.
func (d *driver) View() *state.View { return d.core.View() }

// Barrier implements api.Store. On a leader that holds a lease, it only reads the
// clock. The caller must load its View after Barrier returns. That View contains
// everything that was committed before the lease was checked.
func (d *driver) Barrier(ctx context.Context, mode state.ReadMode) error {
	if mode == state.Stale && d.caughtUp() || mode == state.Default && d.hasLease() {
		return nil
	}
	_, err := d.submitRequest(ctx, func(now time.Duration, id server.RequestID) { d.core.Barrier(now, id, mode) })
	return err
}

// caughtUp reports whether the View has a known age, which stale reads require.
func (d *driver) caughtUp() bool { return d.core.LastContact(d.Now()) != server.UnknownAge }

// Resumed reports whether the server is serving state that it restored from disk.
// state.ConfirmAbsence calls it.
func (d *driver) Resumed() bool { return d.core.Resumed() }

// Write implements api.Store.
func (d *driver) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	start := time.Now()
	resp, err := d.submitWrite(ctx, cmd)
	if err == nil {
		d.metrics.RecordWrite(cmd, start, d.core.Status().Leading)
	}
	return resp.Result, err
}

// Renew implements api.Store.
func (d *driver) Renew(ctx context.Context, session string) (*kv.Session, error) {
	res, err := d.adminCommand(ctx, server.RenewCommand(session))
	if err != nil || !res.OK {
		return nil, err
	}
	return kv.DecodeSession(res.Data)
}

// Level implements api.Store.
func (d *driver) Level() state.Level { return d.core.Status().Level }

// Contact implements api.Store.
func (d *driver) Contact() (knownLeader bool, lastContact time.Duration) {
	return d.core.Status().Leader != "", d.core.LastContact(d.Now())
}

// Leader implements api.Store.
func (d *driver) Leader() string { return d.core.Status().Address }

// Peers implements api.Store.
func (d *driver) Peers() []string {
	var addrs []string
	for _, p := range d.core.Status().Config.Voters {
		addrs = append(addrs, p.Addr)
	}
	return addrs
}

// RaftServers implements api.Operator.
func (d *driver) RaftServers() (servers []api.RaftServer, index uint64) {
	st := d.core.Status()
	names := map[string]string{}
	for _, m := range st.Members {
		names[m.ID] = m.Name
	}
	for _, p := range slices.Concat(st.Config.Voters, st.Config.Learners) {
		servers = append(servers, api.RaftServer{
			ID: string(p.ID), Node: names[string(p.ID)], Address: p.Addr,
			Leader: p.ID == st.Leader, Voter: st.Config.IsVoter(p.ID),
		})
	}
	slices.SortFunc(servers, func(a, b api.RaftServer) int { return cmp.Compare(a.ID, b.ID) })
	return servers, uint64(st.ConfigIndex)
}

// ServerHealth implements api.Operator.
func (d *driver) ServerHealth(ctx context.Context) (server.Health, error) {
	res, err := d.adminCommand(ctx, server.HealthCommand())
	if err != nil {
		return server.Health{}, err
	}
	return server.DecodeHealth(res.Data)
}

// Transfer implements api.Operator.
func (d *driver) Transfer(ctx context.Context, id string) error {
	_, err := d.adminCommand(ctx, server.TransferCommand(raft.NodeID(id)))
	return err
}

// RemovePeer implements api.Operator.
func (d *driver) RemovePeer(ctx context.Context, id, addr string) error {
	_, err := d.adminCommand(ctx, server.RemovePeerCommand(raft.NodeID(id), addr))
	return err
}

// adminCommand sends a command for the leader to execute, and converts a rejection to
// an error.
func (d *driver) adminCommand(ctx context.Context, cmd []byte) (state.Result, error) {
	res, err := d.Write(ctx, cmd)
	if err == nil && res.Err != "" {
		err = api.Invalidf("%s", res.Err)
	}
	return res, err
}

// Await implements transport.Cluster. It returns immediately, because the local server
// is always available.
func (d *driver) Await(context.Context) {}

// NodeEntries implements transport.Cluster.
func (d *driver) NodeEntries(ctx context.Context, node string) (localcatalog.View, error) {
	if err := d.Barrier(ctx, state.Default); err != nil {
		return localcatalog.View{}, err
	}
	c := d.View().Catalog
	n, services, _ := c.NodeServices(node, nil)
	checks, _ := c.NodeChecks(node, nil)
	return localcatalog.View{Node: n, Services: services, Checks: checks}, nil
}

// UpdateCoordinate implements transport.Cluster.
func (d *driver) UpdateCoordinate(ctx context.Context, node string, coord coordinate.Coordinate) error {
	return d.Post(ctx, func(now time.Duration) { d.core.UpdateCoordinate(now, node, coord) })
}
