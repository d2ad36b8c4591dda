package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// scalePrefix is the prefix of the keys of the "scale" workload.
const scalePrefix = "bench/scale/"

// scaleSize is the size of the state in the "scale" workload. Every node runs an
// instance of the service "large", with a check.
type scaleSize struct{ keys, tombstones, nodes, sessions, watchers int }

func scaleSizeFor(keys int) scaleSize {
	return scaleSize{keys: keys, tombstones: keys / 10, nodes: keys / 40, sessions: keys / 100, watchers: keys / 100}
}

func (s scaleSize) String() string {
	return fmt.Sprintf("%d keys, %d tombstones, %d nodes and instances, %d sessions, %d watchers",
		s.keys, s.tombstones, s.nodes, s.sessions, s.watchers)
}

// scaleState is the data that the "scale" workload has added to a cluster.
type scaleState struct {
	addr     string // the leader
	size     scaleSize
	watchers []*conn
}

func scaleNode(n int) string { return fmt.Sprintf("bench-%d", n) }

// grow adds data until the state has the given size.
func (s *scaleState) grow(ctx context.Context, to scaleSize) error {
	keyOp := func(verb, key string) string {
		return fmt.Sprintf(`{"KV":{"Verb":%q,"Key":"%s%s","Value":"dmFsdWU="}}`, verb, scalePrefix, key)
	}
	const txnSize = 128
	from := s.size
	for _, step := range []struct {
		name, path string
		from, to   int
		perBody    int // items per request; several make a JSON list
		item       func(n int) string
	}{
		{"fixed keys", "/v1/txn", 0, 10, 10, func(n int) string {
			return keyOp("set", fmt.Sprint("small/", n)) + "," + keyOp("set", "deleted/kept")
		}},
		{"keys", "/v1/txn", from.keys, to.keys, txnSize, func(n int) string {
			return keyOp("set", fmt.Sprintf("keys/%02d/%d", n%20, n))
		}},
		{"tombstones", "/v1/txn", from.tombstones, to.tombstones, txnSize / 2, func(n int) string {
			key := fmt.Sprint("deleted/", n)
			return keyOp("set", key) + "," + keyOp("delete", key)
		}},
		{"nodes", "/v1/catalog/register", from.nodes, to.nodes, 1, func(n int) string {
			return scaleRegistration(n, "large")
		}},
		{"fixed instances", "/v1/catalog/register", 0, 3, 1, func(n int) string {
			return scaleRegistration(n, "small")
		}},
		{"sessions", "/v1/session/create", from.sessions, to.sessions, 1, func(n int) string {
			return fmt.Sprintf(`{"Node":%q,"TTL":"1h","NodeChecks":[]}`, scaleNode(n))
		}},
	} {
		start := time.Now()
		if err := s.putAll(ctx, step.path, step.from, step.to, step.perBody, step.item); err != nil {
			return err
		}
		progress("  %d %s: %s", step.to-step.from, step.name, formatSeconds(time.Since(start)))
	}
	s.size = to
	return s.addWatchers(ctx)
}

// scaleRegistration registers an instance on node n. The first three instances of a
// service have the tag "canary", and the next three are critical.
func scaleRegistration(n int, service string) string {
	tag, status := "stable", "passing"
	switch n / 3 {
	case 0:
		tag = "canary"
	case 1:
		status = "critical"
	}
	return fmt.Sprintf(`{"Node":%q,"Address":"10.%d.%d.%d","Service":{"Service":%q,"Port":80,"Tags":[%q]},"Check":{"Name":%[5]q,"ServiceID":%[5]q,"Status":%[7]q}}`,
		scaleNode(n), byte(n>>16), byte(n>>8), byte(n), service, tag, status)
}

// putAll sends the items from..to-1 to path, over several connections.
func (s *scaleState) putAll(ctx context.Context, path string, from, to, perBody int, item func(int) string) error {
	const conns = 32
	return runWorkers(conns, func(worker int) error {
		c, err := dial(s.addr, 4096)
		if err != nil {
			return err
		}
		defer c.Close()
		for first := from + worker*perBody; first < to && ctx.Err() == nil; first += conns * perBody {
			var items []string
			for n := first; n < min(first+perBody, to); n++ {
				items = append(items, item(n))
			}
			body := strings.Join(items, ",")
			if perBody > 1 {
				body = "[" + body + "]"
			}
			if _, err := c.doOK(encodeRequest("PUT", path, []byte(body))); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// addWatchers starts the missing blocking queries, each on its own absent key, and
// waits until they block.
func (s *scaleState) addWatchers(ctx context.Context) error {
	resp, err := requestOnce(s.addr, "GET", "/v1/kv/"+scalePrefix+"deleted/?keys", nil)
	if err != nil {
		return err
	}
	for n := len(s.watchers); n < s.size.watchers; n++ {
		c, err := dial(s.addr, watchBufferSize)
		if err != nil {
			return fmt.Errorf("watcher %d of %d: %w", n+1, s.size.watchers, err)
		}
		s.watchers = append(s.watchers, c)
		if _, err := c.Write(encodeRequest("GET", fmt.Sprintf("/v1/kv/%swatched/%d?index=%d&wait=10m",
			scalePrefix, n, resp.index), nil)); err != nil {
			return err
		}
	}
	return eventually(ctx, func() error {
		blocked, err := readGauge(s.addr, "consul.http.blocking_queries")
		if err == nil && int(blocked) < len(s.watchers) {
			err = fmt.Errorf("%.0f of %d watchers are blocked", blocked, len(s.watchers))
		}
		return err
	})
}

// close disconnects the watchers.
func (s *scaleState) close() {
	for _, c := range s.watchers {
		c.Close()
	}
}
