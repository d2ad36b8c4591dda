// Package access authenticates requests. It connects package acl, which makes the
// authorization decisions, to the clock, files and other agents.
//
//	caller, err := guard.Caller(ctx, access.CredentialOf(r), nil)
//	if err == nil {
//		err = caller.Require(acl.Key.Read("app/color"))
//	}
//
// How a token is resolved depends on the kind of agent:
//
//	client agent             queries a server and caches the result
//	server                   reads its own state
//	server in a secondary    reads its replicated tokens, or queries the primary and caches the result
//
// The files:
//
//   - credential.go: passing secrets in requests and contexts
//   - tokens.go: the agent's own tokens
//   - guard.go: resolving a secret to a caller
//   - memo.go: reusing resolved tokens until the ACL state changes
//   - remote.go: resolving tokens through another agent
//   - leadertasks.go: creating the initial token and deleting expired tokens
//   - replication.go: replicating from the primary datacenter
//
// Package login verifies the JWTs of programs that log in.
package access
