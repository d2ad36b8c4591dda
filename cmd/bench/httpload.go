package main

import (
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

// httpLoad cycles through the requests. Each worker starts at a different offset.
func httpLoad(addr string, requests [][]byte) opener {
	return func(worker int) (exchange, func() error, error) {
		c, err := dial(addr, 4096)
		if err != nil {
			return nil, nil, err
		}
		offset := worker * 37
		return func(seq int) error {
			_, err := c.doOK(requests[(offset+seq)%len(requests)])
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
		body := fmt.Appendf(nil, `[{"KV":{"Verb":"set","Key":%q,"Value":%q}},{"KV":{"Verb":"get","Key":%q}}]`, key, v, key)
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

// populate writes the workloads' data through the agent at addr.
func populate(addr string) error {
	c, err := dial(addr, 4096)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, r := range putRequests()[:numKeys] {
		if _, err := c.doOK(r); err != nil {
			return fmt.Errorf("%s: %w", addr, err)
		}
	}
	for i := range numInstances {
		if _, err := c.doOK(encodeRequest("PUT", "/v1/catalog/register", registration(i))); err != nil {
			return fmt.Errorf("%s: %w", addr, err)
		}
	}
	return nil
}

// cleanUp deletes the workloads' data.
func cleanUp(addr string) error {
	_, err := requestOnce(addr, "DELETE", "/v1/kv/bench/?recurse", nil)
	for i := range numInstances {
		if _, e := requestOnce(addr, "PUT", "/v1/catalog/deregister", fmt.Appendf(nil, `{"Node":"bench-%d"}`, i)); err == nil {
			err = e
		}
	}
	return err
}
