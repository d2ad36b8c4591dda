package model

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

// Command is a log command that the model supports. Exactly one field is set.
type Command struct {
	KV      *kv.Command       `json:",omitempty"`
	Catalog *catalog.Command  `json:",omitempty"`
	Txn     []state.Operation `json:",omitempty"`
	History *HistoryCommand   `json:",omitempty"`
}

// Encode returns the command's log encoding.
func (c Command) Encode() []byte {
	switch {
	case c.KV != nil:
		return state.KVCommand(*c.KV)
	case c.Catalog != nil:
		return state.CatalogCommand(*c.Catalog)
	case c.History != nil:
		return c.History.encode()
	}
	return state.TxnCommand(c.Txn)
}

// Decode is the inverse of Encode. ok is false for a command of another kind.
func Decode(b []byte) (c Command, ok bool) {
	b, _, _ = state.Unstamp(b)
	_, payload, err := state.SplitCommand(b, state.NewestLevel)
	if err != nil {
		return c, false
	}
	switch state.CommandName(b) {
	case "kvs":
		c.KV = new(kv.Command)
		*c.KV, err = kv.DecodeCommand(payload)
	case "catalog":
		c.Catalog = new(catalog.Command)
		*c.Catalog, err = catalog.DecodeCommand(payload)
	case "txn":
		c.Txn, err = state.DecodeTxn(payload)
	default:
		c.History = decodeHistoryCommand(b, payload)
		return c, c.History != nil
	}
	return c, err == nil
}

var (
	kvOpNames = []string{
		"set", "cas", "delete", "delete-cas", "delete-tree", "reap", "acquire",
		"release", "create session", "destroy session", "end lock-delay",
	}
	catalogOpNames = []string{
		"register", "deregister", "reap", "locate", "create query", "update query", "delete query",
	}
)

// String returns the operation and all fields that are set.
func (c Command) String() string {
	switch {
	case c.KV != nil:
		fields := *c.KV
		fields.Op = 0
		return kvOpNames[c.KV.Op] + " " + formatValue(fields)
	case c.Catalog != nil:
		fields := *c.Catalog
		fields.Op = 0
		return catalogOpNames[c.Catalog.Op] + " " + formatValue(fields)
	case c.History != nil:
		return c.History.String()
	}
	var ops []string
	for _, op := range c.Txn {
		verb := op.Verb
		op.Verb = 0
		ops = append(ops, verb.String()+" "+formatValue(op))
	}
	return "txn: " + strings.Join(ops, "; ")
}

// formatValue formats a value without its empty fields, so nil and empty look the same,
// as they do to a client.
func formatValue(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	d := json.NewDecoder(strings.NewReader(string(b)))
	d.UseNumber()
	var tree any
	d.Decode(&tree)
	return render(tree)
}

// render formats decoded JSON. It returns "" for an empty value.
func render(v any) string {
	var parts []string
	switch v := v.(type) {
	case map[string]any:
		for _, name := range sortedKeys(v) {
			if s := render(v[name]); s != "" {
				parts = append(parts, name+":"+s)
			}
		}
		return enclose("{", parts, "}")
	case []any:
		for _, element := range v {
			parts = append(parts, render(element))
		}
		return enclose("[", parts, "]")
	}
	if v == nil || v == false || v == json.Number("0") {
		return ""
	}
	return fmt.Sprint(v)
}

func enclose(open string, parts []string, end string) string {
	if len(parts) == 0 {
		return ""
	}
	return open + strings.Join(parts, " ") + end
}

// Restore returns the commands that upload a backup in chunks of chunkSize bytes and
// then restore it.
func Restore(id uint64, backup []byte, chunkSize int) (commands [][]byte) {
	for offset := 0; offset < len(backup); offset += chunkSize {
		commands = append(commands, state.BackupChunkCommand(id, uint64(offset),
			backup[offset:min(offset+chunkSize, len(backup))]))
	}
	return append(commands, state.CompleteBackupCommand(id, uint64(len(backup)), sha256.Sum256(backup)),
		state.MergeBackupCommand(id, state.RestoreTarget{}))
}
