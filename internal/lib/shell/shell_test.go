package shell

import "testing"

func TestQuote(t *testing.T) {
	for s, want := range map[string]string{
		"a/b-1.c":    `a/b-1.c`,
		"":           `''`,
		"a $b `c` ü": "'a $b `c` ü'",
		`it's\!`:     `'it'\''s\!'`,
		"a\u00a01":   `$'a\302\2401'`,
		"'\n\xff":    `$'\047\012\377'`,
	} {
		if got := Quote(s); got != want {
			t.Errorf("Quote(%q) = %s, want %s", s, got, want)
		}
	}
}
