package apitypes

import (
	"encoding/json"
	"reflect"
	"testing"
)

// FuzzDecodeValue checks that decodeValue gives the same result as encoding/json for the
// input that both accept, and that it accepts no less.
func FuzzDecodeValue(f *testing.F) {
	for _, seed := range []string{
		`{}`, ` { "a" : [ "b" , null ] , "a\"]:,\\" : [ ] , "c" : null } `, `{"\/\\/\ud83d\ude00\ud800\u00e9\b":["` + "\xff" + `"]}`,
		`[1, 255 ,0]`, `[256]`, `[-1]`, `"AQI="`, `[]`, `{"a":-80,"a":9007199254740993}`, `{"a":1e400}`, `[[{}]]`, `null`, `"`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var raw json.RawMessage
		if len(text) > MaxElements || json.Unmarshal([]byte(text), &raw) != nil {
			if DecodeFields([]byte(text), new(struct{})) == nil && !json.Valid([]byte(text)) {
				t.Errorf("DecodeFields accepted %q", text)
			}
			return
		}
		for _, typ := range []reflect.Type{
			reflect.TypeFor[map[string][]string](), reflect.TypeFor[map[string]int](), reflect.TypeFor[[]byte](),
		} {
			got, want := reflect.New(typ), reflect.New(typ)
			err := decodeValue(raw, got.Elem())
			if json.Unmarshal(raw, want.Interface()) == nil && (err != nil || !reflect.DeepEqual(got.Interface(), want.Interface())) {
				t.Errorf("%q: got %#v, %v, want %#v", text, got.Elem(), err, want.Elem())
			}
		}
	})
}
