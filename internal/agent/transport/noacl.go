package transport

import (
	"errors"
	"net/http"

	"praetor/internal/header"
)

var errNoACL = errors.New("this agent has default_policy deny, but the server does not check tokens; start the server with -secure or " +
	"acl.enabled = true, or remove this agent's acl and secure settings and restart it with 'acl.enabled = false'")

// RequireACLs makes the agent use only servers that check tokens. Call it before the
// first request.
func (s *Servers) RequireACLs() { s.needsACL = true }

// WithoutACLs wraps the handler of a server that does not check tokens. It rejects
// agents that require ACLs, and rejects all agents while check returns an error.
func WithoutACLs(check func() error, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := check()
		if err == nil && r.Header[header.NeedsACL] != nil {
			err = errNoACL
		}
		if err != nil {
			w.Header().Set(header.Cluster, "0")
			w.Header().Set(header.Rejected, err.Error())
			http.Error(w, err.Error(), http.StatusMisdirectedRequest)
			return
		}
		h.ServeHTTP(w, r)
	})
}
