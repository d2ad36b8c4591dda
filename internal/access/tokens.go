package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"unicode"

	"praetor/internal/header"
)

// A Purpose identifies one of the agent's own tokens. It is the token's key under
// acl.tokens.
type Purpose string

// The purposes.
const (
	// requests without a token; fallback for the next three
	Default Purpose = "default"
	Agent   Purpose = "agent" // registering the agent's node in the catalog
	DNS     Purpose = "dns"   // DNS queries
	// registering services and checks from config files
	ServiceRegistration Purpose = "config_file_service_registration"
	Recovery            Purpose = "agent_recovery"     // using the agent's own endpoints without a server
	Replication         Purpose = "replication"        // replicating from the primary datacenter
	InitialManagement   Purpose = "initial_management" // created at bootstrap with all permissions
)

// PurposeByName maps each token name accepted by the HTTP API, including aliases, to its
// purpose.
var PurposeByName = map[string]Purpose{
	"default": Default, "acl_token": Default, "agent": Agent, "acl_agent_token": Agent,
	"dns": DNS, string(ServiceRegistration): ServiceRegistration,
	"agent_recovery": Recovery, "agent_master": Recovery, "acl_agent_master_token": Recovery,
	"replication": Replication, "acl_replication_token": Replication,
}

// Secrets holds an agent's tokens. Its String method hides the values.
type Secrets map[Purpose]string

func (Secrets) String() string { return "(hidden)" }

// CheckSecret returns an error if secret cannot be a valid token secret.
func CheckSecret(secret string) error {
	if len(secret) > maxSecretLen || strings.ContainsFunc(secret, unicode.IsControl) {
		return errors.New("a token must be a single line of at most 512 bytes")
	}
	return nil
}

const maxSecretLen = 512

// Tokens holds the agent's own tokens. Tokens set over HTTP override those in the
// configuration.
type Tokens struct {
	Node     string
	Persist  func([]byte) error // saves the tokens set over HTTP; if nil, they are lost on exit
	OnChange func()             // may be nil

	mu                    sync.RWMutex
	configured, overrides Secrets
}

// Restore loads the data last passed to Persist. Malformed data is an error, because a
// lost token would silently be replaced by the configured or default token.
func (t *Tokens) Restore(data []byte) error {
	var found map[Purpose]*string
	intact := json.Unmarshal(data, &found) == nil && found != nil
	for _, secret := range found { // unordered: all must pass
		intact = intact && secret != nil && CheckSecret(*secret) == nil && *secret == strings.TrimSpace(*secret)
	}
	if !intact || json.Unmarshal(data, &t.overrides) != nil { // the JSON error could quote a secret
		return errors.New("the contents are not a JSON object of tokens")
	}
	return nil
}

// Configure sets the tokens from the configuration. A token that was set over HTTP
// remains in effect unless a reload changes the same token in the configuration.
func (t *Tokens) Configure(configured Secrets) error {
	return t.update(func(overrides Secrets) {
		for p := range overrides {
			if t.configured != nil && t.configured[p] != configured[p] {
				delete(overrides, p)
			}
		}
		t.configured = Secrets{}
		maps.Copy(t.configured, configured)
	})
}

// Set overrides a token. An empty secret clears it.
func (t *Tokens) Set(p Purpose, secret string) error {
	return t.update(func(overrides Secrets) { overrides[p] = secret })
}

func (t *Tokens) update(edit func(overrides Secrets)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	overrides, configured := Secrets{}, t.configured
	maps.Copy(overrides, t.overrides)
	edit(overrides)
	same := maps.Equal(overrides, t.overrides)
	if t.Persist != nil && !same {
		data, _ := json.Marshal(overrides) // cannot fail for a map of strings
		if err := t.Persist(data); err != nil {
			t.configured = configured // so that the next reload sees the change again
			return fmt.Errorf("persist the agent's tokens: %w", err)
		}
	}
	t.overrides = overrides
	if t.OnChange != nil && !(same && maps.Equal(configured, t.configured)) {
		t.OnChange()
	}
	return nil
}

// For returns the token for a purpose.
func (t *Tokens) For(p Purpose) Credential {
	t.mu.RLock()
	secret, ok := t.overrides[p]
	if !ok {
		secret = t.configured[p]
	}
	t.mu.RUnlock()
	switch {
	case secret != "":
		return Credential{secret, "acl.tokens." + string(p) + " of agent " + t.Node}
	case p == Agent || p == DNS || p == ServiceRegistration:
		return t.For(Default)
	}
	return Credential{}
}

// WithDefaultToken returns a handler that adds the default token to requests without a
// token. Use it only on the agent's HTTP ports. A request forwarded by another agent
// already has that agent's default token.
func (t *Tokens) WithDefaultToken(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c := t.For(Default); c.Secret != "" && CredentialOf(r).Secret == "" {
			r = c.ApplyTo(r)
		} else if r.Header.Get(header.TokenOrigin) != "" { // only agents may set the origin header
			r = Credential{Secret: CredentialOf(r).Secret}.ApplyTo(r)
		}
		h.ServeHTTP(w, r)
	})
}
