package api

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"praetor/catalog"
	"praetor/internal/apitypes"
	"praetor/kv"
)

// entryList is the response to /v1/health/service, which load balancers poll
// constantly. Its hand-written encoder produces exactly the same bytes as encoding/json
// does for a []ServiceEntry, and saves a third of the request's CPU time.
type entryList []catalog.Instance

// appendJSON appends the list as JSON. After each element it continues with the
// buffer that out.flush returns.
func (list entryList) appendJSON(b []byte, out *chunkWriter) []byte {
	b = append(b, '[')
	for i := range list {
		e := &list[i]
		b = appendNode(append(appendComma(b, i), `{"Node":`...), e.Node)
		b = appendService(append(b, `,"Service":`...), e.Service)
		b = append(b, `,"Checks":[`...)
		for j, c := range e.Checks {
			b = appendCheck(appendComma(b, j), c)
		}
		b = out.flush(append(b, "]}"...))
	}
	return append(b, ']')
}

// appendKeys appends key/value entries as encoding/json would. After each one it continues
// with the buffer that out.flush returns.
func appendKeys(b []byte, list []*kv.Entry, out *chunkWriter) []byte {
	b = append(b, '[')
	for i, e := range list {
		b = strconv.AppendUint(append(appendComma(b, i), `{"LockIndex":`...), e.LockIndex, 10)
		b = appendString(append(b, `,"Key":`...), e.Key)
		b = strconv.AppendUint(append(b, `,"Flags":`...), e.Flags, 10)
		if e.Value == nil {
			b = append(b, `,"Value":null`...)
		} else {
			b = append(base64.StdEncoding.AppendEncode(append(b, `,"Value":"`...), e.Value), '"')
		}
		if e.Session != "" {
			b = appendString(append(b, `,"Session":`...), e.Session)
		}
		b = out.flush(appendIndexes(b, e.CreateIndex, e.ModifyIndex))
	}
	return append(b, ']')
}

// appendComma appends a comma unless i is the index of the first element.
func appendComma(b []byte, i int) []byte {
	if i > 0 {
		b = append(b, ',')
	}
	return b
}

func appendNode(b []byte, n *catalog.Node) []byte {
	b = appendString(append(b, `{"ID":`...), n.ID)
	b = appendString(append(b, `,"Node":`...), n.Node)
	b = appendString(append(b, `,"Address":`...), n.Address)
	b = appendString(append(b, `,"Datacenter":`...), n.Datacenter)
	b = appendStringMap(append(b, `,"TaggedAddresses":`...), n.TaggedAddresses)
	b = appendStringMap(append(b, `,"Meta":`...), n.Meta)
	return appendIndexes(b, n.CreateIndex, n.ModifyIndex)
}

func appendService(b []byte, s *catalog.Service) []byte {
	b = append(b, '{')
	if s.Kind != "" {
		b = append(appendString(append(b, `"Kind":`...), s.Kind), ',')
	}
	b = appendString(append(b, `"ID":`...), s.ID)
	b = appendString(append(b, `,"Service":`...), s.Service)
	b = appendStrings(append(b, `,"Tags":`...), s.Tags)
	b = appendString(append(b, `,"Address":`...), s.Address)
	if len(s.TaggedAddresses) > 0 {
		b = appendMap(append(b, `,"TaggedAddresses":`...), s.TaggedAddresses, appendServiceAddress)
	}
	meta, kept := apitypes.FromMeta(s.Meta)
	b = appendStringMap(append(b, `,"Meta":`...), meta)
	b = strconv.AppendInt(append(b, `,"Port":`...), int64(s.Port), 10)
	b = strconv.AppendInt(append(b, `,"Weights":{"Passing":`...), int64(s.Weights.Passing), 10)
	b = strconv.AppendInt(append(b, `,"Warning":`...), int64(s.Weights.Warning), 10)
	b = strconv.AppendBool(append(b, `},"EnableTagOverride":`...), s.EnableTagOverride)
	if len(meta) == len(s.Meta) { // the service has no apitypes.KeptFields
		b = append(b, `,"Proxy":{},"Connect":{}`...)
	} else {
		b = appendKeptFields(b, kept)
	}
	return appendIndexes(b, s.CreateIndex, s.ModifyIndex)
}

func appendServiceAddress(b []byte, a catalog.ServiceAddress) []byte {
	b = appendString(append(b, `{"Address":`...), a.Address)
	return append(strconv.AppendInt(append(b, `,"Port":`...), int64(a.Port), 10), '}')
}

func appendCheck(b []byte, c *catalog.Check) []byte {
	b = appendString(append(b, `{"Node":`...), c.Node)
	b = appendString(append(b, `,"CheckID":`...), c.CheckID)
	b = appendString(append(b, `,"Name":`...), c.Name)
	b = appendString(append(b, `,"Status":`...), c.Status)
	b = appendString(append(b, `,"Notes":`...), c.Notes)
	b = appendString(append(b, `,"Output":`...), c.Output)
	b = appendString(append(b, `,"ServiceID":`...), c.ServiceID)
	b = appendString(append(b, `,"ServiceName":`...), c.ServiceName)
	b = appendStrings(append(b, `,"ServiceTags":`...), c.ServiceTags)
	b = appendString(append(b, `,"Type":`...), c.Type)
	b = appendString(append(b, `,"Interval":`...), c.Interval)
	b = appendString(append(b, `,"Timeout":`...), c.Timeout)
	b = appendRaw(append(b, `,"Definition":`...), c.Definition)
	return appendIndexes(b, c.CreateIndex, c.ModifyIndex)
}

// appendIndexes appends the two fields that every object ends with.
func appendIndexes(b []byte, created, modified uint64) []byte {
	b = strconv.AppendUint(append(b, `,"CreateIndex":`...), created, 10)
	b = strconv.AppendUint(append(b, `,"ModifyIndex":`...), modified, 10)
	return append(b, '}')
}

// appendRaw appends JSON that a client stored, with whitespace removed. It appends {}
// if raw is empty.
func appendRaw(b []byte, raw string) []byte {
	if raw == "" || raw == "{}" {
		return append(b, "{}"...)
	}
	compact, err := json.Marshal(json.RawMessage(raw))
	if err != nil { // impossible: the catalog accepts only valid JSON
		return append(b, "{}"...)
	}
	return append(b, compact...)
}

func appendStrings(b []byte, list []string) []byte {
	b = append(b, '[')
	for i, s := range list {
		b = appendString(appendComma(b, i), s)
	}
	return append(b, ']')
}

func appendStringMap(b []byte, m map[string]string) []byte { return appendMap(b, m, appendString) }

// appendMap appends m as a JSON object with sorted keys.
func appendMap[V any](b []byte, m map[string]V, appendElem func([]byte, V) []byte) []byte {
	b = append(b, '{')
	if len(m) > 0 {
		keys := make([]string, 0, 8) // on the stack
		for k := range m {
			keys = append(keys, k)
		}
		slices.Sort(keys)
		for i, k := range keys {
			b = appendElem(append(appendString(appendComma(b, i), k), ':'), m[k])
		}
	}
	return append(b, '}')
}

// needsNoEscape reports whether a byte is an ASCII character that appendString copies
// unchanged.
var needsNoEscape = func() (table [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		table[c] = c != '"' && c != '\\' && c != '<' && c != '>' && c != '&'
	}
	return table
}()

// appendString appends s as a JSON string. Like encoding/json, it replaces invalid
// UTF-8 with U+FFFD and escapes <, > and &.
func appendString(b []byte, s string) []byte {
	b = append(b, '"')
	start := 0
	for i := 0; i < len(s); {
		if needsNoEscape[s[i]] {
			i++
			continue
		}
		r, n := utf8.DecodeRuneInString(s[i:])
		if n == 1 || r == '\u2028' || r == '\u2029' { // line terminators in JavaScript
			b = appendEscaped(append(b, s[start:i]...), r)
			start = i + n
		}
		i += n
	}
	return append(append(b, s[start:]...), '"')
}

// appendEscaped appends the escape sequence for r, which must be less than U+10000.
func appendEscaped(b []byte, r rune) []byte {
	const short, letters, hex = "\"\\\b\f\n\r\t", `"\bfnrt`, "0123456789abcdef"
	if i := strings.IndexRune(short, r); i >= 0 {
		return append(b, '\\', letters[i])
	}
	return append(b, '\\', 'u', hex[r>>12], hex[r>>8&0xf], hex[r>>4&0xf], hex[r&0xf])
}
