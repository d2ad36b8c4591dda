package consulsnap

import (
	"errors"
	"fmt"
	"strings"
)

// kind is the type byte that precedes a record.
type kind byte

// The record kinds that are imported.
const (
	registerKind  kind = 0
	keyKind       kind = 2
	queryKind     kind = 7
	autopilotKind kind = 9
	tokenKind     kind = 17
	policyKind    kind = 19
	roleKind      kind = 23
	bindingKind   kind = 25
	methodKind    kind = 27

	finalKind kind = 29 // always the last record; holds unacknowledged partial writes
)

// importedKinds lists the imported kinds as a string of bytes.
const importedKinds = "\x00\x02\x07\x09\x11\x13\x17\x19\x1b"

// ignoredKinds lists the kinds that are skipped without a note: tombstones,
// coordinates, table indexes and Consul's internal bookkeeping.
const ignoredKinds = "\x05\x06\x10\x1d\x1e\x1f\x20\x21"

// unsupportedKinds names the kinds that have no counterpart in Praetor.
var unsupportedKinds = map[kind]string{
	12: "intention", 13: "CA", 14: "CA provider", 15: "CA configuration",
	3: "session", 22: "config entry", 35: "peering", 38: "peering trust bundle", 40: "peering secret", 42: "resource",
}

// String returns a human-readable name for k.
func (k kind) String() string {
	switch name, ok := unsupportedKinds[k]; {
	case ok:
		return name
	case k >= 64:
		return "record of Consul Enterprise"
	}
	return fmt.Sprintf("record of kind %d", byte(k))
}

// skipReason explains why records of an unsupported kind are skipped.
func (k kind) skipReason() string {
	// Kind 3 is a session.
	if k == 3 {
		return "its holder must create a new one"
	}
	return "Praetor has no equivalent"
}

// magic is the start of every state saved by Consul: a map with one member.
const magic = "\x81\xa9LastIndex"

// IsConsulState reports whether state starts like a state saved by Consul.
func IsConsulState(state []byte) bool {
	return strings.HasPrefix(string(state[:min(len(state), len(magic))]), magic)
}

// ErrNotConsulState is returned for a state that was not written by Consul.
var ErrNotConsulState = errors.New("consul: the state was not saved by Consul")

// splitRecords splits a state into its records, grouped by kind and in their original order.
func splitRecords(state []byte) (index uint64, records map[kind][][]byte, err error) {
	if !IsConsulState(state) {
		return 0, nil, ErrNotConsulState
	}
	m := msgpack{b: state}
	header, _ := m.value(0).(map[string]any)
	records = map[kind][][]byte{}
	var k kind
	for m.err == nil && len(m.b) > 0 {
		k = kind(m.readUint(1))
		start := m.b
		m.value(0)
		records[k] = append(records[k], start[:len(start)-len(m.b)])
	}
	if m.err == nil && k != finalKind {
		m.err = errShort
	}
	if m.err != nil {
		return 0, nil, fmt.Errorf("consul: the state is corrupt at byte %d of %d: %w",
			len(state)-len(m.b), len(state), m.err)
	}
	return fields(header).uint("LastIndex"), records, nil
}

// decode decodes a record returned by splitRecords.
func decode(record []byte) fields {
	m := msgpack{b: record}
	f, _ := m.value(0).(map[string]any)
	return f
}
