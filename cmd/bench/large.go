package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Parameters of the "large" workload.
const (
	largePrefix = "bench/large/" // key prefix
	largeRate   = 5000           // writes per second while a server joins
)

// runLarge measures operations on a very large number of keys. It writes -keys keys,
// saves a snapshot, deletes the keys, restores the snapshot and adds a new server, all
// while other clients write. For each step it reports the duration, the longest write
// latency and the number of leader changes.
func runLarge(ctx context.Context, b *bench) error {
	if b.cluster == nil {
		return errors.New("the large workload needs its own cluster; use -start")
	}
	l := &largeRun{bench: b, snapshotFile: filepath.Join(b.cluster.dir, "large.snap")}
	b.printStepHeader()
	steps := []struct {
		name string
		rate int // background writes per second; 0 means unthrottled
		do   func(context.Context) error
	}{
		{fmt.Sprintf("write %d keys of %d bytes", b.keys, b.valueSize), 0, l.writeKeys},
		{"save them", 0, l.save},
		{"delete them", 0, l.deleteKeys},
		{"restore them", 0, l.restore},
		{fmt.Sprintf("add a voter, %d writes/s", largeRate), largeRate, l.addServer},
	}
	for i, s := range steps {
		if err := l.runStep(ctx, s.name, s.rate, s.do); err != nil {
			return fmt.Errorf("%s: %w\n%s", s.name, err, b.cluster.logs())
		}
		// Report memory after the steps that add data: the write, the restore and the
		// new server.
		if i == 0 || i >= 3 {
			if err := l.printMemory(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// largeRun holds the state shared by the steps of runLarge.
type largeRun struct {
	*bench
	snapshotFile string // path of the snapshot file
}

// writeKeys writes the keys in transactions of 64, over -conns connections.
func (l *largeRun) writeKeys(ctx context.Context) error {
	const batch = 64
	return runWorkers(l.conns, func(worker int) error {
		rng := rand.New(rand.NewPCG(uint64(worker), 1))
		c, err := dial(l.targets[0].http, 4096)
		if err != nil {
			return err
		}
		defer c.Close()
		for from := worker * batch; from < l.keys && ctx.Err() == nil; from += l.conns * batch {
			var ops []json.RawMessage
			for n := from; n < min(from+batch, l.keys); n++ {
				ops = append(ops, fmt.Appendf(nil, `{"KV":{"Verb":"set","Key":"%s%09d","Value":%s}}`,
					largePrefix, n, randomValue(rng, l.valueSize)))
			}
			body, err := json.Marshal(ops)
			if err != nil {
				return err
			}
			if _, err := c.doOK(encodeRequest("PUT", "/v1/txn", body)); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// randomValue returns size incompressible random bytes, encoded as a base64 JSON
// string.
func randomValue(rng *rand.Rand, size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	text, _ := json.Marshal(b) // never fails
	return text
}

// save writes a snapshot to the file.
func (l *largeRun) save(ctx context.Context) (err error) {
	f, err := os.Create(l.snapshotFile)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return l.transfer(ctx, "GET", nil, f)
}

// deleteKeys deletes all keys with one request.
func (l *largeRun) deleteKeys(context.Context) error {
	_, err := requestOnce(l.targets[0].http, "DELETE", "/v1/kv/"+largePrefix+"?recurse", nil)
	return err
}

// restore restores the saved state.
func (l *largeRun) restore(ctx context.Context) error {
	f, err := os.Open(l.snapshotFile)
	if err != nil {
		return err
	}
	defer f.Close()
	return l.transfer(ctx, "PUT", f, io.Discard)
}

// transfer sends or receives a snapshot.
func (l *largeRun) transfer(ctx context.Context, method string, body io.Reader, dst io.Writer) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+l.targets[0].http+"/v1/snapshot", body)
	if err != nil {
		return err
	}
	if token := l.cluster.managementToken; token != "" {
		req.Header.Set("X-Consul-Token", token)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
		return fmt.Errorf("%s /v1/snapshot: %s: %s", method, resp.Status, strings.TrimSpace(string(text)))
	}
	_, err = io.Copy(dst, resp.Body)
	return err
}

// addServer starts another server and waits until it is a voter.
func (l *largeRun) addServer(ctx context.Context) error {
	if err := l.cluster.startAgent("s4", true); err != nil {
		return err
	}
	for {
		resp, err := requestOnce(l.targets[0].http, "GET", "/v1/status/peers", nil)
		if err == nil && countQuoted(resp.body) > numServers {
			return nil
		}
		if err := sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}
