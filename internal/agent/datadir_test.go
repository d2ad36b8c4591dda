package agent

import (
	"os"
	"path/filepath"
	"testing"

	"praetor/internal/agent/config"
	"praetor/internal/datadir"
)

// Storing the node ID must be skipped if it is unchanged, so that an agent can restart
// on a full disk.
func TestUnchangedNodeIDIsNotRewritten(t *testing.T) {
	const id = "11111111-2222-3333-4444-555555555555"
	d := datadir.New(t.TempDir(), datadir.Options{})
	if err := os.WriteFile(d.Path(datadir.NodeID), []byte(id), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(d.Path(datadir.NodeID)+".tmp", "x"), 0o700); err != nil { // makes writes fail
		t.Fatal(err)
	}
	a := &Agent{data: d, cfg: new(config.Config)}
	a.cfg.Node.ID = id
	if got, err := a.loadNodeID(); got != id || err != nil {
		t.Errorf("loadNodeID() = %q, %v, want the stored ID", got, err)
	}
	a.cfg.Node.ID = "9" + id[1:]
	if _, err := a.loadNodeID(); err == nil {
		t.Error("loadNodeID accepted a new ID that it could not store")
	}
}
