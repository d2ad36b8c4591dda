package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
)

// The data for the workloads.
const (
	keyPrefix    = "bench/kv/"
	numKeys      = 1000
	serviceName  = "bench-web"
	numInstances = 5
)

// nthValue returns the nth value for a key. Consecutive writes need different values,
// because writing the same value changes nothing.
func nthValue(n int) []byte { return fmt.Appendf(nil, "%064d", n) }

// valuesPerKey is the number of distinct values that each key cycles through.
const valuesPerKey = 7

// httpLoad cycles through the requests. Each worker starts at a different offset. A
// response counts as a failure unless its body contains want, because an agent also
// returns status 200 for a result that is empty or that ACLs have filtered.
func httpLoad(t target, requests [][]byte, want string) opener {
	requests = mapSlice(requests, func(r []byte) []byte { return withToken(r, t.token) })
	wanted := []byte(want)
	return func(worker int) (exchange, func() error, error) {
		c, err := dial(t.http, 4096)
		if err != nil {
			return nil, nil, err
		}
		offset := worker * 37
		return func(seq int) error {
			resp, err := c.doOK(requests[(offset+seq)%len(requests)])
			if err == nil && !bytes.Contains(resp.body, wanted) {
				err = fmt.Errorf("response %.100q lacks %q", resp.body, want)
			}
			return err
		}, c.Close, nil
	}
}

// getRequests returns a read of each key.
func getRequests(query string) [][]byte {
	var list [][]byte
	for i := range numKeys {
		list = append(list, encodeRequest("GET", "/v1/kv/"+keyPrefix+strconv.Itoa(i)+query, nil))
	}
	return list
}

// putRequests returns writes of each key with different values.
func putRequests() [][]byte {
	var list [][]byte
	for i := range valuesPerKey * numKeys {
		list = append(list, encodeRequest("PUT", "/v1/kv/"+keyPrefix+strconv.Itoa(i%numKeys), nthValue(i/numKeys)))
	}
	return list
}

// txnRequests returns transactions that write a key and read it back.
func txnRequests() [][]byte {
	var list [][]byte
	for i := range valuesPerKey * numKeys {
		key := keyPrefix + strconv.Itoa(i%numKeys)
		v := base64.StdEncoding.EncodeToString(nthValue(i / numKeys))
		body := fmt.Appendf(nil, `[{"KV":{"Verb":"set","Key":%q,"Value":%q}},{"KV":{"Verb":"get","Key":%q}}]`,
			key, v, key)
		list = append(list, encodeRequest("PUT", "/v1/txn", body))
	}
	return list
}

// registration returns the body that registers an instance in the catalog.
func registration(i int) []byte {
	return fmt.Appendf(nil, `{"Node":"bench-%d","Address":"10.99.0.%d","Service":{"ID":"web","Service":%q,"Tags":["v1"],"Port":8080},
		"Checks":[{"Name":"node","CheckID":"node","Status":"passing"},{"Name":"web","CheckID":"web","ServiceID":"web","Status":"passing"}]}`,
		i, i+1, serviceName)
}

// populate writes the workloads' data through a target, and waits until it serves them.
func populate(ctx context.Context, t target) error {
	const writers = 50
	requests := putRequests()[:numKeys]
	for i := range numInstances {
		requests = append(requests, encodeRequest("PUT", "/v1/catalog/register", registration(i)))
	}
	err := runWorkers(writers, func(worker int) error {
		c, err := dial(t.http, 4096)
		if err != nil {
			return err
		}
		defer c.Close()
		for i := worker; i < len(requests) && err == nil; i += writers {
			_, err = c.doOK(requests[i])
		}
		return err
	})
	if err != nil || t.dns == "" {
		return err
	}
	query, closeConn, err := dnsLoad(t.dns, serviceName+".service.consul", typeA)(0)
	if err != nil {
		return err
	}
	defer closeConn()
	return eventually(ctx, func() error { return query(0) })
}

// cleanUp deletes the workloads' data.
func cleanUp(addr string) error {
	_, err := requestOnce(addr, "DELETE", "/v1/kv/bench/?recurse", nil)
	for i := range numInstances {
		if _, e := requestOnce(addr, "PUT", "/v1/catalog/deregister", fmt.Appendf(nil, `{"Node":"bench-%d"}`,
			i)); err == nil {
			err = e
		}
	}
	return err
}
