package agent

import (
	"context"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/slowlock"
	"praetor/internal/state"
)

// migrateExternalNodes updates the datacenter name of external nodes after the
// datacenter has been renamed. Agents update their own nodes, but external nodes have
// no agent. A rename requires a restart, so one successful pass is enough.
func (a *serverAgent) migrateExternalNodes(ctx context.Context) {
	for slowlock.Sleep(ctx, time.Second) {
		if hasLeader, _ := a.driver.Contact(); hasLeader &&
			a.driver.Barrier(ctx, state.Default) == nil && a.relabelNodes(ctx) {
			return
		}
	}
}

// relabelNodes makes one pass for migrateExternalNodes and reports whether it
// succeeded. It uses check-and-set so that it cannot undo a concurrent registration.
func (a *serverAgent) relabelNodes(ctx context.Context) bool {
	s, dc := a.driver.View().Catalog, a.cfg.Node.Datacenter
	nodes, _ := s.Nodes(nil)
	var ops []state.Operation
	for _, n := range nodes {
		// A node without a serfHealth check has no agent, so it is external.
		if n.Datacenter != dc && n.Datacenter != "" && s.Check(n.Node, catalog.SerfHealth) == nil {
			row := &catalog.Registration{Node: *n}
			row.Node.Datacenter = dc
			ops = append(ops, state.Operation{Verb: state.VerbCAS, Index: n.ModifyIndex, Row: row})
		}
	}
	const batchSize = 16 // fits in one command even with maximum metadata
	for batch := range slices.Chunk(ops, batchSize) {
		if res, err := a.driver.Write(ctx, state.TxnCommand(batch)); err != nil || !res.OK {
			return false
		}
	}
	return true
}
