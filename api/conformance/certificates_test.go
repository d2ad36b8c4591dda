package conformance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/dev/process"
)

// writeCertificates creates the files that the library's TLS tests read, which are not
// included in its module.
func writeCertificates(t *testing.T, dir string) {
	t.Helper()
	srcDir := t.TempDir()
	for _, line := range []string{"tls ca create", "tls cert create -server -additional-dnsname=consul.test", "tls cert create -cli"} {
		if _, err := process.Output(t.Context(), srcDir, praetorBinary(t), strings.Fields(line)...); err != nil {
			t.Fatal(err)
		}
	}
	for from, names := range map[string][]string{
		"consul-agent-ca.pem":         {"client_certs/rootca.crt", "hostname/CertAuth.crt", "ca_path/ca.crt"},
		"dc1-server-consul-0.pem":     {"client_certs/server.crt"},
		"dc1-server-consul-0-key.pem": {"client_certs/server.key"},
		"dc1-cli-consul-0.pem":        {"client_certs/client.crt", "hostname/Alice.crt"},
		"dc1-cli-consul-0-key.pem":    {"client_certs/client.key", "hostname/Alice.key"},
	} {
		for _, name := range names {
			to := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.Link(filepath.Join(srcDir, from), to); err != nil {
				t.Fatal(err)
			}
		}
	}
}
