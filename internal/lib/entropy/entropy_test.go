package entropy

import (
	"regexp"
	"testing"
)

func TestOutputRepeatsOnlyForSameSeed(t *testing.T) {
	if a, b := Seeded("a").Seed(), Seeded("a").Seed(); a != b {
		t.Errorf("same seed produced %x and %x", a, b)
	}
	seen := map[[32]byte]bool{}
	for _, s := range []Source{Seeded("a"), Seeded("b"), {}, {}} {
		for range 2 {
			seed := s.Seed()
			if seen[seed] {
				t.Errorf("%x was generated twice", seed)
			}
			seen[seed] = true
		}
	}
}

func TestUUIDHasVersion4(t *testing.T) {
	pattern := regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)
	s := Seeded("uuid")
	for range 64 {
		if id := s.UUID(); !pattern.MatchString(id) {
			t.Fatalf("UUID() = %q, want a version 4 UUID", id)
		}
	}
}
