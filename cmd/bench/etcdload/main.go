// Command etcdload runs one of bench's key workloads against etcd, through etcd's own
// gRPC client. bench builds and runs it for -against etcd. It is a separate module so
// that Praetor does not depend on that client.
//
// It prints one empty line when the measurement starts and another when it ends,
// followed by the result as JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// The same data as in bench's HTTP workloads.
const (
	keyPrefix    = "bench/kv/"
	numKeys      = 1000
	valuesPerKey = 7
)

var (
	addr    = flag.String("addr", "", "`HOST:PORT` of an etcd member")
	op      = flag.String("op", "", "populate, put, get (linearizable) or get-serializable")
	conns   = flag.Int("conns", 64, "number of connections, each with one request at a time")
	warmup  = flag.Duration("warmup", 0, "warm-up time")
	measure = flag.Duration("for", time.Second, "duration of the measurement")
)

// result is the outcome of a measurement. Latencies covers only successful requests.
type result struct {
	Latencies []time.Duration
	Elapsed   time.Duration
	Errors    uint64
	Error     string
}

// An operation sends the nth request.
type operation func(ctx context.Context, c *clientv3.Client, n int) error

func key(n int) string { return keyPrefix + strconv.Itoa(n%numKeys) }

func put(ctx context.Context, c *clientv3.Client, n int) error {
	_, err := c.Put(ctx, key(n), fmt.Sprintf("%064d", n/numKeys%valuesPerKey))
	return err
}

func get(options ...clientv3.OpOption) operation {
	return func(ctx context.Context, c *clientv3.Client, n int) error {
		resp, err := c.Get(ctx, key(n), options...)
		if err == nil && len(resp.Kvs) != 1 {
			err = fmt.Errorf("key %s not found", key(n))
		}
		return err
	}
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	do := map[string]operation{"put": put, "get": get(), "get-serializable": get(clientv3.WithSerializable())}[*op]
	if *addr == "" || *conns < 1 || do == nil && *op != "populate" {
		flag.Usage()
		os.Exit(2)
	}
	// The client retries without limit while a member is down.
	ctx, cancel := context.WithTimeout(context.Background(), *warmup+*measure+30*time.Second)
	defer cancel()
	clients := make([]*clientv3.Client, *conns)
	for i := range clients {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{*addr}})
		if err == nil {
			_, err = c.Get(ctx, key(0)) // connects before the clock starts
		}
		if err != nil {
			log.Fatal(err)
		}
		clients[i] = c
	}
	if do == nil {
		populate(ctx, clients)
	} else if err := json.NewEncoder(os.Stdout).Encode(closedLoop(ctx, clients, do)); err != nil {
		log.Fatal(err)
	}
}

// populate writes every key once.
func populate(ctx context.Context, clients []*clientv3.Client) {
	var running sync.WaitGroup
	for i, c := range clients {
		running.Go(func() {
			for n := i; n < numKeys; n += len(clients) {
				if err := put(ctx, c, n); err != nil {
					log.Fatal(err)
				}
			}
		})
	}
	running.Wait()
}

// closedLoop sends requests back to back on each client. Like bench, it counts the
// successful requests that start during the measurement.
func closedLoop(ctx context.Context, clients []*clientv3.Client, do operation) (r result) {
	var measuring, stopped atomic.Bool
	var running sync.WaitGroup
	var mu sync.Mutex // guards r.Latencies, r.Errors and r.Error
	for i, c := range clients {
		running.Go(func() {
			for n := i * 37; !stopped.Load(); n++ {
				counted, start := measuring.Load(), time.Now()
				err := do(ctx, c, n)
				latency := time.Since(start)
				mu.Lock()
				if err != nil {
					r.Errors, r.Error = r.Errors+1, err.Error()
				} else if counted {
					r.Latencies = append(r.Latencies, latency)
				}
				mu.Unlock()
			}
		})
	}
	time.Sleep(*warmup)
	fmt.Println()
	measuring.Store(true)
	start := time.Now()
	time.Sleep(*measure)
	stopped.Store(true)
	r.Elapsed = time.Since(start)
	fmt.Println()
	running.Wait()
	return r
}
