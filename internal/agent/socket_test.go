package agent

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"praetor/internal/agent/config"
	"praetor/internal/lib/network"
)

// A socket that was left by a crash is replaced. Any other file at the path
// must stay as it is.
func TestOnlyStaleSocketIsReplaced(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "http.sock")
	cfg := config.Sockets{Mode: 0o660, Group: strconv.Itoa(os.Getgid())}
	first, err := listenUnix(network.System, path, cfg)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("%v, %v; want mode 0660", info.Mode(), err)
	}
	if _, err := listenUnix(network.System, path, cfg); err == nil || !strings.Contains(err.Error(), "another process listens there") {
		t.Errorf("of two that listen: %v", err)
	}
	first.(*net.UnixListener).SetUnlinkOnClose(false) // as in a crash
	first.Close()
	second, err := listenUnix(network.System, path, cfg)
	if err != nil {
		t.Fatalf("a stale socket is in the way: %v", err)
	}
	second.Close()
	if _, err := os.Lstat(path); !os.IsNotExist(err) {
		t.Errorf("the socket is still there after its end: %v", err)
	}

	file := filepath.Join(dir, "file")
	os.WriteFile(file, []byte("precious"), 0o600)
	link := filepath.Join(dir, "link")
	os.Symlink(file, link)
	for _, path := range []string{file, link, dir} {
		if _, err := listenUnix(network.System, path, cfg); err == nil || !strings.Contains(err.Error(), "no socket") {
			t.Errorf("%s: %v", path, err)
		}
	}
	if b, _ := os.ReadFile(file); string(b) != "precious" {
		t.Error("the file is gone")
	}
	if _, err := listenUnix(network.System, path, config.Sockets{User: "no such user here"}); err == nil || !strings.Contains(err.Error(), "unix_sockets.user") {
		t.Errorf("an unknown user: %v", err)
	}
	if _, err := os.Lstat(path); !os.IsNotExist(err) {
		t.Errorf("a socket that could not get its owner is left behind: %v", err)
	}
}

// An agent must answer on its unix socket even if it has no HTTP port.
func TestAgentServesUnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "http.sock")
	a, err := startServer(t, t.TempDir(), func(c *config.Config) {
		c.Sockets.HTTP, c.Addresses.HTTP = []string{path}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	client := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", path)
		}}}
	defer client.CloseIdleConnections()
	resp, err := client.Get("http://localhost/v1/agent/self")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if b, _ := io.ReadAll(resp.Body); resp.StatusCode != 200 || !strings.Contains(string(b), a.ID()) {
		t.Errorf("%s %s", resp.Status, b)
	}
}
