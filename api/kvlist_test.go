package api_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
)

const pagingRules = `
key_prefix "" { policy = "read" }
key_prefix "b" { policy = "deny" }
key "b/2" { policy = "read" }
key "c" { policy = "deny" }
key_prefix "e/" { policy = "deny" }`

// Pages of any size add up to the whole listing. Hidden keys take no room in a page,
// and do not count as more to come.
func TestPagesAddUpToListing(t *testing.T) {
	w := newACLWorld(t.Context(), false, false).bootstrap()
	for _, key := range []string{"a", "a b+ü ", "a/1", "a/2", "b/1", "b/2", "b/3", "bb/1", "c", "d/", "d/1", "e/1"} {
		w.store.Put(key, "x")
	}
	secret := w.grant("reader", pagingRules)
	keys := []string{"a", "a b+ü ", "a/1", "a/2", "b/2", "d/", "d/1"}
	for query, want := range map[string][]string{
		"keys": keys, "recurse": keys, "keys&cached": keys, "keys&separator=/": {"a", "a b+ü ", "a/", "b/", "d/"},
	} {
		for limit := 1; limit <= len(want)+1; limit++ {
			after := ""
			for wantPage := range slices.Chunk(want, limit) {
				target := fmt.Sprintf("GET kv/?%s&limit=%d&after=%s", query, limit, url.QueryEscape(after))
				rec := w.send(secret, target)
				after = wantPage[len(wantPage)-1]
				got, more := listedNames(t, rec.Body.Bytes()), rec.Header().Get("X-Praetor-More")
				if !slices.Equal(got, wantPage) || more != fmt.Sprint(after != want[len(want)-1]) {
					t.Fatalf("%s = %q with more=%q, want %q", target, got, more, wantPage)
				}
				// The header must not reveal where the hidden keys are.
				if rec.Header().Get("X-Consul-Results-Filtered-By-ACLs") != "true" {
					t.Fatalf("%s does not report that keys are hidden", target)
				}
			}
		}
	}
}

// listedNames returns the names in a response to ?keys or ?recurse.
func listedNames(t *testing.T, body []byte) (names []string) {
	t.Helper()
	if json.Unmarshal(body, &names) == nil {
		return names
	}
	var entries []struct{ Key string }
	if err := json.Unmarshal(body, &entries); err != nil {
		t.Fatalf("%v: %s", err, body)
	}
	names = nil
	for _, e := range entries {
		names = append(names, e.Key)
	}
	return names
}

func TestBlockingQueryForPageWakesWhenPageChanges(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		q := startQuery(a, "/v1/kv/?recurse&limit=1&index=11")
		q.wantBlocked(t)
		s.Put("b", "x") // the same entries, but now there are more
		q.wantResponse(t, 0, "12")
		if more := q.Header().Get("X-Praetor-More"); more != "true" {
			t.Errorf("X-Praetor-More = %q, want true", more)
		}
		q = startQuery(a, "/v1/kv/?recurse&limit=1&index=12")
		q.wantBlocked(t)
		s.Put("b", "y") // on another page
		q.wantBlocked(t)
		s.Put("a", "y")
		q.wantResponse(t, 0, "14")
	})
}

func TestBlockingQueryForFoldersWakesWhenFoldersChange(t *testing.T) {
	runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, s *apitest.Store) {
		s.Put("f/x/1", "")
		q := startQuery(a, "/v1/kv/f/?keys&separator=/&index=12")
		q.wantBlocked(t)
		s.Put("f/x/2", "") // in a folder that is already listed
		q.wantBlocked(t)
		s.Put("f/y/1", "")
		q.wantResponse(t, 0, "14")
	})
}

// A page is cut while the store is read, not afterward.
func TestPageAllocationsDoNotGrowWithStore(t *testing.T) {
	allocs := func(keys int) float64 {
		w := newWorld()
		for i := range keys {
			w.store.Put(fmt.Sprintf("f/%d", i), "x")
		}
		return testing.AllocsPerRun(200, func() { get(w.api, "/v1/kv/f/?keys&limit=5") })
	}
	if small, large := allocs(8), allocs(4096); large > small+4 { // pools drop items at random under the race detector
		t.Errorf("%v allocations with 4096 keys, but %v with 8", large, small)
	}
}
