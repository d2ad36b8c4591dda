package transport

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/roster"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/swim"
)

// A client must write down its cluster before it asks one of its servers, and
// know it after a restart.
func TestAClientRemembersItsCluster(t *testing.T) {
	path := filepath.Join(t.TempDir(), FileCluster)
	if h, err := readHome(path); err != nil || h.Cluster != 0 {
		t.Fatalf("without a file: %v %v", h, err)
	}
	own, other := newAnswering(t, nil), newAnswering(t, nil)
	of := func(p *answering, name, cluster string) swim.Member {
		m := p.member(name)
		m.ID, m.Tags[roster.TagCluster] = name, cluster
		return m
	}
	r := NewServers(t.Context(), plain, "dc1", 0, slog.New(slog.DiscardHandler))
	r.file = path
	r.update([]swim.Member{of(own, "s1", "c83de47a02c8fed7")}, "a client")

	again := NewServers(t.Context(), plain, "dc1", 0, slog.New(slog.DiscardHandler))
	var err error
	if again.list.Home, err = readHome(path); err != nil || again.list.Home.Cluster != 0xc83de47a02c8fed7 {
		t.Fatalf("remembers %+v, %v", again.list.Home, err)
	}
	again.update([]swim.Member{of(other, "s2", "9")}, "a client")
	_, err = again.RoundTrip(httptest.NewRequest("GET", "http://server/v1/kv/a", nil))
	if err == nil || !strings.Contains(err.Error(), "force-leave") || other.asked.Load() > 0 {
		t.Errorf("asked another cluster's server %d times: %v", other.asked.Load(), err)
	}

	if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readHome(path); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("a damaged file: %v", err)
	}
}

// A server that was just reinstalled may still be in the list of its old
// cluster's clients. It must refuse them, so that they turn to the next server.
func TestAServerRefusesAgentsOfAnotherCluster(t *testing.T) {
	touched := 0
	serving := func(cluster raft.ClusterID, answer func(http.ResponseWriter)) *answering {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		p := &answering{Listener: l, answer: answer}
		h := OnlyOwn(func() *server.Status { return &server.Status{Identity: roster.Identity{Cluster: cluster}} }, p)
		go NewPort(l, 100, h, nil, slog.New(slog.DiscardHandler)).Run(t.Context())
		return p
	}
	stranger := serving(9, func(http.ResponseWriter) { touched++ })
	own := serving(7, func(w http.ResponseWriter) { _, _ = io.WriteString(w, "true") })
	r := NewServers(t.Context(), plain, "dc1", 0, slog.New(slog.DiscardHandler))
	members := func(ps ...*answering) (ms []swim.Member) {
		for _, p := range ps {
			m := p.member(p.Addr().String())
			m.Tags[roster.TagCluster] = "7"
			ms = append(ms, m)
		}
		return ms
	}
	for _, c := range []struct {
		name string
		body io.Reader
		ok   bool
	}{
		{"a write in one piece", strings.NewReader("x"), true},
		{"a stream, which cannot be sent twice", io.MultiReader(strings.NewReader("x")), false},
	} {
		r.update(members(stranger), "a client")
		r.update(members(stranger, own), "a client")
		resp, err := r.RoundTrip(httptest.NewRequest("PUT", "http://server/v1/kv/a", c.body))
		if err == nil {
			resp.Body.Close()
		}
		if (err == nil) != c.ok || err != nil && !errors.Is(err, errOtherCluster) || touched > 0 {
			t.Errorf("%s: %v; the stranger carried out %d", c.name, err, touched)
		}
	}
}
