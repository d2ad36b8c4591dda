package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/api/client"
	"praetor/internal/dev/script"
)

// A recorder is an agent that records requests and gives them all the same response.
type recorder struct {
	status   int
	requests []string
	open     int // response bodies
}

func (r *recorder) Read([]byte) (int, error) { return 0, io.EOF }
func (r *recorder) Close() error             { r.open--; return nil }

func (r *recorder) RoundTrip(req *http.Request) (*http.Response, error) {
	var body []byte
	if req.Body != nil {
		body, _ = io.ReadAll(req.Body)
	}
	uri, _ := url.QueryUnescape(req.URL.RequestURI())
	r.requests, r.open = append(r.requests, strings.TrimSpace(fmt.Sprintf("%s %s %s", req.Method, uri, body))), r.open+1
	return &http.Response{StatusCode: r.status, Request: req, Body: r, Header: http.Header{
		"X-Consul-Index": {"7"}, "X-Consul-Knownleader": {"true"}, "X-Consul-Lastcontact": {"20"},
		"X-Consul-Effective-Consistency": {"stale"}, "X-Consul-Results-Filtered-By-Acls": {"true"},
	}}, nil
}

var recorderMeta = client.QueryMeta{Index: 7, KnownLeader: true, LastContact: 20 * time.Millisecond, Consistency: "stale", Filtered: true}

// allOptions sets every option. Scripts abbreviate its parameters as OPTIONS.
var allOptions = client.QueryOptions{Index: 3, Wait: time.Minute, Consistency: client.Consistent, Near: "n", Filter: "f",
	NodeMeta: map[string]string{"a": "1", "b": "2"}}

func abbreviateOptions(request string) string {
	short := request
	for _, p := range []string{"consistent=", "filter=f", "index=3", "near=n", "node-meta=a:1", "node-meta=b:2", "wait=1m0s"} {
		if !strings.Contains(short, p) {
			return request
		}
		short = strings.Replace(strings.Replace(short, p+"&", "", 1), p, "", 1)
	}
	return short + "OPTIONS"
}

// sample sets v to a value that is derived from name. Of all the booleans, only the one
// at which *skip reaches 0 becomes true.
func sample(v reflect.Value, name string, skip *int) {
	switch p := v.Addr().Interface().(type) {
	case *context.Context:
		*p = context.Background()
	case *client.QueryOptions:
		*p = allOptions
	case *client.PageOptions:
		*p = client.PageOptions{After: "arg1/after", Limit: 5}
	case *io.Reader, *io.Writer:
		v.Set(reflect.ValueOf(bytes.NewBufferString(name)))
	case *string:
		*p = name
	case *[]byte:
		*p = []byte(name)
	case *[]string:
		*p = []string{name, "", "last"}
	case *url.Values:
		*p = url.Values{name: {"x"}}
	case *map[string]string:
		*p = map[string]string{name: "x"}
	case *bool:
		*p, *skip = *skip == 0, *skip-1
	default:
		switch {
		case v.CanInt():
			v.SetInt(int64(len(name)))
		case v.CanUint():
			v.SetUint(uint64(len(name)))
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
		case v.Kind() == reflect.Struct:
			for field, value := range v.Fields() {
				if field.IsExported() && value.Kind() != reflect.Pointer {
					sample(value, field.Name, skip)
				}
			}
		}
	}
}

// describeMethod calls a method with sample arguments, once for each boolean and once with
// all of them false, and returns the distinct requests. It checks what all methods share.
func describeMethod(t *testing.T, r *recorder, name string, method reflect.Value) (lines []string) {
	for nth, skip := 0, -1; skip < 0; nth++ {
		skip = nth
		args := make([]reflect.Value, method.Type().NumIn())
		for i := range args {
			args[i] = reflect.New(method.Type().In(i)).Elem()
			sample(args[i], fmt.Sprint("arg", i), &skip)
		}
		*r = recorder{status: http.StatusOK}
		for _, result := range method.Call(args) {
			if meta, ok := result.Interface().(client.QueryMeta); ok && meta != recorderMeta {
				t.Errorf("%s returned %+v, want %+v", name, meta, recorderMeta)
			}
		}
		line := abbreviateOptions(strings.Join(r.requests, "; "))
		for i, arg := range args {
			if b, _ := json.Marshal(arg.Interface()); len(b) > 2 && b[0] == '{' && strings.HasSuffix(line, string(b)) {
				line = strings.TrimSuffix(line, string(b)) + fmt.Sprint("JSON of arg", i)
			}
		}
		if len(line) > 150 {
			line = line[:90] + " ... " + line[len(line)-20:]
		}
		lines = append(lines, name+": "+line+"\n")
		r.status = http.StatusInternalServerError
		results := method.Call(args)
		err, _ := results[len(results)-1].Interface().(error)
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Status != r.status || r.open != 0 {
			t.Errorf("%s: error = %v with %d open response bodies, want status 500 and none", name, err, r.open)
		}
	}
	return slices.Compact(lines)
}

// TestRequests runs scripts with the command "requests FIELD...", which prints what each
// method of that field of a Client sends.
func TestRequests(t *testing.T) {
	script.Run(t, "testdata/requests.txt", func(cmd script.Command) string {
		r := new(recorder)
		c, err := client.New(client.Config{Address: "agent:8500", HTTPClient: &http.Client{Transport: r}})
		if err != nil {
			t.Fatal(err)
		}
		v := reflect.ValueOf(c).Elem()
		for _, name := range cmd.Args {
			v = v.FieldByName(name)
		}
		var lines []string
		for m, method := range v.Methods() {
			if m.Name != "Keep" { // see TestLeaseWindow
				lines = append(lines, describeMethod(t, r, m.Name, method)...)
			}
		}
		return strings.Join(lines, "")
	})
}

func TestClientDefaultsYieldToRequest(t *testing.T) {
	r := &recorder{status: http.StatusOK}
	c, err := client.New(client.Config{Address: "agent:8500", Datacenter: "dc2", Stale: true, HTTPClient: &http.Client{Transport: r}})
	if err != nil {
		t.Fatal(err)
	}
	_, _, _ = c.KV.Get(t.Context(), "k", client.QueryOptions{Wait: -1})
	_, _, _ = c.KV.Get(t.Context(), "k", client.QueryOptions{Consistency: client.Consistent})
	_, _ = c.Operator.Usage(t.Context(), "dc3")
	_ = c.KV.Delete(t.Context(), "k")
	assertEqual(t, "requests", r.requests, []string{"GET /v1/kv/k?dc=dc2&stale=", "GET /v1/kv/k?consistent=&dc=dc2",
		"GET /v1/operator/usage?dc=dc3&stale=", "DELETE /v1/kv/k?dc=dc2"}, nil)
}

func TestAddressAndEnvironment(t *testing.T) {
	for _, test := range []struct{ address, env, ssl, want string }{
		{"", "", "", "127.0.0.1:8500 false"},
		{"", "env:1", "", "env:1 false"},
		{"host", "env:1", "false", "host:8500 false"},
		{"https://[::1]", "", "false", "[::1]:8500 true"},
		{"http://host:2", "", "true", "host:2 true"},
		{"unix:///agent.sock", "", "", "unix false"},
		{"unix://", "", "", "error"},
		{"ftp://host", "", "", "error"},
		{":8500", "", "", "error"},
		{"host:port", "", "", "error"},
	} {
		t.Setenv("CONSUL_HTTP_ADDR", test.env)
		t.Setenv("CONSUL_HTTP_SSL", test.ssl)
		got := "error"
		if c, err := client.New(client.Config{Address: test.address}); err == nil {
			got = fmt.Sprint(c.Address(), " ", c.UsesTLS())
		}
		if got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
