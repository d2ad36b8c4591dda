package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/apitypes"
	"praetor/internal/state"
)

func TestHistoryRevealsNoHiddenName(t *testing.T) {
	w := newACLWorld(t.Context(), true, false).bootstrap()
	for _, name := range []string{"open", "hidden"} {
		w.mustSend(t, "PUT history/tracked/app/"+name, "PUT kv/app/"+name+" 1", "DELETE history/kv/app/"+name, "PUT kv/app/"+name+" 2")
		for _, node := range []string{"open", "hidden"} {
			for i := range 110 { // enough to truncate the history
				w.mustSend(t,
					fmt.Sprintf(`PUT catalog/register {"Node":%q,"Address":"10.0.0.1","Service":{"Service":%q},"Check":{"Name":%[2]q,"ServiceID":%[2]q,"Status":%q}}`,
						node, name, []string{"passing", "critical"}[i%2]))
			}
		}
	}
	w.mustSend(t, "PUT history/tracked/app/")
	w.grant("own", rulesFor([]string{"key:deny:app/hidden", "node:deny:hidden", "service:deny:hidden"}, -1))
	for _, request := range []string{
		"GET history/health", "GET history/service/open", "GET history/node/open", "GET history/tracked", "GET history/kv/app/?recurse",
	} {
		if body := w.send("own", request).Body.String(); strings.Contains(body, "hidden") || !strings.Contains(body, "open") {
			t.Errorf("%s = %.2000s, want only the open names", request, body)
		}
	}
	// These must not even reveal which open names are related to the hidden one.
	for _, request := range []string{"GET history/service/hidden", "GET history/node/hidden"} {
		if body := w.send("own", request).Body.String(); strings.Contains(body, "hidden") || strings.Contains(body, "open") {
			t.Errorf("%s = %.2000s, want nothing", request, body)
		}
	}
	for _, request := range []string{
		"GET history/kv/app/hidden", "GET history/kv/app/hidden?keys", "PUT history/revert/app/?recurse&dry-run&to=20",
	} {
		if rec := w.send("own", request); rec.Code != 403 {
			t.Errorf("%s = %d %s, want 403", request, rec.Code, rec.Body)
		}
	}
}

func TestHistoryRecordsTheWriter(t *testing.T) {
	w := newACLWorld(t.Context(), true, false).bootstrap()
	w.mustSend(t, "PUT history/tracked/app/")
	w.grant("own", `operator = "read"`)
	for _, request := range []string{"PUT kv/app/x 1", `PUT txn [{"KV":{"Verb":"set","Key":"app/x"}}]`, "DELETE kv/app/?recurse",
		fmt.Sprintf("PUT history/revert/app/x?to=%d", w.store.View().Index+1)} {
		w.send("own", request)
		var h apitypes.KeyHistory
		err := json.Unmarshal(w.send("root", "GET history/kv/app/x").Body.Bytes(), &h)
		if err != nil || len(h.Versions) == 0 || h.Versions[0].Index != w.store.View().Index || h.Versions[0].AccessorID != "own-accessor" {
			t.Errorf("after %s: %+v, %v", request, h, err)
		}
	}
}

func TestHistoryQueryBlocksUntilAChange(t *testing.T) {
	const register = `PUT catalog/register {"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web"}}`
	for path, write := range map[string]string{"health?": register, "service/web?": register, "node/n1?": register,
		"kv/app/x?": "PUT kv/app/x 1", "kv/?recurse&": "PUT kv/app/x 1", "tracked?": "PUT history/tracked/b"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			w.mustSend(t, "PUT history/tracked/app/")
			first, start := w.send("", "GET history/"+path), time.Now()
			next := make(chan string)
			go func() {
				next <- w.send("", "GET history/"+path+"index="+first.Header().Get("X-Consul-Index")).Body.String()
			}()
			synctest.Wait()
			w.mustSend(t, write)
			if body := <-next; body == first.Body.String() || time.Since(start) > 0 {
				t.Errorf("%s returned after %v with %s", path, time.Since(start), body)
			}
		})
	}
}

func TestSnapshotCanLeaveOutHistory(t *testing.T) {
	w := newWorld()
	w.mustSend(t, "PUT history/tracked/a", "PUT kv/a 1", "PUT kv/a 2")
	for query, want := range map[string]bool{"": true, "?no-history": false, "?format=1": false} {
		restored := newWorld()
		restored.mustSend(t, "PUT history/tracked/a", "PUT snapshot "+w.send("", "GET snapshot"+query).Body.String())
		if h, _ := restored.store.View().KeyHistory("a", false, state.HistoryQuery{}, nil); len(h.Versions) > 0 != want {
			t.Errorf("snapshot%s restored the versions %v", query, h.Versions)
		}
	}
}

// racingStore changes the key "a" just before each write.
type racingStore struct{ *apitest.Store }

func (s racingStore) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	s.Put("a", "concurrent")
	return s.Store.Write(ctx, cmd)
}

func TestRevertYieldsToAConcurrentWrite(t *testing.T) {
	w := newWorld()
	w.mustSend(t, "PUT history/tracked/a")
	good := w.store.Put("a", "good")
	w.store.Put("a", "bad")
	rec := httptest.NewRecorder()
	api.New(api.Config{Store: racingStore{w.store}}).ServeHTTP(rec,
		httptest.NewRequest("PUT", fmt.Sprint("/v1/history/revert/a?to=", good), nil))
	if value := w.send("", "GET kv/a?raw").Body.String(); rec.Code != 409 || value != "concurrent" {
		t.Errorf("revert = %d %s and left %q, want 409 and the concurrent value", rec.Code, rec.Body, value)
	}
}

// lockingStore calls lock just before each write.
type lockingStore struct {
	*apitest.Store
	lock func()
}

func (s lockingStore) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	s.lock()
	return s.Store.Write(ctx, cmd)
}

func TestRevertRefusesToChangeALockedKey(t *testing.T) {
	for _, to := range []uint64{0, 1} { // the revert would delete the key, or overwrite it
		w := newWorld()
		w.mustSend(t, `PUT catalog/register {"Node":"n1","Address":"10.0.0.1"}`, "PUT history/tracked/a/")
		var session struct{ ID string }
		if err := json.Unmarshal(w.send("", `PUT session/create {"Node":"n1","NodeChecks":[]}`).Body.Bytes(), &session); err != nil {
			t.Fatal(err)
		}
		path := fmt.Sprint("history/revert/a/?recurse&to=", w.store.View().Index+to)
		w.mustSend(t, "PUT kv/a/lock old", "PUT kv/a/lock new", "PUT kv/a/other 1")
		// The lock comes after the plan and keeps the value, so the history does not show it.
		store := lockingStore{w.store, func() { w.mustSend(t, "PUT kv/a/lock?acquire="+session.ID+" new") }}
		raced := httptest.NewRecorder()
		api.New(api.Config{Store: store}).ServeHTTP(raced, httptest.NewRequest("PUT", "/v1/"+path, nil))
		for _, rec := range []*httptest.ResponseRecorder{raced, w.send("", "PUT "+path), w.send("", "PUT "+path+"&dry-run")} {
			if rec.Code != 409 || !strings.Contains(rec.Body.String(), `lock on "a/lock"`) {
				t.Errorf("%s = %d %s, want 409 with the locked key", path, rec.Code, rec.Body)
			}
		}
		if got := w.send("", "GET kv/a/lock?raw").Body.String() + w.send("", "GET kv/a/other?raw").Body.String(); got != "new1" {
			t.Errorf("%s left the values %q", path, got)
		}
		w.mustSend(t, fmt.Sprint("PUT history/revert/a/?recurse&to=", w.store.View().Index-2)) // changes only a/other
	}
}
