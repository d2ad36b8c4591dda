package radix

import "testing"

// A client may look up a name that contains the separator. The lookup must match
// nothing, not even a key made of the two names on either side.
func TestKeyPrefixMatchesWholeFirstName(t *testing.T) {
	txn := New[int]().Txn()
	for i, key := range []string{Key("web", "1"), Key("web", "2"), Key("web2", "1"), Key("web")} {
		txn.Insert(key, i)
	}
	tree := txn.Commit()
	for name, want := range map[string]int{"web": 2, "web2": 1, "we": 0, "": 0, "web\x001": 0, "web\x00": 0, "\x00": 0} {
		got := 0
		for range tree.All(KeyPrefix(name), nil) {
			got++
		}
		if got != want {
			t.Errorf("KeyPrefix(%q) matches %d keys, want %d", name, got, want)
		}
	}
}

func TestPrefixEnd(t *testing.T) {
	for prefix, want := range map[string]string{"": "", "a/": "a0", "a\x7f": "a\x80", "a\xff\xff": "b", "\xff": ""} {
		if got := PrefixEnd(prefix); got != want {
			t.Errorf("PrefixEnd(%q) = %q, want %q", prefix, got, want)
		}
	}
}
