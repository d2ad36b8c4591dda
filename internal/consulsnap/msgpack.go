package consulsnap

import (
	"encoding/binary"
	"errors"
	"math"
	"time"
)

// maxDepth is how many lists and maps may stand inside each other.
const maxDepth = 32

var (
	errShort   = errors.New("it ends too early")
	errTooDeep = errors.New("its values are nested too deeply")
	errBadType = errors.New("it has a byte that begins no value")
)

// msgpack reads values of the encoding that Consul's servers use: MessagePack as
// it was when text and bytes were one kind. The first error sticks, and all that
// is read after it is nil.
type msgpack struct {
	b   []byte // what is left
	err error
}

// next returns the next n bytes, which are part of the input.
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

// readUint returns the next n bytes as a whole number.
func (m *msgpack) readUint(n int) uint64 {
	var b [8]byte
	copy(b[8-n:], m.next(n))
	return binary.BigEndian.Uint64(b[:])
}

// value returns the next value: nil, a bool, int64, uint64, float64, string, []any
// or map[string]any. A map's keys that are no text are left out with their values.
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
	case c >= 0xc4 && c <= 0xc6: // bytes, of newer encoders
		return string(m.next(int(m.readUint(1 << (c - 0xc4)))))
	case c >= 0xc7 && c <= 0xc9: // extensions: a length, a type, and what nobody here knows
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

// fields are those of a record, by the name of the Go field. What is missing, nil
// or of another kind is zero.
type fields map[string]any

func get[T any](f fields, name string) T {
	v, _ := f[name].(T)
	return v
}

func (f fields) str(name string) string    { return get[string](f, name) }
func (f fields) boolean(name string) bool  { return get[bool](f, name) }
func (f fields) list(name string) []any    { return get[[]any](f, name) }
func (f fields) nested(name string) fields { return get[map[string]any](f, name) }

// uint returns a whole number.
func (f fields) uint(name string) uint64 {
	if n, ok := f[name].(int64); ok {
		return uint64(n)
	}
	return get[uint64](f, name)
}

func (f fields) int(name string) int                { return int(f.uint(name)) }
func (f fields) duration(name string) time.Duration { return time.Duration(f.uint(name)) }

// strs returns a list of texts.
func (f fields) strs(name string) (all []string) {
	for _, v := range f.list(name) {
		s, _ := v.(string)
		all = append(all, s)
	}
	return all
}

// stringMap returns a map from text to text.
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

// anySet reports whether one of the fields is set.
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
