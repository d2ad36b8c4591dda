package security

import "strings"

// A Mode is a set of security requirements. The values are stored in the log.
type Mode uint8

// The requirements, with the settings that they come from.
const (
	Tokens      Mode = 1 << iota // acl.enabled
	Deny                         // acl.default_policy = "deny"; implies Tokens
	Key                          // encrypt_verify_incoming, with a gossip key
	Certificate                  // verify_incoming
	ServerName                   // verify_incoming and verify_server_hostname
	KeyInstead                   // verify_incoming and auto_encrypt: clients may present the key instead

	// ACL and Transport are the requirements on requests and on connections.
	ACL       = Tokens | Deny
	Transport = Key | Certificate | ServerName | KeyInstead
)

// letters and names have one element for each requirement, in order.
const letters = "tdkcna"

var names = [len(letters)]string{
	"acl.enabled", "default_policy=deny", "encrypt_verify_incoming", "verify_incoming", "verify_server_hostname",
	"auto_encrypt",
}

// Has reports whether m includes all requirements of other.
func (m Mode) Has(other Mode) bool { return m&other == other }

// If returns m if cond is true, and otherwise no requirements.
func (m Mode) If(cond bool) Mode {
	if cond {
		return m
	}
	return 0
}

// String lists the settings that m stands for, or returns "none".
func (m Mode) String() string {
	var list []string
	for i, name := range names {
		if m.Has(1 << i) {
			list = append(list, name)
		}
	}
	if list == nil {
		return "none"
	}
	return strings.Join(list, ", ")
}

// Letters returns the short form of m that gossip tags and files use, such as "tdk".
func (m Mode) Letters() string {
	var b []byte
	for i := range len(letters) {
		if m.Has(1 << i) {
			b = append(b, letters[i])
		}
	}
	return string(b)
}

// ParseLetters is the inverse of Letters. It skips letters that it does not know.
func ParseLetters(s string) (m Mode) {
	for i := range len(letters) {
		m |= Mode(1 << i).If(strings.IndexByte(s, letters[i]) >= 0)
	}
	return m
}

// Settings are the requirements in one server's configuration.
type Settings struct {
	Mode Mode
	// ACLUnset means that the configuration neither enables nor disables ACLs. That may be an
	// oversight, so it does not count as turning them off.
	ACLUnset bool `json:",omitempty"`
}

// turnsOff reports whether the settings deliberately omit a requirement.
func (s Settings) turnsOff(r Mode) bool { return !s.Mode.Has(r) && !(s.ACLUnset && ACL.Has(r)) }

// related returns the ACL requirements of s if r is one, and otherwise the others. It ignores
// ACLUnset, which an upgrade from a62e9952 can change by itself.
func (s Settings) related(r Mode) Mode {
	if ACL.Has(r) {
		return s.Mode & ACL
	}
	return s.Mode & Transport
}

// MustRefuse reports whether a server with these settings must serve no data in a cluster with
// the given mode. A server can follow the other requirements, but it cannot check tokens
// without its own ACL settings, which name the primary datacenter.
//
// A server that explicitly disables ACLs may serve while the cluster allows by default. That
// is how ACLs are turned off without downtime.
func (s Settings) MustRefuse(mode Mode) bool {
	return !s.Mode.Has(Tokens) && (mode.Has(Deny) || s.ACLUnset && mode.Has(Tokens))
}

// ACLAdvice returns the settings with which a server can enforce m. It includes the default
// policy, because a quorum that enabled ACLs without it would open the cluster.
func (m Mode) ACLAdvice() string {
	if m.Has(Deny) {
		return `'acl.enabled = true' and 'acl.default_policy = "deny"'`
	}
	return "'acl.enabled = true'"
}

// Admits reports whether a cluster should add a new server. It should not if that server would
// have to refuse, or if the server's vote could make one of the voters refuse.
func (r Record) Admits(newcomer Settings) bool {
	for _, v := range r.Voters {
		if !v.MustRefuse(r.Mode) && v.MustRefuse(newcomer.Mode&Deny) {
			return false
		}
	}
	return !newcomer.MustRefuse(r.Mode)
}
