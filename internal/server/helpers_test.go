package server

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"testing"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

func setKey(key, value string) state.Operation {
	return state.Operation{Verb: state.VerbSet, Entry: &kv.Entry{Key: key, Value: []byte(value)}}
}

func keyOperation(v state.Verb, key string) state.Operation {
	return state.Operation{Verb: v, Entry: &kv.Entry{Key: key}}
}

func nodeOperation(v state.Verb, name string) state.Operation {
	return state.Operation{Verb: v, Row: &catalog.Registration{Node: catalog.Node{Node: name, Address: "10.0.0.9"}}}
}

func deleteKey(key string) []byte { return state.KVCommand(kv.Command{Op: kv.OpDelete, Key: key}) }

// savedState returns the SaveState encoding of v.
func savedState(t *testing.T, v *state.View) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := state.SaveState(&b, v); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// legacyRestoreCommands returns the commands for a complete restore in 50-byte chunks,
// using the protocol of the first release.
func legacyRestoreCommands(saved []byte) (cmds [][]byte) {
	cmds = append(cmds, state.BeginRestoreCommand(7, uint64(len(saved))))
	for offset := 0; offset < len(saved); offset += 50 {
		cmds = append(cmds, state.RestoreChunkCommand(7, uint64(offset), saved[offset:min(offset+50, len(saved))]))
	}
	return append(cmds, state.CommitRestoreCommand(7, sha256.Sum256(saved)))
}

// restoreCommands returns the commands for a complete restore in 50-byte chunks.
func restoreCommands(saved []byte) (cmds [][]byte) {
	for offset := 0; offset < len(saved); offset += 50 {
		cmds = append(cmds, state.BackupChunkCommand(7, uint64(offset), saved[offset:min(offset+50, len(saved))]))
	}
	return append(cmds, state.CompleteBackupCommand(7, uint64(len(saved)), sha256.Sum256(saved)), state.RestoreBackupCommand(7))
}

// keysAndNodes lists the keys and nodes in v, without their indexes.
func keysAndNodes(v *state.View) (lines []string) {
	keys, _ := v.KV.List("", nil)
	for _, e := range keys {
		lines = append(lines, fmt.Sprintf("%s=%s", e.Key, e.Value))
	}
	nodes, _ := v.Catalog.Nodes(nil)
	for _, n := range nodes {
		lines = append(lines, fmt.Sprintf("%s %s %s", n.Node, n.ID, n.Address))
	}
	return lines
}
