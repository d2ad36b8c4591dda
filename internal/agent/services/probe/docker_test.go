package probe

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

// frame returns a frame of a container's output.
func frame(stream byte, payload string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{stream, 0, 0, 0}, uint32(len(payload))), payload...)
}

// fakeDocker starts a fake Docker daemon on a Unix socket and returns its address. Its
// only container is "web", in which the command ["exit", N, OUTPUT...] prints OUTPUT
// and exits with code N. The daemon rejects unversioned paths.
func fakeDocker(t *testing.T) string {
	var cmd []string
	mux := http.NewServeMux()
	mux.HandleFunc("GET /_ping", func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Api-Version", "1.47") })
	mux.HandleFunc("POST /v1.47/containers/{name}/exec", func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			Cmd                        []string
			AttachStdout, AttachStderr bool
		}
		if json.NewDecoder(r.Body).Decode(&body); r.PathValue("name") != "web" {
			http.Error(w, `{"message":"No such container: `+r.PathValue("name")+`"}`, http.StatusNotFound)
			return
		}
		if !body.AttachStdout || !body.AttachStderr {
			t.Error("exec request does not attach stdout and stderr")
		}
		cmd = body.Cmd
		w.WriteHeader(http.StatusCreated)
		fmt.Fprint(w, `{"Id": "e1"}`)
	})
	mux.HandleFunc("POST /v1.47/exec/e1/start", func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body) // the server detects a disconnect only after reading the body
		for i, line := range cmd[2:] {
			w.Write(frame(byte(1+i%2), line))
		}
		if cmd[0] == "hang" {
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	})
	mux.HandleFunc("GET /v1.47/exec/e1/json", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"ID": "e1", "Running": false, "ExitCode": %s}`, cmd[1])
	})
	srv := httptest.NewUnstartedServer(mux)
	socket := filepath.Join(t.TempDir(), "docker.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	srv.Listener.Close()
	srv.Listener = l
	srv.Start()
	t.Cleanup(srv.Close)
	return "unix://" + socket
}

func TestDockerExitCodeDeterminesStatus(t *testing.T) {
	host := fakeDocker(t)
	for _, c := range []struct {
		container      string
		args           []string
		status, output string
	}{
		{"web", []string{"exit", "0", "all ", "well"}, catalog.Passing, "all well"},
		{"web", []string{"exit", "1", "hm"}, catalog.Warning, "hm"},
		{"web", []string{"exit", "2", "oh no"}, catalog.Critical, "oh no"},
		{"web", []string{"exit", "0", strings.Repeat("x", 300) + "the end"}, catalog.Passing, strings.Repeat("x", 193) + "the end"},
		{"web", []string{"exit", "null", "half"}, catalog.Critical, "Docker check in web: the command has no exit code\nhalf"},
		{"db", []string{"exit", "0"}, catalog.Critical, `Docker check in db: 404 Not Found: {"message":"No such container: db"}`},
	} {
		status, output := testProber.dockerCheck(t.Context(), host, &localcatalog.Probe{Target: c.container, Args: c.args}, 200)
		if status != c.status || output != c.output {
			t.Errorf("%s %q: got %s %q, want %s %q", c.container, c.args, status, output, c.status, c.output)
		}
	}
}

func TestHangingDockerCheckIsCritical(t *testing.T) {
	host := fakeDocker(t)
	ctx, cancel := context.WithCancel(t.Context())
	out := &cancelOnWrite{tail: tail{limit: 200}, cancel: cancel}
	_, err := testProber.newDocker(host).run(ctx, &localcatalog.Probe{Target: "web", Args: []string{"hang", "0", "begun"}}, out)
	if err == nil || out.String() != "begun" {
		t.Errorf("run() = %v with output %q, want an error and the partial output", err, out)
	}
	if status, output := testProber.dockerCheck(t.Context(), "unix:///nowhere", &localcatalog.Probe{Target: "web"},
		200); status != catalog.Critical || !strings.Contains(output, "/nowhere") {
		t.Errorf("without a daemon: got %s %q, want critical with the socket path", status, output)
	}
}

// cancelOnWrite is a tail that cancels a context on every write.
type cancelOnWrite struct {
	tail
	cancel context.CancelFunc
}

func (c *cancelOnWrite) Write(b []byte) (int, error) {
	defer c.cancel()
	return c.tail.Write(b)
}

func FuzzDemultiplex(f *testing.F) {
	f.Add(append(frame(1, "out"), frame(2, "err")...))
	f.Add([]byte{1, 0, 0, 0, 255, 255, 255, 255, 'x'})
	f.Fuzz(func(t *testing.T, b []byte) {
		out := &tail{limit: 100}
		if err := demultiplex(out, bytes.NewReader(b)); err == nil && len(out.buf) > max(0, len(b)-8) {
			t.Errorf("demultiplex produced %d bytes from %d bytes of input", len(out.buf), len(b))
		}
	})
}
