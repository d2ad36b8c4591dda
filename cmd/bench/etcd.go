package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"praetor/internal/dev/process"
)

// buildEtcdLoad builds the load generator for etcd in dir and returns its path.
func buildEtcdLoad(ctx context.Context, dir string) (string, error) {
	source, err := process.Output(ctx, "", "go", "list", "-f", "{{.Dir}}", "praetor/cmd/bench")
	if err != nil {
		return "", fmt.Errorf("run bench inside a clone of Praetor, which has the load generator for etcd: %w", err)
	}
	binary := filepath.Join(dir, "etcdload")
	return binary, goBuild(ctx, filepath.Join(source, "etcdload"), ".", binary)
}

// startEtcd starts three members with default settings and writes the workloads' keys.
func (c *cluster) startEtcd(ctx context.Context) error {
	var peerURLs, members []string
	for i := range numServers {
		peer, err1 := freeAddr()
		client, err2 := freeAddr()
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		c.http, peerURLs = append(c.http, client), append(peerURLs, "http://"+peer)
		members = append(members, fmt.Sprintf("s%d=http://%s", i+1, peer))
	}
	for i, peer := range peerURLs {
		name, client := fmt.Sprintf("s%d", i+1), "http://"+c.http[i]
		err := c.spawn(name, false, c.program.binary,
			"--name="+name, "--data-dir="+filepath.Join(c.dir, name), "--initial-cluster="+strings.Join(members, ","),
			"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer,
			"--listen-client-urls="+client, "--advertise-client-urls="+client, "--logger=zap", "--log-level=error")
		if err != nil {
			return err
		}
	}
	err := eventually(ctx, func() error {
		err := c.checkRunning()
		for i := 0; err == nil && i < numServers; i++ {
			_, err = requestOnce(c.http[i], "GET", "/health", nil)
		}
		return err
	})
	if err == nil {
		_, err = process.Output(ctx, "", c.program.etcdLoad, "-op=populate", "-addr="+c.http[0])
	}
	return err
}

// queryEtcdRole returns the role of the etcd member at addr.
func queryEtcdRole(addr string) (string, error) {
	resp, err := requestOnce(addr, "GET", "/metrics", nil)
	if bytes.Contains(resp.body, []byte("\netcd_server_is_leader 1")) {
		return "leader", nil
	}
	return "follower", err
}

// overEtcd measures an operation of etcdload.
func overEtcd(ctx context.Context, b *bench, t target, op string) (*sample, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, t.etcdLoad, "-addr="+t.http, "-op="+op, fmt.Sprint("-conns=", b.conns),
		fmt.Sprint("-warmup=", b.durations.warmup), fmt.Sprint("-for=", b.durations.measure))
	cmd.Stderr = &stderr
	pipe, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	s, err := readEtcdSample(bufio.NewReader(pipe), t.cpu)
	if err := errors.Join(err, cmd.Wait()); err != nil {
		return nil, fmt.Errorf("etcdload: %w\n%s", err, &stderr)
	}
	return s, nil
}

// readEtcdSample reads the output of etcdload, whose first two lines mark the start and
// the end of the measurement.
func readEtcdSample(r *bufio.Reader, cpu func() time.Duration) (*sample, error) {
	var used [2]time.Duration
	for i := range used {
		if _, err := r.ReadString('\n'); err != nil {
			return nil, err
		}
		used[i] = cpu()
	}
	var result struct {
		Latencies []time.Duration
		Elapsed   time.Duration
		Errors    uint64
		Error     string
	}
	if err := json.NewDecoder(r).Decode(&result); err != nil {
		return nil, err
	}
	s := &sample{elapsed: result.Elapsed, cpu: used[1] - used[0], errors: result.Errors}
	for _, d := range result.Latencies {
		s.latencies.Add(d)
	}
	if result.Error != "" {
		s.err = errors.New(result.Error)
	}
	return s, nil
}
