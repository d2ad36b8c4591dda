package api_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/api/archive"
	"praetor/internal/dev/testdepth"
	"praetor/internal/state"
	"praetor/kv"
)

// putSnapshot sends body to PUT /v1/snapshot.
func putSnapshot(a http.Handler, body []byte) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	a.ServeHTTP(w, httptest.NewRequest("PUT", "/v1/snapshot", bytes.NewReader(body)))
	return w
}

func TestSnapshotIsSavedAndRestored(t *testing.T) {
	testdepth.SkipIfShort(t, "saves and restores a snapshot")
	store := apitest.NewStore()
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: store})
	large := strings.Repeat("x", kv.MaxValue) // large enough that the state needs several chunks
	for i := range 5 {
		store.Put(fmt.Sprint("k", i), large)
	}
	w := httptest.NewRecorder()
	a.ServeHTTP(w, httptest.NewRequest("GET", "/v1/snapshot", nil))
	if w.Code != 200 || w.Header().Get("X-Consul-Index") != "15" {
		t.Fatalf("%d, %v", w.Code, w.Header())
	}
	file := w.Body.Bytes()
	meta, saved, err := archive.Read(bytes.NewReader(file), state.MaxRestoreSize)
	if err != nil || meta.Index != 15 || len(meta.Configuration.Servers) != 3 || len(saved) < 5*len(large) {
		t.Fatalf("%+v, %d bytes, %v", meta, len(saved), err)
	}
	store.Put("k0", "changed")
	before := store.View().KV.Hash()
	var truncatedConsul bytes.Buffer
	if err := archive.Write(&truncatedConsul, archive.Meta{}, func(w io.Writer) error {
		_, err := io.WriteString(w, "\x81\xa9LastIndex\x0c") // the start of a Consul snapshot
		return err
	}); err != nil {
		t.Fatal(err)
	}
	for _, body := range [][]byte{nil, []byte("x"), file[:len(file)-1], file[:len(file)/2], truncatedConsul.Bytes()} {
		if w := putSnapshot(a, body); w.Code != 400 || store.View().KV.Hash() != before {
			t.Errorf("%d bytes: %d %s", len(body), w.Code, w.Body)
		}
	}
	store.Fail = state.ErrNoLeader
	if w := putSnapshot(a, file); w.Code != 500 || store.View().KV.Hash() != before {
		t.Errorf("without a leader: %d %s", w.Code, w.Body)
	}
	store.Fail = nil
	if w := putSnapshot(a, file); w.Code != 200 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	if e, _ := store.View().KV.Get("k0", nil); string(e.Value) != large {
		t.Errorf("k0 has %d bytes, want the restored value", len(e.Value))
	}
}

// slowReader returns 1,000 bytes each second.
type slowReader struct{ io.Reader }

func (r slowReader) Read(p []byte) (int, error) {
	p = p[:min(len(p), 1000)]
	time.Sleep(time.Duration(len(p)) * time.Millisecond)
	return r.Reader.Read(p)
}

// pauseStore records the longest pause between two writes.
type pauseStore struct {
	*apitest.Store
	last    time.Time
	longest time.Duration
}

func (s *pauseStore) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	if !s.last.IsZero() {
		s.longest = max(s.longest, time.Since(s.last))
	}
	s.last = time.Now()
	return s.Store.Write(ctx, cmd)
}

// The leader aborts a restore after a minute without a chunk.
func TestSlowRestoreKeepsSendingChunks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &pauseStore{Store: apitest.NewStore()}
		a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: store})
		value := make([]byte, 500_000)
		rand.NewChaCha8([32]byte{}).Read(value) // incompressible
		store.Put("k", string(value))
		saved, w := httptest.NewRecorder(), httptest.NewRecorder()
		a.ServeHTTP(saved, httptest.NewRequest("GET", "/v1/snapshot", nil))
		a.ServeHTTP(w, httptest.NewRequest("PUT", "/v1/snapshot", slowReader{saved.Body}))
		if w.Code != http.StatusOK || store.longest == 0 || store.longest >= time.Minute {
			t.Errorf("got %d %s, with a pause of %v between chunks", w.Code, w.Body, store.longest)
		}
	})
}

// slowLoadingStore is a store whose leader is still loading the backup during the first
// few restore attempts.
type slowLoadingStore struct {
	*apitest.Store
	retriesLeft int
}

func (s *slowLoadingStore) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	const headerLen = 3 // the level, the kind and the operation
	if bytes.HasPrefix(cmd, state.MergeBackupCommand(1, state.RestoreTarget{})[:headerLen]) && s.retriesLeft > 0 {
		s.retriesLeft--
		return state.Result{}, nil
	}
	return s.Store.Write(ctx, cmd)
}

func TestRestoreWaitsUntilLeaderHasLoadedState(t *testing.T) {
	store := &slowLoadingStore{apitest.NewStore(), 2}
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: store})
	store.Put("k", "old")
	w := httptest.NewRecorder()
	a.ServeHTTP(w, httptest.NewRequest("GET", "/v1/snapshot", nil))
	store.Put("k", "new")
	if w := putSnapshot(a, w.Body.Bytes()); w.Code != 200 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	if e, _ := store.View().KV.Get("k", nil); string(e.Value) != "old" || store.retriesLeft > 0 {
		t.Errorf("got value %s with %d retries left, want the backup's value and 0", e.Value, store.retriesLeft)
	}
}

// mixedVersionStore is a store in a cluster where one server runs Praetor's second
// release.
type mixedVersionStore struct{ *apitest.Store }

func (mixedVersionStore) Level() state.Level { return state.ACLLevel }

func TestRestoreReportsLockedKeys(t *testing.T) {
	for _, older := range []bool{false, true} {
		store := apitest.NewStore()
		cfg, value, want := api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: store}, "now", "key kept"
		if older {
			cfg.Store, value, want = mixedVersionStore{store}, "then", "locked key not preserved"
		}
		a := api.New(cfg)
		do := func(method, target, body string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			if a.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(body))); w.Code != 200 {
				t.Fatalf("%s %s: %d %s", method, target, w.Code, w.Body)
			}
			return w
		}
		do("PUT", "/v1/catalog/register", `{"Node": "db", "Address": "192.0.2.1"}`)
		do("PUT", "/v1/kv/leader", "then")
		backup := do("GET", "/v1/snapshot", "").Body.String()
		session := strings.Split(do("PUT", "/v1/session/create", `{"Node": "db", "NodeChecks": []}`).Body.String(), `"`)[3]
		do("PUT", "/v1/kv/leader?acquire="+session, "now")

		w := do("PUT", "/v1/snapshot", backup)
		report := strings.Join(w.Header().Values("Warning"), "\n")
		if !strings.Contains(report, want) || !strings.Contains(report, `\"leader\"`) ||
			strings.Contains(report, "older release") != older || w.Body.Len() > 0 {
			t.Errorf("older=%v: body %q, report:\n%s", older, w.Body, report)
		}
		if got := do("GET", "/v1/kv/leader?raw", "").Body.String(); got != value || older && store.View().Level > state.ACLLevel {
			t.Errorf("older=%v: unexpected value %q or level %d after the restore", older, got, store.View().Level)
		}
	}
}

// A failed download must not look like a complete one.
func TestFailedDownloadAbortsConnection(t *testing.T) {
	store := apitest.NewStore()
	for i := range 5 {
		store.Put(fmt.Sprint("k", i), strings.Repeat("x", kv.MaxValue))
	}
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: store})
	defer func() {
		if recover() != http.ErrAbortHandler {
			t.Error("handler returned normally, want a panic with http.ErrAbortHandler")
		}
	}()
	a.ServeHTTP(&brokenWriter{httptest.NewRecorder()}, httptest.NewRequest("GET", "/v1/snapshot", nil))
}

type brokenWriter struct{ *httptest.ResponseRecorder }

func (w *brokenWriter) Write([]byte) (int, error) { return 0, http.ErrHandlerTimeout }
