package raft

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// fingerprint returns a string that is equal for two server states if and only if they
// differ only in ignoredFields.
func (a *actor) fingerprint() string { return a.runFingerprinter().text.String() }

func (a *actor) runFingerprinter() *fingerprinter {
	f := &fingerprinter{durable: a.raft.disk.durable, skipped: map[string]bool{}}
	for _, part := range []any{a.raft, a.disk, a.writes, a.history, a.ledTerms, a.counts} {
		f.write(reflect.ValueOf(part))
	}
	return f
}

// ignoredFields maps each field that cannot affect a server's behavior in the search to
// the reason why. All other fields, including any added later, are part of the
// fingerprint.
var ignoredFields = map[string]string{
	"Raft.cfg":                  "never changes",
	"Raft.now":                  "derived from counts.Heartbeats",
	"election.deadline":         "the search fires the timer",
	"election.lastHeard":        "CheckQuorum is off",
	"leadership.nextHeartbeat":  "the search fires the timer",
	"progress.lastHeard":        "CheckQuorum is off",
	"progress.ackedSentAt":      "there are no leases without CheckQuorum",
	"outbox.prevMessages":       "buffer kept for reuse",
	"outbox.prevReads":          "buffer kept for reuse",
	"forwardedReads.nextSeq":    "the search issues no reads",
	"membership.provisional":    "every server has a configuration",
	"log.base":                  "nothing is compacted",
	"log.baseTerm":              "nothing is compacted",
	"SnapshotMeta.Config":       "never changes",
	"indexedConfig.config":      "never changes",
	"quorum.voters":             "never changes",
	"leadership.unsettledBytes": "derived from the log, as Check verifies",
}

// fingerprinter serializes values recursively as text, skipping ignoredFields. It
// writes each WriteID relative to the last durable write, because only that difference
// matters.
type fingerprinter struct {
	text    strings.Builder
	durable WriteID
	skipped map[string]bool // ignored fields encountered so far
}

func (f *fingerprinter) write(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			f.text.WriteByte('-')
			return
		}
		if v.Kind() == reflect.Interface {
			f.text.WriteString(v.Elem().Type().Name())
		}
		f.write(v.Elem())
	case reflect.Struct:
		f.text.WriteByte('{')
		for i := range v.NumField() {
			name := v.Type().Name() + "." + v.Type().Field(i).Name
			if _, ignored := ignoredFields[name]; ignored {
				f.skipped[name] = true
				continue
			}
			f.write(v.Field(i))
		}
		f.text.WriteByte('}')
	case reflect.Slice:
		f.text.WriteByte('[')
		for i := range v.Len() {
			f.write(v.Index(i))
		}
		f.text.WriteByte(']')
	case reflect.Map:
		f.writeMap(v)
	case reflect.Func:
		panic("cannot fingerprint a func")
	default:
		if v.Type() == reflect.TypeFor[WriteID]() {
			fmt.Fprintf(&f.text, "%d ", max(v.Uint(), uint64(f.durable))-uint64(f.durable))
			return
		}
		fmt.Fprintf(&f.text, "%v ", v)
	}
}

// writeMap writes a map with string keys in sorted order.
func (f *fingerprinter) writeMap(v reflect.Value) {
	keys := v.MapKeys()
	slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
	f.text.WriteByte('<')
	for _, k := range keys {
		f.write(k)
		f.write(v.MapIndex(k))
	}
	f.text.WriteByte('>')
}
