package raft

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// fingerprint returns the same text for two states of a server exactly if they
// differ in nothing but ignoredFields.
func (a *actor) fingerprint() string { return a.runFingerprinter().text.String() }

func (a *actor) runFingerprinter() *fingerprinter {
	f := &fingerprinter{durable: a.raft.disk.durable, skipped: map[string]bool{}}
	for _, part := range []any{a.raft, a.disk, a.writes, a.history, a.ledTerms, a.counts} {
		f.write(reflect.ValueOf(part))
	}
	return f
}

// ignoredFields are the fields that make no difference to the behaviour of a
// server in the search, each with the reason. All other fields count, even
// future ones.
var ignoredFields = map[string]string{
	"Raft.cfg":               "never changes",
	"Raft.now":               "follows from counts.Beats",
	"election.due":           "the search fires the timer",
	"election.heard":         "CheckQuorum is off",
	"leadership.heartbeat":   "the search fires the timer",
	"progress.heard":         "CheckQuorum is off",
	"progress.ackedSince":    "there are no leases without CheckQuorum",
	"outbox.givenMessages":   "memory to be used again",
	"outbox.givenReads":      "memory to be used again",
	"askedReads.next":        "no reads are asked for",
	"membership.provisional": "all have a configuration",
	"log.base":               "nothing is compacted",
	"log.baseTerm":           "nothing is compacted",
	"SnapshotMeta.Config":    "never changes",
	"placedConfig.config":    "never changes",
	"quorum.voters":          "never changes",
	"leadership.unsettled":   "follows from the log, as Check makes sure",
}

// fingerprinter writes values as text, with everything that they refer to. It
// skips ignoredFields. It numbers writes from the newest durable one, because
// only the distance to that matters.
type fingerprinter struct {
	text    strings.Builder
	durable WriteID
	skipped map[string]bool // the fields that it has ignored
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
		panic("a state holds a func")
	default:
		if v.Type() == reflect.TypeFor[WriteID]() {
			fmt.Fprintf(&f.text, "%d ", max(v.Uint(), uint64(f.durable))-uint64(f.durable))
			return
		}
		fmt.Fprintf(&f.text, "%v ", v)
	}
}

// writeMap writes a map whose keys are strings. It sorts them.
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
