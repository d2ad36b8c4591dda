package consulsnap

import (
	"encoding/binary"
	"errors"
	"math"
	"time"
)

// maxDepth is the maximum nesting depth of lists and maps.
const maxDepth = 32

var (
	errShort   = errors.New("unexpected end of data")
	errTooDeep = errors.New("values are nested too deeply")
	errBadType = errors.New("invalid MessagePack type byte")
)

// msgpack decodes the encoding that Consul's servers use: the old MessagePack format,
// which does not distinguish strings from binary data. The first error is sticky, and
// all later reads return nil.
type msgpack struct {
	b   []byte // unread input
	err error
}

// next consumes and returns the next n bytes. The result aliases the input.
func (m *msgpack) next(n int) []byte {
	if m.err == nil && (n < 0 || n > len(m.b)) {
		m.err = errShort
	}
	if m.err != nil {
		return nil
	}
	b := m.b[:n]
	m.b = m.b[n:]
	return b
}

// readUint consumes the next n bytes as a big-endian unsigned integer.
func (m *msgpack) readUint(n int) uint64 {
	var b [8]byte
	copy(b[8-n:], m.next(n))
	return binary.BigEndian.Uint64(b[:])
}

// value decodes the next value as nil, bool, int64, uint64, float64, string, []any or
// map[string]any. Map entries whose key is not a string are skipped. The first byte
// gives the type and, within each range of types, the value, its length or the size of
// its length field; see the MessagePack specification.
func (m *msgpack) value(depth int) any {
	if depth > maxDepth && m.err == nil {
		m.err = errTooDeep
	}
	switch c := byte(m.readUint(1)); {
	case m.err != nil:
		return nil
	case c < 0x80:
		return uint64(c)
	case c < 0x90:
		return m.fields(int(c&0x0f), depth)
	case c < 0xa0:
		return m.list(int(c&0x0f), depth)
	case c < 0xc0:
		return string(m.next(int(c & 0x1f)))
	case c >= 0xe0:
		return int64(int8(c))
	case c == 0xc0:
		return nil
	case c == 0xc2, c == 0xc3:
		return c == 0xc3
	case c >= 0xc4 && c <= 0xc6: // binary data, from newer encoders
		return string(m.next(int(m.readUint(1 << (c - 0xc4)))))
	case c >= 0xc7 && c <= 0xc9: // extensions: a length, a type and a payload, all skipped
		m.next(int(m.readUint(1<<(c-0xc7))) + 1)
	case c == 0xca:
		return float64(math.Float32frombits(uint32(m.readUint(4))))
	case c == 0xcb:
		return math.Float64frombits(m.readUint(8))
	case c >= 0xcc && c <= 0xcf:
		return m.readUint(1 << (c - 0xcc))
	case c >= 0xd0 && c <= 0xd3:
		size := 1 << (c - 0xd0)
		return int64(m.readUint(size)<<(64-8*size)) >> (64 - 8*size)
	case c >= 0xd4 && c <= 0xd8:
		m.next(1<<(c-0xd4) + 1)
	case c >= 0xd9 && c <= 0xdb:
		return string(m.next(int(m.readUint(1 << (c - 0xd9)))))
	case c == 0xdc, c == 0xdd:
		return m.list(int(m.readUint(2<<(c-0xdc))), depth)
	case c == 0xde, c == 0xdf:
		return m.fields(int(m.readUint(2<<(c-0xde))), depth)
	default:
		m.err = errBadType
	}
	return nil
}

func (m *msgpack) list(n, depth int) []any {
	var list []any
	for ; n > 0 && m.err == nil; n-- {
		list = append(list, m.value(depth+1))
	}
	return list
}

func (m *msgpack) fields(n, depth int) map[string]any {
	f := map[string]any{}
	for ; n > 0 && m.err == nil; n-- {
		key := m.value(depth + 1)
		value := m.value(depth + 1)
		if name, ok := key.(string); ok {
			f[name] = value
		}
	}
	return f
}

// fields holds a record's fields, keyed by Go field name. Its accessors return the zero
// value for a field that is missing, nil or of another type.
type fields map[string]any

func get[T any](f fields, name string) T {
	v, _ := f[name].(T)
	return v
}

func (f fields) str(name string) string    { return get[string](f, name) }
func (f fields) boolean(name string) bool  { return get[bool](f, name) }
func (f fields) list(name string) []any    { return get[[]any](f, name) }
func (f fields) nested(name string) fields { return get[map[string]any](f, name) }

// uint returns an integer field.
func (f fields) uint(name string) uint64 {
	if n, ok := f[name].(int64); ok {
		return uint64(n)
	}
	return get[uint64](f, name)
}

func (f fields) int(name string) int                { return int(f.uint(name)) }
func (f fields) duration(name string) time.Duration { return time.Duration(f.uint(name)) }

// strs returns a field that is a list of strings.
func (f fields) strs(name string) (all []string) {
	for _, v := range f.list(name) {
		s, _ := v.(string)
		all = append(all, s)
	}
	return all
}

// stringMap returns a field that maps strings to strings.
func (f fields) stringMap(name string) map[string]string {
	inner := f.nested(name)
	if len(inner) == 0 {
		return nil
	}
	all := map[string]string{}
	for k := range inner { // unordered: fills a map
		all[k] = inner.str(k)
	}
	return all
}

// anySet reports whether any of the named fields has a nonzero value.
func (f fields) anySet(names ...string) bool {
	for _, name := range names {
		switch v := f[name].(type) {
		case nil:
		case []any:
			if len(v) > 0 {
				return true
			}
		case map[string]any:
			for inner := range v { // unordered: any will do
				if fields(v).anySet(inner) {
					return true
				}
			}
		default:
			if v != any("") && v != any(false) && v != any(uint64(0)) && v != any(float64(0)) {
				return true
			}
		}
	}
	return false
}
