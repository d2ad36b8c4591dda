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

// A socket left behind by a crash is replaced. Any other file at the path must be left
// alone.
func TestOnlyStaleSocketIsReplaced(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "http.sock")
	cfg := config.Sockets{Mode: 0o660, Group: strconv.Itoa(os.Getgid())}
	first, err := listenUnix(network.System, path, cfg)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("socket mode = %v, %v; want 0660", info.Mode(), err)
	}
	if _, err := listenUnix(network.System, path, cfg); err == nil || !strings.Contains(err.Error(), "another process is listening") {
		t.Errorf("listenUnix on a socket in use = %v, want an error about another process", err)
	}
	first.(*net.UnixListener).SetUnlinkOnClose(false) // as in a crash
	first.Close()
	second, err := listenUnix(network.System, path, cfg)
	if err != nil {
		t.Fatalf("listenUnix on a stale socket: %v", err)
	}
	second.Close()
	if _, err := os.Lstat(path); !os.IsNotExist(err) {
		t.Errorf("the socket file still exists after Close: %v", err)
	}

	file := filepath.Join(dir, "file")
	os.WriteFile(file, []byte("precious"), 0o600)
	link := filepath.Join(dir, "link")
	os.Symlink(file, link)
	for _, path := range []string{file, link, dir} {
		if _, err := listenUnix(network.System, path, cfg); err == nil || !strings.Contains(err.Error(), "not a socket") {
			t.Errorf("listenUnix(%s) = %v, want errNotSocket", path, err)
		}
	}
	if b, _ := os.ReadFile(file); string(b) != "precious" {
		t.Error("listenUnix removed or changed a regular file")
	}
	if _, err := listenUnix(network.System, path, config.Sockets{User: "no such user here"}); err == nil ||
		!strings.Contains(err.Error(), "unix_sockets.user") {
		t.Errorf("listenUnix with an unknown user = %v, want an error about unix_sockets.user", err)
	}
	if _, err := os.Lstat(path); !os.IsNotExist(err) {
		t.Errorf("the socket file still exists after setting its owner failed: %v", err)
	}
}

// An agent must serve its Unix socket even if it has no HTTP port.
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
		t.Errorf("GET /v1/agent/self = %s %s, want 200 with the node ID", resp.Status, b)
	}
}
