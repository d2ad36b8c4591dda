package transport

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/swim"
)

// A client must persist its cluster identity before it contacts a server, and must
// still have it after a restart.
func TestClientPersistsClusterIdentity(t *testing.T) {
	data := datadir.New(t.TempDir(), datadir.Options{})
	path := data.Path(datadir.Cluster)
	if h, err := readClusterFile(data); err != nil || h.Cluster != 0 {
		t.Fatalf("without a file: %v %v", h, err)
	}
	own, other := newFakeServer(t, nil), newFakeServer(t, nil)
	memberOf := func(p *fakeServer, name, cluster string) swim.Member {
		m := p.member(name)
		m.ID, m.Tags[agenttags.TagCluster] = name, cluster
		return m
	}
	r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
	r.data = data
	r.update([]swim.Member{memberOf(own, "s1", "c83de47a02c8fed7")}, "a client")

	restarted := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
	var err error
	if restarted.list.OwnCluster, err = readClusterFile(data); err != nil || restarted.list.OwnCluster.Cluster != 0xc83de47a02c8fed7 {
		t.Fatalf("readClusterFile() = %+v, %v; want the saved cluster", restarted.list.OwnCluster, err)
	}
	restarted.update([]swim.Member{memberOf(other, "s2", "9")}, "a client")
	_, err = restarted.RoundTrip(httptest.NewRequest("GET", "http://server/v1/kv/a", nil))
	if err == nil || !strings.Contains(err.Error(), "restart s1") || other.requests.Load() > 0 {
		t.Errorf("sent %d requests to another cluster's server: %v", other.requests.Load(), err)
	}

	if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readClusterFile(data); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("readClusterFile(corrupt file) = %v, want an error that names the file", err)
	}
}

// A freshly reinstalled server may still be in the server lists of its old cluster's
// clients. It must reject them, so that they fail over to the next server.
func TestServerRejectsAgentsOfAnotherCluster(t *testing.T) {
	foreignRequests := 0
	startServer := func(cluster raft.ClusterID, respond func(http.ResponseWriter)) *fakeServer {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		p := &fakeServer{Listener: l, respond: respond}
		h := RequireOwnCluster(func() *server.Status { return &server.Status{Identity: agenttags.Identity{Cluster: cluster}} }, p)
		go NewPort(l, 100, h, nil, slog.New(slog.DiscardHandler)).Run(t.Context())
		return p
	}
	foreign := startServer(9, func(http.ResponseWriter) { foreignRequests++ })
	own := startServer(7, func(w http.ResponseWriter) { _, _ = io.WriteString(w, "true") })
	r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
	members := func(ps ...*fakeServer) (ms []swim.Member) {
		for _, p := range ps {
			m := p.member(p.Addr().String())
			m.Tags[agenttags.TagCluster] = "7"
			ms = append(ms, m)
		}
		return ms
	}
	for _, c := range []struct {
		name string
		body io.Reader
		ok   bool
	}{
		{"buffered write", strings.NewReader("x"), true},
		{"streamed write that cannot be resent", io.MultiReader(strings.NewReader("x")), false},
	} {
		r.update(members(foreign), "a client")
		r.update(members(foreign, own), "a client")
		resp, err := r.RoundTrip(httptest.NewRequest("PUT", "http://server/v1/kv/a", c.body))
		if err == nil {
			resp.Body.Close()
		}
		if (err == nil) != c.ok || err != nil && !errors.Is(err, errOtherCluster) || foreignRequests > 0 {
			t.Errorf("%s: RoundTrip() = %v; the foreign server handled %d requests", c.name, err, foreignRequests)
		}
	}
}
