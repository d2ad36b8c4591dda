package hcl

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/script"
)

// decodeJSON decodes text with encoding/json.
func decodeJSON(t *testing.T, text []byte) (out any) {
	t.Helper()
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&out); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return out
}

// TestLanguage parses each input in the golden script and prints it as JSON.
func TestLanguage(t *testing.T) {
	script.Run(t, "testdata/language.txt", func(c script.Command) string {
		v, err := Parse([]byte(c.Input))
		var e *Error
		if errors.As(err, &e) {
			before := c.Input[:e.Offset]
			return fmt.Sprintf("%d:%d: %v", strings.Count(before, "\n")+1, e.Offset-strings.LastIndexByte(before, '\n'), err)
		}
		b, err := json.MarshalIndent(v, "", " ")
		if err != nil {
			return err.Error()
		}
		return string(b)
	})
}

// TestParseMatchesEncodingJSON checks the parser against encoding/json on random JSON
// input.
func TestParseMatchesEncodingJSON(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		text, err := json.Marshal(map[string]any{"a": randomValue(r, 5), "b c": randomValue(r, 5)})
		if err != nil {
			t.Fatal(err)
		}
		v, err := Parse(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		encoded, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(decodeJSON(t, text), decodeJSON(t, encoded)); d != "" {
			t.Fatalf("%s\n%s", text, d)
		}
	}
}

func randomValue(r *rand.Rand, depth int) any {
	switch n := r.IntN(8); {
	case n == 0:
		return nil
	case n == 1:
		return r.IntN(2) == 0
	case n == 2:
		return r.Int64() - r.Int64()
	case n == 3:
		return float64(r.IntN(1000)) / 8
	case n < 6 || depth == 0:
		return string([]rune{rune(r.IntN(0xd800)), '"', '\\', rune(r.IntN(128)), '$', '{', '"', rune(0x1f600 + r.IntN(50))}[:r.IntN(9)])
	case n == 6:
		list := make([]any, r.IntN(4))
		for i := range list {
			list[i] = randomValue(r, depth-1)
		}
		return list
	}
	object := map[string]any{}
	for i := range r.IntN(4) {
		object[fmt.Sprint("key ", i, "\n")] = randomValue(r, depth-1)
	}
	return object
}

// FuzzParse checks that the parser never panics or reports an offset outside the input.
func FuzzParse(f *testing.F) {
	f.Add([]byte("a { b \"c\" { d = <<-E\n  x\n  E\n e = [1, -0x2, {}] } } # f"))
	f.Add([]byte(`{"a": [null, "\u00e4\ud83d\ude00 ${"x"}"]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		v, err := Parse(text)
		var e *Error
		switch {
		case errors.As(err, &e) && (e.Offset < 0 || e.Offset > len(text)):
			t.Errorf("error offset %d is outside the input of %d bytes", e.Offset, len(text))
		case err == nil:
			checkOffsets(t, v, len(text))
		}
	})
}

func checkOffsets(t *testing.T, v *Value, size int) {
	if v.Offset < 0 || v.Offset > size {
		t.Errorf("value offset %d is outside the input of %d bytes", v.Offset, size)
	}
	for _, item := range v.Items {
		checkOffsets(t, item, size)
	}
	for _, m := range v.Members {
		checkOffsets(t, m.Value, size)
	}
}

func BenchmarkParse(b *testing.B) {
	text := []byte(strings.Repeat("services {\n  name = \"web\"\n  port = 80\n  check {\n    http = \"http://localhost/\"\n    interval = \"10s\"\n  }\n}\n",
		1000))
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		if _, err := Parse(text); err != nil {
			b.Fatal(err)
		}
	}
}
