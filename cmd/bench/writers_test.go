package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// A rejected write is retried and counted once, not as a separate write.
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
		t.Errorf("counted %d writes, server accepted %d, longest wait %v; want equal counts of at least 9 and a positive wait",
			written, accepted.Load(), longest)
	}
}
