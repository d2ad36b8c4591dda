package pattern_test

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/cost"
	"praetor/internal/lib/pattern"
)

// FuzzCompile checks the cost of an expression in which the middle part is repeated, and
// that it matches like one from package regexp. Each # becomes a different letter.
func FuzzCompile(f *testing.F) {
	for _, seed := range [][3]string{
		{"(", "a", "){1000}"}, {"(?:", "a", "){0,1000}"}, {"", `\pL`, ""}, {"(?i)", `\P{Lu}`, ""},
		{"[", `\pL`, "]"}, {"(?i)", `[B-\x{3000}]`, ""},
		{"^", "#?", "$"}, {"^", `\pL{9}`, "$"}, {"", "(a?)", "b"}, {"", "a{0,9}", "b"},
		{"", "#*|", "a"}, {"", "()", ""}, {"(?i)", `\W`, ""},
		{strings.Repeat("(?:", 300) + `\pL`, "|#)", ""}, {"", "a|", "b"}, {"", ".", ""}, {"", "(?:a*){9,}", ""}, {"", "a", ""},
	} {
		for _, n := range []uint16{1, 14, 40, 120, 300, 450, 1000, 8000} {
			f.Add(seed[0], seed[1], seed[2], n)
		}
	}
	f.Fuzz(func(t *testing.T, before, middle, after string, n uint16) {
		expr := before
		for i := range min(int(n), 8192/max(len(middle), 1)) {
			expr += strings.ReplaceAll(middle, "#", string(rune(0x400+2*i)))
		}
		if expr += after; len(expr) > 8192 {
			return
		}
		subject := strings.Repeat("a", 300) + "b"
		var got []string
		var err error
		cost.Check(t, expr, func() int {
			var re *regexp.Regexp
			if re, err = pattern.Compile(expr); err == nil {
				got = re.FindStringSubmatch(subject)
			}
			return len(expr)
		})
		if errors.Is(err, pattern.ErrTooLarge) || len(expr) > 200 {
			return
		}
		re, wantErr := regexp.Compile(expr)
		if (err == nil) != (wantErr == nil) || err == nil && !slices.Equal(got, re.FindStringSubmatch(subject)) {
			t.Errorf("%q: got %q, %v, which differs from package regexp", expr, got, err)
		}
	})
}

func TestOrdinaryExpressionsShareOneBudget(t *testing.T) {
	var b pattern.Budget
	for _, expr := range []string{
		`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?(\.[a-z0-9-]{1,63}){1,4}$`, `(?i)^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`,
		`^(\pL+)-(\p{Lu}\pN*)$`, `(?i)^[а-яё]+$`, `^.{1,1000}$`, `^geo-db-(.*?)-([^\-]+?)$`, `^((25[0-5]|2[0-4]\d|1?\d?\d)\.){3}\d{1,3}$`,
	} {
		if _, err := b.Compile(expr); err != nil {
			t.Errorf("Compile(%q) = %v", expr, err)
		}
	}
	var err error
	for i := 0; i < 20 && err == nil; i++ {
		_, err = b.Compile("a{1000}")
	}
	if !errors.Is(err, pattern.ErrTooLarge) {
		t.Errorf("20 large expressions: got %v, want ErrTooLarge", err)
	}
}
