package probe

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"praetor/catalog"
	"praetor/internal/local"
)

// dockerCheck runs a command in a container. Its exit code is the status, as
// with a script. Docker's API runs a command in three requests. A first request
// finds the version of the API that the others must use:
//
//	GET  /_ping                                              answers "Api-Version: 1.47"
//	POST /containers/CONTAINER/exec    {"Cmd": [...], ...}   answers {"Id": "EXEC"}
//	POST /exec/EXEC/start              {}                    streams the output until the end
//	GET  /exec/EXEC/json                                     answers {"ExitCode": 0}
//
// The output comes in frames, from stdout (1) and stderr (2):
//
//	 0        1   4                8
//	+--------+---+----------------+---------+
//	| stream | 0 | length (u32)   | payload |
//	+--------+---+----------------+---------+
//
// A command that has not ended in time goes on running in the container,
// because the API has no way to end it. Source: Docker Engine API, sections
// Exec and ContainerAttach.
func (pr prober) dockerCheck(ctx context.Context, host string, p *local.Probe, limit int) (status, output string) {
	out := &tail{limit: limit}
	code, err := pr.newDocker(host).run(ctx, p, out)
	switch {
	case err != nil:
		return catalog.Critical, out.withHeader(fmt.Sprintf("Docker check in %s: %v", p.Target, err))
	case code == 0:
		return catalog.Passing, out.String()
	case code == 1:
		return catalog.Warning, out.String()
	}
	return catalog.Critical, out.String()
}

// dockerHost returns the address of the Docker daemon, as Docker's own clients
// find it.
func dockerHost() string {
	return cmp.Or(os.Getenv("DOCKER_HOST"), "unix:///var/run/docker.sock")
}

// docker makes requests to one Docker daemon.
type docker struct {
	client  http.Client
	version string // of the API, with which paths begin: "/v1.47"
}

func (pr prober) newDocker(host string) *docker {
	network, addr, _ := strings.Cut(host, "://")
	return &docker{client: http.Client{Transport: &http.Transport{
		DisableKeepAlives:      true,
		MaxResponseHeaderBytes: maxHeaders,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return pr.net.DialContext(ctx, network, addr)
		},
	}}}
}

// run runs the command to its end and writes its output to w. It returns the
// exit code.
func (d *docker) run(ctx context.Context, p *local.Probe, w io.Writer) (code int, err error) {
	d.detectVersion(ctx)
	var created struct{ ID string }
	command := map[string]any{"Cmd": p.Args, "AttachStdout": true, "AttachStderr": true}
	err = d.do(ctx, http.MethodPost, "/containers/"+url.PathEscape(p.Target)+"/exec", command, decodeTo(&created))
	if err != nil {
		return 0, err
	}
	exec := "/exec/" + url.PathEscape(created.ID)
	err = d.do(ctx, http.MethodPost, exec+"/start", map[string]any{}, func(r *http.Response) error { return demultiplex(w, r.Body) })
	if err != nil {
		return 0, err
	}
	var result struct{ ExitCode *int }
	if err := d.do(ctx, http.MethodGet, exec+"/json", nil, decodeTo(&result)); err != nil {
		return 0, err
	}
	if result.ExitCode == nil {
		return 0, fmt.Errorf("the command has no exit code")
	}
	return *result.ExitCode, nil
}

// maxDockerResponse is the size in bytes of the longest answer that is read,
// apart from a command's output.
const maxDockerResponse = 1 << 20

// detectVersion asks for the newest version of the API that the daemon speaks.
// Daemons are going to drop paths without a version, and those of old versions.
// If there is no answer, for example because a proxy lets only some paths
// through, the paths have no version.
func (d *docker) detectVersion(ctx context.Context) {
	_ = d.do(ctx, http.MethodGet, "/_ping", nil, func(r *http.Response) error {
		if v := r.Header.Get("Api-Version"); v != "" {
			d.version = "/v" + url.PathEscape(v)
		}
		return nil
	})
}

// do makes a request. It calls read with the answer unless that is an error.
func (d *docker) do(ctx context.Context, method, path string, body any, read func(*http.Response) error) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://docker"+d.version+path, bytes.NewReader(b))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := d.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		msg, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10)) // show what could be read, even if it is not all
		return fmt.Errorf("%s: %s", resp.Status, validUTF8(bytes.TrimSpace(msg)))
	}
	return read(resp)
}

func decodeTo(v any) func(*http.Response) error {
	return func(r *http.Response) error {
		return json.NewDecoder(io.LimitReader(r.Body, maxDockerResponse)).Decode(v)
	}
}

// demultiplex writes the payloads of all frames to w.
func demultiplex(w io.Writer, r io.Reader) error {
	var head [8]byte
	for {
		if _, err := io.ReadFull(r, head[:]); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if _, err := io.CopyN(w, r, int64(binary.BigEndian.Uint32(head[4:]))); err != nil {
			return err
		}
	}
}
