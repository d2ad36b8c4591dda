package definition

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/api"
	"praetor/internal/localcatalog"
)

func TestDefinitionFieldsDetermineCheckKind(t *testing.T) {
	interval := 10 * time.Second
	for body, want := range map[string]localcatalog.Probe{
		`"TTL": "10s"`:                        {Kind: localcatalog.KindTTL, TTL: interval},
		`"Args": ["true"], "Interval": "10s"`: {Kind: localcatalog.KindScript, Args: []string{"true"}, Interval: interval},
		`"Script": "true", "Interval": "10s"`: {Kind: localcatalog.KindScript, Args: []string{"/bin/sh", "-c", "true"}, Interval: interval},
		`"DockerContainerID": "c", "Args": ["true"], "Interval": "10s"`: {
			Kind: localcatalog.KindDocker, Target: "c", Args: []string{"true"}, Interval: interval},
		`"DockerContainerID": "c", "Shell": "/bin/bash", "Script": "true", "Interval": "10s"`: {
			Kind: localcatalog.KindDocker, Target: "c", Args: []string{"/bin/bash", "-c", "true"}, Interval: interval},
		`"TCP": "a:1", "Interval": "10s"`:      {Kind: localcatalog.KindTCP, Target: "a:1", Interval: interval},
		`"UDP": "a:1", "Interval": "10s"`:      {Kind: localcatalog.KindUDP, Target: "a:1", Interval: interval},
		`"AliasService": "web"`:                {Kind: localcatalog.KindAlias, Target: "web"},
		`"GRPC": "a:1/svc", "Interval": "10s"`: {Kind: localcatalog.KindGRPC, Target: "a:1/svc", Interval: interval},
		`"GRPC": "a:1", "GRPCUseTLS": true, "TLSServerName": "n", "Interval": "10s"`: {
			Kind: localcatalog.KindGRPC, Target: "a:1", Interval: interval, TLS: localcatalog.TLS{Use: true, ServerName: "n"}},
		`"H2PING": "a:1", "TLSSkipVerify": true, "Interval": "10s"`: {
			Kind: localcatalog.KindH2Ping, Target: "a:1", Interval: interval, TLS: localcatalog.TLS{Use: true, SkipVerify: true}},
		`"H2PING": "a:1", "H2PingUseTLS": false, "Interval": "10s"`: {
			Kind: localcatalog.KindH2Ping, Target: "a:1", Interval: interval},
		`"HTTP": "http://a", "DisableRedirects": true, "Method": "PUT", "Body": "b", "Header": {"A": ["b"]}, "Interval": "10s", "Timeout": "1s"`: {
			Kind: localcatalog.KindHTTP, Target: "http://a", Interval: interval, Timeout: time.Second,
			Request: localcatalog.Request{Method: "PUT", Body: "b", Header: map[string][]string{"A": {"b"}}, NoRedirect: true}},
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
