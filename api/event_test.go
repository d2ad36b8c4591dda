package api_test

import (
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
)

// A blocking query on the event list waits until a new event with the requested name
// arrives or ?wait expires.
func TestEventListBlocksUntilMatchingEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agent := &apitest.Agent{}
		a := api.New(api.Config{Datacenter: "dc1", Agent: agent, Store: apitest.NewStore()})
		get := func(query string) (*httptest.ResponseRecorder, chan struct{}) {
			w, done := httptest.NewRecorder(), make(chan struct{})
			go func() {
				a.ServeHTTP(w, httptest.NewRequest("GET", "/v1/event/list?"+query, nil))
				close(done)
			}()
			synctest.Wait()
			return w, done
		}
		isDone := func(done chan struct{}) bool {
			synctest.Wait()
			select {
			case <-done:
				return true
			default:
				return false
			}
		}
		agent.Fire(t.Context(), api.UserEvent{Name: "a"})
		first, done := get("name=a")
		if !isDone(done) {
			t.Fatal("query without an index blocked")
		}
		index := first.Header().Get("X-Consul-Index")
		if _, done := get("name=a&index=7"); !isDone(done) {
			t.Error("query blocked although its index differs from the list's")
		}
		w, done := get("name=a&index=" + index)
		if isDone(done) {
			t.Fatalf("query at index %s returned %s, want it to block", index, w.Body)
		}
		agent.Fire(t.Context(), api.UserEvent{Name: "b"})
		if isDone(done) {
			t.Fatal("an event with a different name woke the query")
		}
		agent.Fire(t.Context(), api.UserEvent{Name: "a"})
		if !isDone(done) || w.Header().Get("X-Consul-Index") == index {
			t.Errorf("after a matching event: done = %v, index = %s; want true and a new index",
				isDone(done), w.Header().Get("X-Consul-Index"))
		}
		startTime := time.Now()
		w, done = get("wait=10s&index=" + w.Header().Get("X-Consul-Index"))
		<-done
		if d := time.Since(startTime); d < 10*time.Second || d > 11*time.Second || w.Code != 200 {
			t.Errorf("query with wait=10s took %v and returned %d, want 10s to 11s and 200", d, w.Code)
		}
	})
}
