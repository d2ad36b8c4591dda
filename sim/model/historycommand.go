package model

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"praetor/internal/lib/wire"
	"praetor/internal/state"
	"praetor/kv"
)

// A HistoryCommand tracks or untracks a prefix, or purges or reverts keys.
type HistoryCommand struct {
	Op string // one of historyOps
	state.Revert
}

var historyOps = []string{"track", "untrack", "purge", "revert"}

func (c *HistoryCommand) encode() []byte {
	switch c.Op {
	case "track":
		return state.TrackCommand(c.Key)
	case "untrack":
		return state.UntrackCommand(c.Key)
	case "purge":
		return state.PurgeCommand(c.Key, c.Recurse)
	}
	return state.RevertCommand(c.Revert)
}

// decodeHistoryCommand is the inverse of encode. It returns nil for any other command.
func decodeHistoryCommand(command, payload []byte) *HistoryCommand {
	r := wire.NewReader(payload)
	r.Byte() // the operation
	c := &HistoryCommand{
		Revert: state.Revert{Key: r.String(kv.MaxKey), Recurse: r.Bool(), To: r.Uvarint(), CAS: r.Uvarint()},
	}
	for _, c.Op = range historyOps {
		if bytes.Equal(c.encode(), command) {
			return c
		}
	}
	return nil
}

// String returns the operation and all fields that are set.
func (c *HistoryCommand) String() string { return fmt.Sprintf("%s %s", c.Op, formatValue(c.Revert)) }

func (c *HistoryCommand) selects(key string) bool {
	return key == c.Key || c.Recurse && strings.HasPrefix(key, c.Key)
}

// DrawHistory generates a random HistoryCommand. It may track the keys of any workload,
// but reverts only those that Draw uses.
func DrawHistory(r *rand.Rand, v *state.View) Command {
	g := generator{r, v}
	c := &HistoryCommand{Op: pick(g, "track", "track", "untrack", "purge", "revert", "revert", "revert", "revert")}
	switch {
	case len(trackedPrefixes(v)) == 0:
		c.Op, c.Key = "track", pick(g, "", "u/")
	case c.Op == "track" || c.Op == "untrack":
		c.Key = pick(g, "", pick(g, prefixes...), pick(g, prefixes...))
	case g.IntN(2) == 0:
		c.Key, c.Recurse = pick(g, prefixes...), true
	default:
		c.Key = pick(g, keyNames...)
	}
	if c.Op == "revert" {
		c.To, c.CAS = g.reapIndex(), maybe(g, 2, v.ClientIndex())
	}
	return Command{History: c}
}

// apply applies a command to the history and to s. before is the real state before the
// command, and got is the real status.
func (h *historyModel) apply(s *State, c *HistoryCommand, before *state.View, got Status) Status {
	h.recording, h.unchanged, s.index = true, false, h.stamp.Index
	_, tracked := h.tracked[c.Key]
	switch c.Op {
	case "track":
		if !tracked {
			h.tracked[c.Key] = s.index
		}
	case "untrack":
		if !tracked {
			return Refused
		}
		delete(h.tracked, c.Key)
		maps.DeleteFunc(h.keys, func(key string, _ []record) bool { return !h.trackedAt(key, s.index) })
	case "purge":
		maps.DeleteFunc(h.keys, func(key string, _ []record) bool { return c.selects(key) })
	default:
		return h.revert(s, c, before, got)
	}
	return Done
}

// revert gives the selected keys the values and flags that they had at the index c.To.
// The real state may refuse if its history is incomplete, but must never guess.
func (h *historyModel) revert(s *State, c *HistoryCommand, before *state.View, got Status) Status {
	truncated := len(first(before.KeyHistory(c.Key, c.Recurse, state.HistoryQuery{Limit: 1}, nil)).Truncated) > 0
	valid := h.trackedAt(c.Key, s.index) && c.To != 0 && c.To < s.index
	if !valid || got == Refused && (truncated || !h.trackedAt(c.Key, c.To)) {
		return Refused
	}
	past, lastChange := map[string]*kv.Entry{}, h.restoredAt
	for _, change := range slices.Backward(h.undo) {
		if c.selects(change.key) {
			if lastChange = max(lastChange, change.index); change.index > c.To {
				past[change.key] = change.before
			}
		}
	}
	if c.To < h.undoFrom { // before a restore or the start of the model, so accept the real plan
		plan, index, _ := before.PlanRevert(c.Revert)
		past, lastChange = map[string]*kv.Entry{}, index
		for _, change := range plan {
			if past[change.Key] = nil; !change.Delete {
				past[change.Key] = &kv.Entry{Flags: change.Flags, Value: change.Value}
			}
		}
	}
	if c.CAS != 0 && lastChange > c.CAS {
		return Unmet
	}
	for _, key := range sortedKeys(past) {
		if e := past[key]; e != nil {
			s.applyKV(kv.Command{Op: kv.OpSet, Key: key, Flags: e.Flags, Value: e.Value})
		} else {
			s.deleteKey(key)
		}
	}
	return Done
}
