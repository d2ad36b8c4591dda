package localcatalog

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"praetor/catalog"
)

// The test compares isHostPort with net.SplitHostPort, which a core package may not
// import.
func TestIsHostPortMatchesSplitHostPort(t *testing.T) {
	for _, s := range []string{
		"localhost:80", "10.0.0.1:80", "[::1]:80", "[fe80::1%eth0]:80", ":80", "a.b:65535",
		"", "localhost", "localhost:", "::1:80", "[::1]80", "[::1:80", "::1]:80", "a:b:80", "[[::1]]:80",
	} {
		_, _, err := net.SplitHostPort(s)
		_, port, _ := net.SplitHostPort(s)
		n, portErr := strconv.Atoi(port)
		want := err == nil && portErr == nil && n > 0 && n < 65536
		if got := isHostPort(s); got != want {
			t.Errorf("isHostPort(%q) = %v, want %v", s, got, want)
		}
	}
	for _, s := range []string{"a:0", "a:65536", "a:http", "a:-1", "a b:80", "http://a:80"} {
		if isHostPort(s) {
			t.Errorf("isHostPort(%q) = true, want false", s)
		}
	}
}

func TestMetaSizeLimits(t *testing.T) {
	for _, c := range []struct {
		key, value int // bytes
		valid      bool
	}{
		{1, 0, true}, {128, 512, true}, {0, 1, false}, {129, 1, false}, {1, 513, false},
	} {
		def := Service{Spec: catalog.Service{Service: "web", Meta: map[string]string{
			"fine": "", strings.Repeat("k", c.key): strings.Repeat("v", c.value)}}}
		if _, _, err := def.Normalized(); (err == nil) != c.valid {
			t.Errorf("Normalized with a %d-byte key and a %d-byte value: unexpected result %v", c.key, c.value, err)
		}
	}
}

// A write that the catalog always rejects would be retried forever.
func TestDefinitionsRejectedByCatalogAreInvalid(t *testing.T) {
	ttl := Probe{Kind: KindTTL, TTL: 1}
	for name, def := range map[string]Service{
		"name":           {Spec: catalog.Service{Service: "web\x01"}},
		"tag":            {Spec: catalog.Service{Service: "web", Tags: []string{"a\x01"}}},
		"long tag":       {Spec: catalog.Service{Service: "web", Tags: []string{strings.Repeat("a", catalog.MaxName+1)}}},
		"meta key":       {Spec: catalog.Service{Service: "web", Meta: map[string]string{"k\x01": ""}}},
		"tagged address": {Spec: catalog.Service{Service: "web", TaggedAddresses: map[string]catalog.ServiceAddress{"lan": {Port: -1}}}},
		"check":          {Spec: catalog.Service{Service: "web"}, Checks: []Check{{ID: "c\xff", Probe: ttl}}},
	} {
		if _, _, err := def.Normalized(); err == nil {
			t.Errorf("%s: Normalized succeeded, want an error", name)
		}
	}
	valid := Service{Spec: catalog.Service{Service: "web", Tags: []string{"ä b"}}, Checks: []Check{{Probe: ttl}}}
	if _, _, err := valid.Normalized(); err != nil {
		t.Error(err)
	}
}

func TestIsDNSLabel(t *testing.T) {
	const long = "a23456789012345678901234567890123456789012345678901234567890123"
	for s, want := range map[string]bool{
		"web": true, "WEB-1": true, "1": true, long: true,
		"": false, long + "4": false, "-a": false, "a-": false, "a.b": false, "a_b": false, "a b": false, "\u00e9": false,
	} {
		if got := IsDNSLabel(s); got != want {
			t.Errorf("IsDNSLabel(%q) = %v, want %v", s, got, want)
		}
	}
}

func TestExcessiveOutputLimitIsLoweredWithWarning(t *testing.T) {
	def := Check{ID: "c", Probe: Probe{Kind: KindTTL, TTL: 1}, Policy: Policy{OutputMax: catalog.MaxOutput + 1}}
	got, warnings, err := def.Normalized()
	if err != nil || len(warnings) != 1 || got.Policy.OutputMax != catalog.MaxOutput {
		t.Errorf("OutputMax = %d, warnings = %v, error = %v; want MaxOutput, one warning, nil", got.Policy.OutputMax, warnings, err)
	}
	def.Policy.OutputMax = -1
	if _, _, err := def.Normalized(); err == nil {
		t.Error("Normalized accepted a negative OutputMax")
	}
}
