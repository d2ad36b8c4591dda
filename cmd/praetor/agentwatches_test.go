package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestTheWatchesOfAConfigurationRun(t *testing.T) {
	t.Parallel()
	got := make(chan string, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		got <- r.Header.Get("X-From") + string(b)
	}))
	defer hook.Close()
	dir := t.TempDir()
	write := func(file string) {
		t.Helper()
		text := fmt.Sprintf(`{"watches": [
			{"type": "key", "key": "a", "args": ["/bin/sh", "-c", "cat >> %s; exit 1"]},
			{"type": "keyprefix", "prefix": "a", "handler_type": "http", "http_handler_config": {"path": "%s", "header": {"x-from": ["watch"]}}}
		]}`, filepath.Join(dir, file), hook.URL)
		if err := os.WriteFile(filepath.Join(dir, "w.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	seen := func(file, want string) {
		t.Helper()
		eventually(t, func() string {
			if b, _ := os.ReadFile(filepath.Join(dir, file)); !strings.Contains(string(b), want) {
				return fmt.Sprintf("%s has %q, want %q", file, b, want)
			}
			return ""
		})
	}
	write("first")
	p := alone(t, "-config-file="+filepath.Join(dir, "w.json"))
	seen("first", "null")
	p.must(200, "PUT", "/v1/kv/a", "1")
	seen("first", `"Value":"MQ=="`) // although the command failed the first time
	for body := ""; !strings.Contains(body, "MQ=="); {
		if body = <-got; !strings.HasPrefix(body, "watch") {
			t.Errorf("the request has not the configured header: %q", body)
		}
	}
	write("second")
	p.signal(syscall.SIGHUP)
	seen("second", `"Value":"MQ=="`)
}
