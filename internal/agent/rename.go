package agent

import (
	"context"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
)

// adoptExternalNodes gives external nodes this datacenter's name if they have another
// one, as after a rename. Agents update their own nodes, but nobody else would update
// these. A rename needs a restart, so it returns after one successful pass.
func (a *serverAgent) adoptExternalNodes(ctx context.Context) {
	for {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
		if known, _ := a.driver.Contact(); known && a.driver.Barrier(ctx, state.Default) == nil && a.relabelNodes(ctx) {
			return
		}
	}
}

// relabelNodes is one pass of adoptExternalNodes, and reports whether it succeeded.
// Check-and-set keeps it from undoing a concurrent registration.
func (a *serverAgent) relabelNodes(ctx context.Context) bool {
	s, dc := a.driver.View().Catalog, a.cfg.Node.Datacenter
	nodes, _ := s.Nodes(nil)
	var ops []state.Operation
	for _, n := range nodes {
		if n.Datacenter != dc && n.Datacenter != "" && s.Check(n.Node, catalog.SerfHealth) == nil {
			row := &catalog.Registration{Node: *n}
			row.Node.Datacenter = dc
			ops = append(ops, state.Operation{Verb: state.VerbCAS, Index: n.ModifyIndex, Row: row})
		}
	}
	const batchSize = 16 // nodes with the most metadata still fit into one command
	for batch := range slices.Chunk(ops, batchSize) {
		if res, err := a.driver.Write(ctx, state.TxnCommand(batch)); err != nil || !res.OK {
			return false
		}
	}
	return true
}
