package scenario

import (
	"slices"
	"testing"

	"praetor/sim/internal/former"
)

func TestLoadAcceptsReleasedNames(t *testing.T) {
	for _, name := range Names() {
		released := former.ReleasedFile(name)
		if s, err := Load(released); err != nil || s.Name != name {
			t.Errorf("Load(%q) does not return %s; the error is %v", released, name, err)
		}
	}
	if slices.Contains(Names(), "first-light") {
		t.Error("Names includes an alias")
	}
}
