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
	"praetor/internal/localcatalog"
)

// dockerCheck runs a command in a container. As with a script, the exit code
// determines the status. Running a command takes three Docker API requests,
// preceded by one that discovers the API version to use:
//
//	GET  /_ping                                              returns "Api-Version: 1.47"
//	POST /containers/CONTAINER/exec    {"Cmd": [...], ...}   returns {"Id": "EXEC"}
//	POST /exec/EXEC/start              {}                    streams the output until exit
//	GET  /exec/EXEC/json                                     returns {"ExitCode": 0}
//
// The output arrives in frames from stdout (1) and stderr (2):
//
//	 0        1   4                8
//	+--------+---+----------------+---------+
//	| stream | 0 | length (u32)   | payload |
//	+--------+---+----------------+---------+
//
// A command that times out keeps running in the container, because the API has no way
// to stop it. Source: Docker Engine API, sections Exec and ContainerAttach.
func (pr prober) dockerCheck(
	ctx context.Context, host string, p *localcatalog.Probe, limit int,
) (status, output string) {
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

// dockerHost returns the address of the Docker daemon, using the same rules as Docker's
// own clients.
func dockerHost() string {
	return cmp.Or(os.Getenv("DOCKER_HOST"), "unix:///var/run/docker.sock")
}

// dockerClient is a client for one Docker daemon.
type dockerClient struct {
	client  http.Client
	version string // API version prefix for paths, such as "/v1.47"
}

func (pr prober) newDocker(host string) *dockerClient {
	network, addr, _ := strings.Cut(host, "://")
	return &dockerClient{client: http.Client{Transport: &http.Transport{
		DisableKeepAlives:      true,
		MaxResponseHeaderBytes: maxHeaderBytes,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return pr.net.DialContext(ctx, network, addr)
		},
	}}}
}

// run runs the command to completion, writes its output to w, and returns its exit
// code.
func (d *dockerClient) run(ctx context.Context, p *localcatalog.Probe, w io.Writer) (code int, err error) {
	d.detectVersion(ctx)
	var created struct{ ID string }
	command := map[string]any{"Cmd": p.Args, "AttachStdout": true, "AttachStderr": true}
	err = d.do(ctx, http.MethodPost, "/containers/"+url.PathEscape(p.Target)+"/exec", command, decodeTo(&created))
	if err != nil {
		return 0, err
	}
	exec := "/exec/" + url.PathEscape(created.ID)
	err = d.do(ctx, http.MethodPost, exec+"/start", map[string]any{}, func(r *http.Response) error {
		return demultiplex(w, r.Body)
	})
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

// maxDockerResponse is the maximum size in bytes of a response, other than a command's
// output.
const maxDockerResponse = 1 << 20

// detectVersion queries the newest API version that the daemon supports, because
// daemons will stop accepting unversioned paths and old versions. If the query fails,
// for example because a proxy allows only some paths, unversioned paths are used.
func (d *dockerClient) detectVersion(ctx context.Context) {
	_ = d.do(ctx, http.MethodGet, "/_ping", nil, func(r *http.Response) error {
		if v := r.Header.Get("Api-Version"); v != "" {
			d.version = "/v" + url.PathEscape(v)
		}
		return nil
	})
}

// do sends a request and calls read with the response, unless the response has an error
// status.
func (d *dockerClient) do(ctx context.Context, method, path string, body any, read func(*http.Response) error) error {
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
		msg, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10)) // a partial message is still useful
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
	var header [8]byte
	for {
		if _, err := io.ReadFull(r, header[:]); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if _, err := io.CopyN(w, r, int64(binary.BigEndian.Uint32(header[4:]))); err != nil {
			return err
		}
	}
}
