package kv

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/snapshottest"
	"praetor/internal/lib/radix"
)

// hidePrefix returns a Visibility that hides the keys with a nonempty prefix, and
// counts its calls.
func hidePrefix(prefix string, calls *int) Visibility {
	return func(key string) (bool, string) {
		switch *calls++; {
		case strings.HasPrefix(key, prefix):
			return false, radix.PrefixEnd(prefix)
		case key < prefix:
			return true, prefix
		}
		return true, ""
	}
}

func scanNames(s *State, l Listing) (names []string) {
	for name := range s.Scan(l) {
		names = append(names, name)
	}
	return names
}

func TestScanMatchesFilteredList(t *testing.T) {
	rng, s := rand.New(rand.NewPCG(3, 3)), New()
	part := func() string { key := randomKey(rng); return key[:rng.IntN(len(key)+1)] }
	for index := uint64(1); index <= 3000; {
		txn := s.Txn()
		for range 1 + rng.IntN(20) {
			txn.Apply(index, randomCommand(rng, index, s))
			index++
		}
		if s = txn.Commit(); rng.IntN(10) == 0 {
			s = snapshottest.Reload(t, s, Load)
		}
		for range 20 {
			hidden := randomKey(rng)
			l := Listing{
				Prefix: part(), Separator: []string{"", "/", "b", "/a"}[rng.IntN(4)], After: part(), Visible: hidePrefix(hidden, new(int)),
			}
			entries, wantIndex := s.List(l.Prefix, nil)
			var want []string
			wantHides := false
			for _, e := range entries {
				name := e.Key
				if before, _, ok := strings.Cut(name[len(l.Prefix):], l.Separator); ok && l.Separator != "" {
					name = l.Prefix + before + l.Separator
				}
				if strings.HasPrefix(e.Key, hidden) {
					wantHides = true
				} else if name > l.After {
					want = append(want, name)
				}
			}
			if got := scanNames(s, l); !slices.Equal(got, slices.Compact(want)) {
				t.Fatalf("Scan(%+v) with %q hidden = %q, want %q", l, hidden, got, want)
			}
			if got := s.Hides(l.Prefix, l.Visible); got != wantHides {
				t.Fatalf("Hides(%q) with %q hidden = %v", l.Prefix, hidden, got)
			}
			if got := s.PrefixIndex(l.Prefix, nil); got != wantIndex {
				t.Fatalf("PrefixIndex(%q) = %d, want %d", l.Prefix, got, wantIndex)
			}
		}
	}
}

// folderStore builds a store with 10 folders, f/0/ to f/9/, in batches of 8 commands.
type folderStore struct {
	*State
	index uint64
}

const folderStoreKeys = 5000

// apply applies op to every step-th key.
func (s *folderStore) apply(op Op, step int) {
	txn := s.Txn()
	for i := 0; i < folderStoreKeys; i += step {
		s.index++
		txn.Apply(s.index, Command{Op: op, Key: fmt.Sprintf("f/%d/%d", i%10, i)})
		if s.index%8 == 0 {
			txn = txn.Commit().Txn()
		}
	}
	s.index += 1000
	txn.Apply(s.index, Command{Op: OpSet, Key: "elsewhere", Flags: s.index})
	s.State = txn.Commit()
}

func TestScanSkipsFoldersAndHiddenKeys(t *testing.T) {
	s := &folderStore{State: New()}
	s.apply(OpSet, 1)
	visited := 0
	l := Listing{Prefix: "f/", Separator: "/", Visible: hidePrefix("f/3", &visited)}
	if names := scanNames(s.State, l); len(names) != 9 || visited != 10 {
		t.Errorf("listed %q after visiting %d keys, want 9 folders after 10", names, visited)
	}
	visited = 0
	if !s.Hides("f/", l.Visible) || visited != 2 {
		t.Errorf("Hides visited %d keys, want true after 2", visited)
	}
}

// Finding the index of a prefix visits few entries, however the keys were written.
func TestPrefixIndexVisitsFewEntries(t *testing.T) {
	s := &folderStore{State: New()}
	for _, step := range []struct {
		name  string
		op    Op
		every int
	}{{"writes", OpSet, 1}, {"deletions", OpDelete, 3}, {"re-creations", OpSet, 9}} {
		s.apply(step.op, step.every)
		for how, state := range map[string]*State{"applied": s.State, "loaded": snapshottest.Reload(t, s.State, Load)} {
			visited := 0
			got := state.newest("f/", func(r record) uint64 { visited++; return r.modifyIndex() })
			if _, want := state.List("f/", nil); got != want || visited > 100 {
				t.Errorf("%s, %s: index %d after visiting %d entries, want %d after at most 100", step.name, how, got, visited, want)
			}
		}
	}
}

// A server that has loaded a snapshot finds changes without scanning the prefix.
func TestLoadedStateSkipsUnchangedKeys(t *testing.T) {
	s := &folderStore{State: New()}
	s.apply(OpSet, 1)
	visited := 0
	for range snapshottest.Reload(t, s.State, Load).entries.Since(folderStoreKeys-3, "f/", nil) {
		visited++
	}
	if visited > 10 {
		t.Errorf("visited %d keys to find 3 changes", visited)
	}
}
