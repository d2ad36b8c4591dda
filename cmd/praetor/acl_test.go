package main

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"praetor/internal/dev/script"
)

// TestACLCommands runs each script in testdata/acl against a real agent with a default
// policy of deny. The scripts have the same format as those of TestScripts. Random IDs
// are shown as <1>, <2> and so on, and later commands can refer to them that way.
// Additional verbs:
//
//	file NAME       writes its input to a file
//	env NAME VALUE  sets an environment variable
//	issuer          writes ci.json for an auth method, and a JWT whose claims are its input
//	mode NAME       prints a file's permissions
func TestACLCommands(t *testing.T) {
	scripts, _ := filepath.Abs("testdata/acl")
	script.RunDir(t, scripts, "*.txt", func(t *testing.T) func(script.Command) string {
		p := startDevAgent(t, `-hcl=acl { enabled = true, default_policy = "deny" }`)
		t.Setenv("CONSUL_HTTP_ADDR", p.IP)
		t.Setenv("CONSUL_HTTP_TOKEN", "")
		t.Setenv("CONSUL_HTTP_TOKEN_FILE", "")
		d, ids := &workDir{t: t, dir: t.TempDir()}, randomIDs{}
		t.Chdir(d.dir)
		return func(c script.Command) string {
			switch c.Verb {
			case "file":
				d.write(c.Arg(0), ids.expand(c.Input))
			case "env":
				t.Setenv(c.Arg(0), ids.expand(c.Arg(1)))
			case "issuer":
				d.issueJWT(c.Input)
			case "mode":
				info, err := os.Stat(c.Arg(0))
				if err != nil {
					return err.Error()
				}
				return info.Mode().String()
			default:
				var out bytes.Buffer
				if code := run(t.Context(), mapToStrings(c.Args, ids.expand),
					newStreams(strings.NewReader(c.Input), &out, &out)); code != 0 {
					fmt.Fprintln(&out, "exit", code)
				}
				return ids.replaceIDs(out.String())
			}
			return ""
		}
	})
}

// randomIDs maps each random ID that a command has printed to its placeholder.
type randomIDs map[string]string

var (
	printedIDPattern    = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	varyingFieldPattern = regexp.MustCompile(`((?:Time|Hash|[iI]ndex)"?: +).*`)
	usagePattern        = regexp.MustCompile(`Usage: .*\nRun .*\n`)
)

func (ids randomIDs) replaceIDs(out string) string {
	out = varyingFieldPattern.ReplaceAllString(usagePattern.ReplaceAllString(out, ""), "$1...")
	return printedIDPattern.ReplaceAllStringFunc(out, func(id string) string {
		// Built-in IDs are not random, so keep them.
		if strings.Contains(id, "-0000-0000-0000-") {
			return id
		}
		if ids[id] == "" {
			ids[id] = fmt.Sprintf("<%d>", len(ids)+1)
		}
		return ids[id]
	})
}

func (ids randomIDs) expand(s string) string {
	for id, placeholder := range ids {
		s = strings.ReplaceAll(s, placeholder, id)
	}
	return s
}

func (d *workDir) issueJWT(claims string) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, _ := x509.MarshalPKIXPublicKey(key.Public())
	d.write("ci.json", fmt.Sprintf(`{"JWTValidationPubKeys": [%q], "JWTSupportedAlgs": ["EdDSA"], "ClaimMappings": {"sub": "name"}}`,
		pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg": "EdDSA"}`)) + "." + encode([]byte(claims))
	d.write("jwt", signed+"."+encode(ed25519.Sign(key, []byte(signed))))
}
