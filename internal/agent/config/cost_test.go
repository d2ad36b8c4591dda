package config

import (
	"strings"
	"testing"

	"praetor/internal/dev/cost"
)

func TestNestingErrorInLongLineIsCheap(t *testing.T) {
	const n = 500_000
	for _, text := range []string{
		"a = " + strings.Repeat("[", n), strings.Repeat(`{"a":`, n), strings.Repeat("a ", n) + "{}", strings.Repeat("a{", n),
	} {
		cost.Check(t, text, func() int {
			if _, err := (source{"a.hcl", []byte(text)}).parse(true); err == nil {
				t.Errorf("%.20s: no error", text)
			}
			return len(text)
		})
	}
}
