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
)

// Purpose says what an agent uses one of its own tokens for. It is the key
// under acl.tokens.
type Purpose string

// The purposes.
const (
	Default     Purpose = "default"                          // requests without a token, and in the place of the next three
	Agent       Purpose = "agent"                            // its node in the catalog
	DNS         Purpose = "dns"                              // DNS questions
	Files       Purpose = "config_file_service_registration" // services and checks from files
	Recovery    Purpose = "agent_recovery"                   // opens the agent's own endpoints without a server
	Replication Purpose = "replication"                      // copies from the primary datacenter
	Initial     Purpose = "initial_management"               // is created with all rights
)

// Settable are the tokens that can be set over HTTP, by all their names.
var Settable = map[string]Purpose{
	"default": Default, "acl_token": Default, "agent": Agent, "acl_agent_token": Agent, "dns": DNS, string(Files): Files,
	"agent_recovery": Recovery, "agent_master": Recovery, "acl_agent_master_token": Recovery,
	"replication": Replication, "acl_replication_token": Replication,
}

// Secrets are an agent's tokens. They print without their values.
type Secrets map[Purpose]string

func (Secrets) String() string { return "(hidden)" }

// CheckSecret returns an error for text that no token can have.
func CheckSecret(secret string) error {
	if len(secret) > maxSecret || strings.ContainsFunc(secret, unicode.IsControl) {
		return errors.New("a token is one line of at most 512 bytes")
	}
	return nil
}

const maxSecret = 512

// Tokens are the agent's own tokens: those of its configuration, and above them
// those that were set over HTTP.
type Tokens struct {
	Node    string
	Persist func([]byte) error // makes the tokens that were set durable; nil: they end with the agent
	Changed func()             // may be nil

	mu                    sync.RWMutex
	configured, overrides Secrets
}

// Restore takes what Keep was last given. Anything else is an error: a token that is
// lost would be replaced by the configured or the default one.
func (t *Tokens) Restore(data []byte) error {
	var found map[Purpose]*string
	intact := json.Unmarshal(data, &found) == nil && found != nil
	for _, secret := range found { // unordered: all must pass
		intact = intact && secret != nil && CheckSecret(*secret) == nil && *secret == strings.TrimSpace(*secret)
	}
	if !intact || json.Unmarshal(data, &t.overrides) != nil { // its error may quote a secret
		return errors.New("it is not a JSON object of tokens")
	}
	return nil
}

// Configure takes the tokens of the configuration. A token that was set over
// HTTP stays, unless a reload has changed the same one in the configuration.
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

// Set sets a token. "" clears it.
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
		data, _ := json.Marshal(overrides) // strings always can
		if err := t.Persist(data); err != nil {
			t.configured = configured // so that the next reload sees the change again
			return fmt.Errorf("keep the agent's tokens: %w", err)
		}
	}
	t.overrides = overrides
	if t.Changed != nil && !(same && maps.Equal(configured, t.configured)) {
		t.Changed()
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
	case p == Agent || p == DNS || p == Files:
		return t.For(Default)
	}
	return Credential{}
}

// ForUsers gives the default token to requests that have none. It is for the
// agent's HTTP ports only: a request that another agent forwards has passed there.
func (t *Tokens) ForUsers(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c := t.For(Default); c.Secret != "" && CredentialOf(r).Secret == "" {
			r = c.ApplyTo(r)
		} else if r.Header.Get(headerOrigin) != "" { // only an agent may call a token its own
			r = Credential{Secret: CredentialOf(r).Secret}.ApplyTo(r)
		}
		h.ServeHTTP(w, r)
	})
}
