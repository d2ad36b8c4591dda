package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// A write that is refused is the same user's next attempt, not another write.
func TestWritersRetryRejectedWrites(t *testing.T) {
	var requests, accepted atomic.Int64
	enough := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1)%2 == 1 {
			http.Error(w, "no leader", http.StatusInternalServerError)
			return
		}
		w.Write([]byte("true"))
		if accepted.Add(1) == 10 {
			close(enough)
		}
	}))
	defer s.Close()
	w := startWriters([]string{strings.TrimPrefix(s.URL, "http://")}, 0)
	<-enough
	longest, written := w.stop()
	if longest <= 0 || written < 9 || written != accepted.Load() {
		t.Errorf("%d writes were counted, %d were taken, the longest wait was %v", written, accepted.Load(), longest)
	}
}
