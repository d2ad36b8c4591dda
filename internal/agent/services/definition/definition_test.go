package definition

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/api"
	"praetor/internal/local"
)

func TestDefinitionFieldsDetermineCheckKind(t *testing.T) {
	interval := 10 * time.Second
	for body, want := range map[string]local.Probe{
		`"TTL": "10s"`:                        {Kind: local.KindTTL, TTL: interval},
		`"Args": ["true"], "Interval": "10s"`: {Kind: local.KindScript, Args: []string{"true"}, Interval: interval},
		`"Script": "true", "Interval": "10s"`: {Kind: local.KindScript, Args: []string{"/bin/sh", "-c", "true"}, Interval: interval},
		`"DockerContainerID": "c", "Args": ["true"], "Interval": "10s"`: {
			Kind: local.KindDocker, Target: "c", Args: []string{"true"}, Interval: interval},
		`"DockerContainerID": "c", "Shell": "/bin/bash", "Script": "true", "Interval": "10s"`: {
			Kind: local.KindDocker, Target: "c", Args: []string{"/bin/bash", "-c", "true"}, Interval: interval},
		`"TCP": "a:1", "Interval": "10s"`:      {Kind: local.KindTCP, Target: "a:1", Interval: interval},
		`"UDP": "a:1", "Interval": "10s"`:      {Kind: local.KindUDP, Target: "a:1", Interval: interval},
		`"AliasService": "web"`:                {Kind: local.KindAlias, Target: "web"},
		`"GRPC": "a:1/svc", "Interval": "10s"`: {Kind: local.KindGRPC, Target: "a:1/svc", Interval: interval},
		`"GRPC": "a:1", "GRPCUseTLS": true, "TLSServerName": "n", "Interval": "10s"`: {
			Kind: local.KindGRPC, Target: "a:1", Interval: interval, TLS: local.TLS{Use: true, ServerName: "n"}},
		`"H2PING": "a:1", "TLSSkipVerify": true, "Interval": "10s"`: {
			Kind: local.KindH2Ping, Target: "a:1", Interval: interval, TLS: local.TLS{Use: true, SkipVerify: true}},
		`"H2PING": "a:1", "H2PingUseTLS": false, "Interval": "10s"`: {
			Kind: local.KindH2Ping, Target: "a:1", Interval: interval},
		`"HTTP": "http://a", "DisableRedirects": true, "Method": "PUT", "Body": "b", "Header": {"A": ["b"]}, "Interval": "10s", "Timeout": "1s"`: {
			Kind: local.KindHTTP, Target: "http://a", Interval: interval, Timeout: time.Second,
			Request: local.Request{Method: "PUT", Body: "b", Header: map[string][]string{"A": {"b"}}, NoRedirect: true}},
	} {
		var def api.CheckDefinition
		if err := json.Unmarshal([]byte("{"+body+"}"), &def); err != nil {
			t.Errorf("%s: %v", body, err)
			continue
		}
		got, err := probeFrom(def)
		if err != nil {
			t.Errorf("%s: %v", body, err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: -want +got\n%s", body, diff)
		}
	}
	for _, def := range []api.CheckDefinition{{}, {Probe: api.Probe{TCP: "a:1", UDP: "a:1"}}} {
		if _, err := probeFrom(def); err == nil || !strings.Contains(err.Error(), "exactly one") {
			t.Errorf("probeFrom(%+v) = %v, want an error about the number of kinds", def, err)
		}
	}
}
