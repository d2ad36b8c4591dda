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

func TestConfiguredWatchesRun(t *testing.T) {
	t.Parallel()
	got := make(chan string, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		got <- r.Header.Get("X-From") + string(b)
	}))
	defer hook.Close()
	dir := t.TempDir()
	writeConfig := func(file string) {
		t.Helper()
		text := fmt.Sprintf(`{"watches": [
			{"type": "key", "key": "a", "args": ["/bin/sh", "-c", "cat >> %s; exit 1"]},
			{"type": "keyprefix", "prefix": "a", "handler_type": "http", "http_handler_config": {"path": "%s", "header": {"x-from": ["watch"]}}}
		]}`, filepath.Join(dir, file), hook.URL)
		if err := os.WriteFile(filepath.Join(dir, "w.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	awaitFile := func(file, want string) {
		t.Helper()
		awaitFile(t, filepath.Join(dir, file), want)
	}
	writeConfig("first")
	p := startSingleServer(t, "-config-file="+filepath.Join(dir, "w.json"))
	awaitFile("first", "null")
	p.MustDo(200, "PUT", "/v1/kv/a", "1")
	awaitFile("first", `"Value":"MQ=="`) // runs again even though it failed the first time
	for body := ""; !strings.Contains(body, "MQ=="); {
		if body = <-got; !strings.HasPrefix(body, "watch") {
			t.Errorf("request is missing the configured header: %q", body)
		}
	}
	writeConfig("second")
	p.Signal(syscall.SIGHUP)
	awaitFile("second", `"Value":"MQ=="`)
}
