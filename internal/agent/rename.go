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
	s, here := a.driver.View().Catalog, a.cfg.Node.Datacenter
	nodes, _ := s.Nodes(nil)
	var ops []state.Operation
	for _, n := range nodes {
		if n.Datacenter != here && n.Datacenter != "" && s.Check(n.Node, catalog.SerfHealth) == nil {
			row := &catalog.Registration{Node: *n}
			row.Node.Datacenter = here
			ops = append(ops, state.Operation{Verb: state.VerbCAS, Index: n.ModifyIndex, Row: row})
		}
	}
	const batch = 16 // nodes with the most metadata still fit into one command
	for some := range slices.Chunk(ops, batch) {
		if res, err := a.driver.Write(ctx, state.TxnCommand(some)); err != nil || !res.OK {
			return false
		}
	}
	return true
}
