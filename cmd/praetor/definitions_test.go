package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/api"
	"praetor/internal/agent/config"
	"praetor/internal/agent/config/schema"
	"praetor/internal/agent/services/definition"
	"praetor/internal/localcatalog"
)

// serviceSamples and checkSamples cover every field in every accepted form. Keys marked
// with @ are tested in several spellings.
var (
	serviceSamples = []string{
		`"@id": "a", "@kind": "k", "@address": "10.0.0.1", "@port": 80, "@tags": ["a", null], "@enable_tag_override": true`,
		`"@meta": {"a_b": "c", "d": null}, "@weights": {"@passing": 3, "@warning": 2}`,
		`"@tagged_addresses": {"wan_ipv4": {"@address": "192.0.2.1", "@port": 443}}`,
		`"@port": 80.0, "@meta": [{"a": "b"}], "@weights": [{"passing": 3, "warning": 2.0}], "@tagged_addresses": [{"wan": [{"port": 1e3}]}]`,
		`"@service_weights": {"passing": 2}, "@content_hash": "1", "@modify_index": 7, "@native": false, "@tags": null`,
		`"@checks": [{"ttl": "1s"}, {}, null], "@check": {"ttl": "2s"}`,
		`"@checks": {"ttl": "1s"}, "@check": [{"ttl": "2s"}, {"ttl": "3s"}]`,
	}
	checkSamples = []string{
		`"@id": "c", "@name": "n", "@notes": "x", "@service_id": "web", "@status": "Passing", "@ttl": "1m"`,
		`"@check_id": "c", "@ttl": 5000000000, "@deregister_critical_service_after": "2m", "@output_max_size": 100.0, "@interval": ""`,
		`"@http": "https://a", "@method": "PUT", "@header": {"X_a": ["1"]}, "@body": "b", "@disable_redirects": true, "@interval": "5s"`,
		`"@tcp": "a:1", "@tcp_use_tls": true, "@tls_server_name": "a", "@tls_skip_verify": true, "@interval": "5s", "@timeout": "1s"`,
		`"@udp": "a:1", "@interval": "5s", "@success_before_passing": 2, "@failures_before_warning": 1, "@failures_before_critical": 3`,
		`"@grpc": "a:1", "@grpc_use_tls": true, "@interval": "5s", "@success_before_passing": -1, "@service_name": "web"`,
		`"@h2ping": "a:1", "@h2ping_use_tls": false, "@interval": "5s", "@os_service": "", "@proxy_http": "x"`,
		`"@args": ["a"], "@interval": "5s"`, `"@script_args": ["a"], "@interval": "5s"`, `"@script": "a", "@interval": "5s"`,
		`"@docker_container_id": "c", "@script": "a", "@shell": "bash", "@interval": "5s"`,
		`"@alias_service": "db", "@alias_node": "n2"`,
	}
)

// respellKeys returns the sample with each marked key in snake_case (style 0),
// CamelCase (1) or upper case (2).
func respellKeys(sample string, style int) string {
	parts := strings.Split(sample, `"@`)
	for i := 1; i < len(parts); i++ {
		key, rest, _ := strings.Cut(parts[i], `"`)
		camel := ""
		for word := range strings.SplitSeq(key, "_") {
			camel += strings.ToUpper(word[:1]) + word[1:]
		}
		parts[i] = []string{key, camel, strings.ToUpper(camel)}[style] + `"` + rest
	}
	return strings.Join(parts, `"`)
}

func invocationWithFile(name string) *invocation {
	c := &invocation{args: []string{name}}
	c.stderr.raw = new(strings.Builder)
	return c
}

func parseHTTPService(t *testing.T, body []byte) localcatalog.Service {
	var d api.ServiceDefinition
	if err := json.Unmarshal(body, &d); err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	s, _, err := definition.Service(d, localcatalog.FromFile)
	if err != nil {
		t.Fatalf("%s: %v", body, err)
	}
	return s
}

func TestDefinitionsParseIdenticallyFromFileCLIAndHTTP(t *testing.T) {
	samples := append([]string{}, serviceSamples...)
	for _, c := range checkSamples {
		samples = append(samples, `"@check": {`+c+`}`)
	}
	file := filepath.Join(t.TempDir(), "web.json")
	for _, sample := range samples {
		sample = `{"@name": "web", ` + sample + `}`
		want := parseHTTPService(t, []byte(respellKeys(sample, 0)))
		for style := range 3 {
			body := respellKeys(sample, style)
			if err := os.WriteFile(file, []byte(`{"service": `+body+`}`), 0o600); err != nil {
				t.Fatal(err)
			}
			cfg, _, err := config.Load([]string{"-dev", "-config-file=" + file}, config.OS())
			if err != nil {
				t.Fatal(err)
			}
			defs, err := readDefinitions(invocationWithFile(file), api.ServiceDefinition{}, "name", "")
			if err != nil {
				t.Fatal(err)
			}
			sent, _ := json.Marshal(defs[0])
			for source, got := range map[string]localcatalog.Service{
				"file": cfg.Definitions.Services[0], "command": parseHTTPService(t, sent), "HTTP": parseHTTPService(t, []byte(body)),
			} {
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("%s: %s: -want +got\n%s", source, body, diff)
				}
			}
		}
	}
}

func TestEveryDefinitionFieldHasSampleAndConfigKey(t *testing.T) {
	fold := func(s string) string { return strings.ToLower(strings.ReplaceAll(s, "_", "")) }
	samples := map[string]string{"service": fold(fmt.Sprint(serviceSamples, `"@name"`)), "check": fold(fmt.Sprint(checkSamples))}
	listed := map[string]bool{}
	for _, k := range schema.Keys() {
		if path := strings.Split(fold(k.Name), "."); len(path) > 1 && samples[path[0]] != "" {
			listed[path[0]+"."+path[1]] = true
			if k.IgnoredBecause == "" && path[1] != "token" && !strings.Contains(samples[path[0]], `"@`+path[1]+`"`) {
				t.Errorf("%s has no sample", k.Name)
			}
		}
	}
	for kind, def := range map[string]any{"service": api.ServiceDefinition{}, "check": api.CheckDefinition{}} {
		for _, f := range reflect.VisibleFields(reflect.TypeOf(def)) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if name == "" {
				name = f.Name
			}
			if !f.Anonymous && !listed[kind+"."+fold(name)] {
				t.Errorf("field %s of a %s has no configuration key", name, kind)
			}
		}
	}
}

func TestInvalidDefinitionIsCriticalAndDoesNotReplaceValidOne(t *testing.T) {
	const (
		web           = `service { name = "web" check { ttl = "1m" status = "passing" } } `
		topLevelCheck = `service { name = "web" } check { service_id = "web" `
	)
	for _, test := range []struct{ good, bad string }{
		{web, `service { name = "web" check { http = "localhost/health" interval = "1s" } }`},
		{web, `service { name = "web" check { ttl = "1m" status = "passing" } check { http = "" } }`},
		{web, `service { name = "web" check { os_service = "nginx" ttl = "1m" } }`},
		{web, `service { name = "web" address = "0.0.0.0" }`},
		{web, `service { id = "web" port = 99999 }`},
		{topLevelCheck + `id = "c" ttl = "1m" status = "passing" }`,
			topLevelCheck + `id = "c" tcp = "a" interval = "1s" status = "passing" }`},
	} {
		state := localcatalog.New(0, localcatalog.Config{})
		load := func(text, want string, wantErrs int) {
			t.Helper()
			cfg, _, err := config.Load([]string{"-dev", "-hcl", text}, config.OS())
			if err != nil {
				t.Fatal(err)
			}
			errs := state.ReplaceFileDefinitions(0, cfg.Definitions.Services, cfg.Definitions.Checks)
			checks := state.Checks()
			if len(errs) != wantErrs || len(state.Services()) != 1 || len(checks) != 1 || checks[0].Check.Status != want {
				t.Fatalf("%s: errors %v and checks %+v, want one that is %s", text, errs, checks, want)
			}
			if want == "critical" && checks[0].Check.Output != errs[0].Error() {
				t.Errorf("%s: the output is %q, want %q", text, checks[0].Check.Output, errs[0])
			}
		}
		load(test.bad, "critical", 1)
		load(test.bad, "critical", 1)
		load(test.good, "passing", 0)
		load(test.bad, "passing", 1)

		file := filepath.Join(t.TempDir(), "bad.hcl")
		if err := os.WriteFile(file, []byte(test.bad), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := validate(invocationWithFile(file), "", true); err == nil || !strings.Contains(err.Error(), "bad.hcl:1: ") {
			t.Errorf("validate %s: got %v, want an error with the line", test.bad, err)
		}
	}
}

func TestRepeatedCheckListsAreConcatenated(t *testing.T) {
	file := filepath.Join(t.TempDir(), "web.hcl")
	if err := os.WriteFile(file, []byte(`service { name = "web" checks = [{ttl = "1s"}] checks = [{ttl = "2s"}] }`), 0o600); err != nil {
		t.Fatal(err)
	}
	defs, err := readDefinitions(invocationWithFile(file), api.ServiceDefinition{}, "name", "")
	if err != nil || len(defs[0].Checks) != 2 {
		t.Errorf("got %+v, %v; want two checks", defs, err)
	}
}

func TestServiceWeightsAndBlocksInFile(t *testing.T) {
	for fields, want := range map[string]string{
		`weights { passing = 5 }`:                         "{5 1} map[]",
		`weights { warning = 0 }`:                         "{1 0} map[]",
		`weights { warning = 2 }`:                         "{1 2} map[]",
		`weights { passing = 2 } weights { warning = 3 }`: "{2 3} map[]",
		`meta { a = "b" } meta { c = "d" }`:               "{1 1} map[a:b c:d]",
		`meta = [] weights = [] tagged_addresses = []`:    "{1 1} map[]",
		`weights { passing = 0 }`:                         "unusable",
		`weights { warning = -1 }`:                        "unusable",
		`weights { passing = 65536 }`:                     "unusable",
		`check { ttl = "-3s" }`:                           "unusable",
	} {
		cfg, _, err := config.Load([]string{"-dev", "-hcl", `service { name = "web" ` + fields + ` }`}, config.OS())
		if err != nil {
			t.Errorf("%s: %v", fields, err)
			continue
		}
		s := cfg.Definitions.Services[0]
		got := fmt.Sprint(s.Spec.Weights, s.Spec.Meta)
		// An invalid definition gets a placeholder check whose kind is "unusable".
		if len(s.Checks) > 0 {
			got = string(s.Checks[0].Probe.Kind)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}

// The expected status codes match Consul 1.7.3.
func TestZeroAndNegativeValuesOverHTTP(t *testing.T) {
	t.Parallel()
	p := startSingleServer(t)
	for fields, status := range map[string]int{
		`"Weights": {"Passing": 0, "Warning": 1}`:                                   400,
		`"Weights": {"Passing": 70000}`:                                             400,
		`"Check": {"TTL": "-3s"}`:                                                   400,
		`"Check": {"TTL": "5s", "DeregisterCriticalServiceAfter": "-1s"}`:           200,
		`"Check": {"TCP": "` + p.IP + `:8500", "Interval": "1s", "Timeout": "-1s"}`: 200,
	} {
		p.MustDo(status, "PUT", "/v1/agent/service/register", `{"Name": "web", `+fields+`}`)
	}
}
