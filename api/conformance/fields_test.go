package conformance

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

// object is a JSON object.
type object map[string]any

// allFields returns an object with every JSON field of the library type of v. Each
// field has its zero value unless overrides sets it.
func allFields(v any, overrides object) object {
	out := object{}
	t := reflect.TypeOf(v)
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case name == "-":
		case f.Anonymous:
			maps.Copy(out, allFields(reflect.Zero(f.Type).Interface(), nil))
		case name != "":
			out[name] = reflect.Zero(f.Type).Interface()
		default:
			out[f.Name] = reflect.Zero(f.Type).Interface()
		}
	}
	maps.Copy(out, overrides)
	return out
}

// TestAllLibraryFieldsAreAccepted sends each request body with every field that the
// library defines for it. The agent would reject an unknown field.
func TestAllLibraryFieldsAreAccepted(t *testing.T) {
	t.Parallel()
	agents := startCluster(t)
	check := allFields(api.AgentCheck{}, object{"Node": "fields", "CheckID": "c", "Status": "passing"})
	service := allFields(api.AgentService{}, object{"ID": "fields", "Service": "fields", "Weights": object{"Passing": 1, "Warning": 1}})
	ttl := object{"CheckID": "fields", "Name": "fields", "TTL": "10m"}
	op := func(kind string, o object) []object { return []object{allFields(api.TxnOp{}, object{kind: o})} }
	for _, test := range []struct {
		method, path string
		body         any
	}{
		{"PUT", "/v1/catalog/register", allFields(api.CatalogRegistration{}, object{"Node": "fields", "Address": "192.0.2.9",
			"Service": service, "Check": check, "Checks": []object{allFields(api.HealthCheck{}, check)}})},
		{"PUT", "/v1/txn", op("KV", allFields(api.KVTxnOp{}, object{"Verb": "set", "Key": "fields"}))},
		{"PUT", "/v1/txn", op("Node", allFields(api.NodeTxnOp{}, object{"Verb": "set",
			"Node": allFields(api.Node{}, object{"Node": "fields", "Address": "192.0.2.9"})}))},
		{"PUT", "/v1/txn", op("Service", allFields(api.ServiceTxnOp{}, object{"Verb": "set", "Node": "fields", "Service": service}))},
		{"PUT", "/v1/txn", op("Check", allFields(api.CheckTxnOp{}, object{"Verb": "set", "Check": allFields(api.HealthCheck{}, check)}))},
		{"PUT", "/v1/catalog/deregister", allFields(api.CatalogDeregistration{}, object{"Node": "fields"})},
		{"PUT", "/v1/session/create", allFields(api.SessionEntry{}, object{"Behavior": "release", "TTL": "10s"})},
		{"POST", "/v1/query", allFields(api.PreparedQueryDefinition{}, object{
			"Service": allFields(api.ServiceQuery{}, object{
				"Service": "fields", "Failover": allFields(api.QueryFailoverOptions{}, nil),
			})})},
		{"PUT", "/v1/agent/service/register", allFields(api.AgentServiceRegistration{}, object{"Name": "fields",
			"Check": allFields(api.AgentServiceCheck{}, ttl)})},
		// Re-register a service in the form in which it was read.
		{"PUT", "/v1/agent/service/register", allFields(api.AgentService{}, object{"ID": "fields", "Name": "fields", "Weights": nil})},
		{"PUT", "/v1/agent/check/register",
			allFields(api.AgentCheckRegistration{}, object{"ID": "node", "CheckID": nil, "Name": "fields", "TTL": "10m"})},
		{"PUT", "/v1/agent/check/deregister/node", nil},
		{"PUT", "/v1/agent/service/deregister/fields", nil},
	} {
		b, err := json.Marshal(test.body)
		if err != nil {
			t.Fatal(err)
		}
		r, err := http.NewRequest(test.method, "http://"+agents[0].ip+":8500"+test.path, strings.NewReader(string(b)))
		if err != nil {
			t.Fatal(err)
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		respBody, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s %s: %d %s\nrequest body: %s", test.method, test.path, resp.StatusCode, respBody, b)
		}
	}
}
