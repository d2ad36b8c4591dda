package access

import (
	"errors"
	"maps"
	"math/rand/v2"
	"testing"
)

// Random changes, some of which cannot be persisted, must match a model, also after a restart.
func TestTokensMatchModel(t *testing.T) {
	rng, purposes := rand.New(rand.NewPCG(1, 1)), []Purpose{Default, Agent, DNS, ServiceRegistration, Recovery, Replication}
	secret := func() string { return []string{"", "a", "b"}[rng.IntN(3)] }
	file, diskFull, notified := []byte("{}"), false, false
	configured, overrides := Secrets{}, Secrets{}
	start := func() *Tokens {
		tokens := &Tokens{OnChange: func() { notified = true }, Persist: func(b []byte) error {
			if diskFull {
				return errors.New("disk full")
			}
			file = b
			return nil
		}}
		if err := errors.Join(tokens.Restore(file), tokens.Configure(configured)); err != nil {
			t.Fatal(err)
		}
		return tokens
	}
	tokens := start()
	for step := range 1000 {
		nextConfigured, nextOverrides, p := maps.Clone(configured), maps.Clone(overrides), purposes[rng.IntN(len(purposes))]
		diskFull, notified = rng.IntN(4) == 0, false
		var err error
		if rng.IntN(2) == 0 {
			nextOverrides[p] = secret()
			err = tokens.Set(p, nextOverrides[p])
		} else {
			nextConfigured[p], nextConfigured[purposes[rng.IntN(len(purposes))]] = secret(), secret()
			maps.DeleteFunc(nextOverrides, func(p Purpose, _ string) bool { return nextConfigured[p] != configured[p] })
			err = tokens.Configure(nextConfigured)
		}
		stored := !maps.Equal(overrides, nextOverrides)
		if changed := stored || !maps.Equal(configured, nextConfigured); (err != nil) != (stored && diskFull) ||
			notified != (changed && err == nil) {
			t.Fatalf("step %d: error %v, notified %t; changed %t, disk full %t", step, err, notified, changed, diskFull)
		}
		if err == nil {
			configured, overrides = nextConfigured, nextOverrides
		}
		effective := maps.Clone(configured)
		maps.Copy(effective, overrides)
		restarted := start()
		for i, p := range purposes {
			want := effective[p]
			if want == "" && i <= 3 {
				want = effective[Default]
			}
			if got, loaded := tokens.For(p).Secret, restarted.For(p).Secret; got != want || loaded != want {
				t.Fatalf("step %d: token %s is %q, and %q after a restart; want %q", step, p, got, loaded, want)
			}
		}
	}
}
