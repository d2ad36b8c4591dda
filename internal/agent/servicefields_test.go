package agent

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/internal/agent/config"
	"praetor/internal/agent/config/schema"
	"praetor/internal/apitypes"
)

// TestServiceFieldsRoundTrip finds the fields of a service by reflection. It sets each
// field through every registration method and reads it back from every endpoint that
// returns services, so it fails if any code path drops a new field.
func TestServiceFieldsRoundTrip(t *testing.T) {
	fields := serviceFields()
	fromFile := loadServiceFile(t, fields)
	a, err := startServer(t, t.TempDir(), func(c *config.Config) { c.Definitions = fromFile.Definitions })
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	c := fieldClient{t, "http://" + a.cfg.HTTPListen()[0].String() + "/v1/"}

	for _, f := range fields {
		if !f.isMesh {
			c.checkLocal("file-"+f.name, f)
		}

		// Register without the field first, so that it is the only difference to sync.
		name := "agent-" + f.name
		c.put("agent/service/register", map[string]any{"Name": name})
		eventually(t, name+" is in the catalog", func() bool { return c.get("catalog/service/"+name, 0) != nil })
		c.put("agent/service/register", map[string]any{"Name": name, f.name: f.value})
		c.checkLocal(name, f)

		service := map[string]any{"Service": "catalog-" + f.name, f.name: f.value}
		c.put("catalog/register", map[string]any{"Node": "external", "Address": "192.0.2.1", "Service": service})
	}

	snapshot := c.do("GET", "snapshot", nil)
	c.put("catalog/deregister", map[string]any{"Node": "external"})
	c.do("PUT", "snapshot", snapshot)
	for _, f := range fields {
		name := "catalog-" + f.name
		c.checkCatalog(name, f)
		c.check(f, "catalog/node/external", "Services", name, f.name)
	}
}

// serviceField is a field of a service, with a sample value as decoded from JSON.
type serviceField struct {
	name   string
	value  any
	isMesh bool // configuration files ignore service mesh fields
}

func serviceFields() (fields []serviceField) {
	for _, t := range []reflect.Type{reflect.TypeFor[catalog.Service](), reflect.TypeFor[apitypes.KeptFields]()} {
		for _, f := range reflect.VisibleFields(t) {
			if !f.Anonymous && !slices.Contains([]string{"ID", "Service", "CreateIndex", "ModifyIndex"}, f.Name) {
				fields = append(fields, serviceField{f.Name, sampleJSON(f.Type), apitypes.IsMeshField(f.Name)})
			}
		}
	}
	return fields
}

// sampleJSON returns a nonzero JSON value that can be decoded into t.
func sampleJSON(t reflect.Type) any {
	switch {
	case t.Kind() == reflect.String, t == reflect.TypeFor[json.RawMessage]():
		return "sample"
	case t.Kind() == reflect.Bool:
		return true
	case t.Kind() == reflect.Slice:
		return []any{sampleJSON(t.Elem())}
	case t.Kind() == reflect.Map:
		return map[string]any{"key": sampleJSON(t.Elem())}
	case t.Kind() == reflect.Struct:
		object := map[string]any{}
		for f := range t.Fields() {
			object[f.Name] = sampleJSON(f.Type)
		}
		return object
	}
	return 7.0
}

// loadServiceFile loads a configuration file that defines one service per field.
func loadServiceFile(t *testing.T, fields []serviceField) *config.Config {
	var services []any
	for _, f := range fields {
		if f.isMesh {
			continue
		}
		services = append(services, map[string]any{"name": "file-" + f.name, f.name: f.value})
		if !slices.ContainsFunc(schema.Keys(), func(k schema.Key) bool {
			return strings.HasPrefix(apitypes.FoldName(k.Name)+".", apitypes.FoldName("service."+f.name+"."))
		}) {
			t.Errorf("serviceKeys in package config has no key for %s", f.name)
		}
	}
	file := filepath.Join(t.TempDir(), "services.json")
	data, _ := json.Marshal(map[string]any{"services": services})
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, _, err := config.Load([]string{"-dev", "-config-file=" + file}, config.OS())
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// fieldClient sends requests to an agent, and fails the test on any error.
type fieldClient struct {
	t    *testing.T
	base string
}

// checkLocal checks a service that the agent owns, in the agent and in the catalog.
func (c fieldClient) checkLocal(name string, f serviceField) {
	c.check(f, "agent/service/"+name, f.name)
	c.check(f, "agent/services", name, f.name)
	if c.t.Failed() {
		return // do not wait for a field that may never arrive
	}
	eventually(c.t, fmt.Sprintf("anti-entropy syncs %s of %s", f.name, name), func() bool {
		return reflect.DeepEqual(c.get("health/service/"+name, 0, "Service", f.name), f.value)
	})
	c.checkCatalog(name, f)
}

func (c fieldClient) checkCatalog(name string, f serviceField) {
	c.check(f, "health/service/"+name, 0, "Service", f.name)
	if f.name != "Ports" { // CatalogService has never had this field
		c.check(f, "catalog/service/"+name, 0, "Service"+f.name)
	}
}

func (c fieldClient) check(f serviceField, path string, keys ...any) {
	if got := c.get(path, keys...); !reflect.DeepEqual(got, f.value) {
		c.t.Errorf("GET /v1/%s: %v is %v, want %v", path, keys, got, f.value)
	}
}

// get returns the part of a JSON response that the object keys and list indexes
// select, or nil if there is no such part.
func (c fieldClient) get(path string, keys ...any) (v any) {
	if err := json.Unmarshal(c.do("GET", path, nil), &v); err != nil {
		c.t.Fatalf("GET /v1/%s: %v", path, err)
	}
	for _, key := range keys {
		switch parent := v.(type) {
		case map[string]any:
			v = parent[key.(string)]
		case []any:
			if key.(int) >= len(parent) {
				return nil
			}
			v = parent[key.(int)]
		}
	}
	return v
}

func (c fieldClient) put(path string, body any) {
	data, _ := json.Marshal(body)
	c.do("PUT", path, data)
}

func (c fieldClient) do(method, path string, body []byte) []byte {
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.base+path, bytes.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	respBody, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		c.t.Fatalf("%s /v1/%s: %s: %s (%v)", method, path, resp.Status, respBody, err)
	}
	return respBody
}
