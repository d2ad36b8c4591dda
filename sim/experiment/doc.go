// Package experiment reproduces measurements from published papers: how long elections
// take, how much traffic gossip generates, and how well network coordinates predict
// round-trip times. Each table shows the paper's figures next to ours. The experiments
// use the raft and swim cores directly, without servers or disks. The package is
// exported only for the project's own commands, so users should not import it.
package experiment
