package consulsnap

import (
	"errors"
	"fmt"
	"strings"
)

// kind is the byte before a record.
type kind byte

// The kinds that are taken over.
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

	lastKind kind = 29 // writes that were under way: of none of them anybody was told
)

// importedKinds are the same as text.
const importedKinds = "\x00\x02\x07\x09\x11\x13\x17\x19\x1b"

// ignoredKinds are the kinds that nobody misses: what was deleted, where nodes are, the
// indexes of tables, and what Consul keeps for itself.
const ignoredKinds = "\x05\x06\x10\x1d\x1e\x1f\x20\x21"

// unsupportedKinds are the kinds that have no counterpart here.
var unsupportedKinds = map[kind]string{
	12: "intention", 13: "CA", 14: "CA provider", 15: "CA configuration",
	3: "session", 22: "config entry", 35: "peering", 38: "peering trust bundle", 40: "peering secret", 42: "resource",
}

// String names a kind for people.
func (k kind) String() string {
	switch name, ok := unsupportedKinds[k]; {
	case ok:
		return name
	case k >= 64:
		return "record of Consul Enterprise"
	}
	return fmt.Sprintf("record of kind %d", byte(k))
}

// skipReason says why a record of a foreign kind is left out.
func (k kind) skipReason() string {
	if k == 3 {
		return "its holder has to begin a new one"
	}
	return "there is nothing like it here"
}

// magic begins every state that Consul has saved: a map with one member.
const magic = "\x81\xa9LastIndex"

// IsConsulState reports whether a state begins as Consul's do.
func IsConsulState(state []byte) bool {
	return strings.HasPrefix(string(state[:min(len(state), len(magic))]), magic)
}

// ErrForeign is for a state that Consul has not written.
var ErrForeign = errors.New("consul: this is no state that Consul has saved")

// split cuts a state into its records, by kind and in their order.
func split(state []byte) (index uint64, records map[kind][][]byte, err error) {
	if !IsConsulState(state) {
		return 0, nil, ErrForeign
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
	if m.err == nil && k != lastKind {
		m.err = errShort
	}
	if m.err != nil {
		return 0, nil, fmt.Errorf("consul: the state is damaged at byte %d of %d: %w", len(state)-len(m.b), len(state), m.err)
	}
	return fields(header).uint("LastIndex"), records, nil
}

// decode reads a record that split has found.
func decode(record []byte) fields {
	m := msgpack{b: record}
	f, _ := m.value(0).(map[string]any)
	return f
}
