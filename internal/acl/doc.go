// Package acl implements access control decisions. It performs no I/O and reads no
// clock: the same rules and the same request always produce the same decision and
// reason.
//
//	rules, _ := acl.Parse(`policy "app"`, `key_prefix "app/" { policy = "write" }`)
//	d := acl.Decide([]*acl.Ruleset{rules}, false, acl.Key.Write("app/color"))
//	d.Allow    // true
//	d.Reason() // the rule key_prefix "app/" = write of policy "app" applies
//
// A request carries a secret. The replicated [State] resolves the secret to an
// [Identity], which holds the rules that apply in this datacenter:
//
//	secret --> token --+--> policies ------------------+
//	                   +--> identities and templates --+--> rules --> Decide
//	                   +--> roles --> both of these ---+
//
// The files, in reading order:
//
//   - rules.go, parse.go: the rule language
//   - decide.go: rule precedence
//   - caller.go: permission errors
//   - catalog.go: the permissions that catalog operations require
//   - token.go, policy.go, method.go, templates.go: the stored objects
//   - state.go, command.go, snapshot.go: the store
//   - resolve.go: resolving a secret to its rules
//   - cache.go: limits on the age of cached permissions, and the token cache for agents
//     without replicated state
//   - replicate.go: replication to secondary datacenters
//
// Package access connects this package to the clock, files and the network.
//
// Invariants:
//
//   - No error contains a secret. Secrets are looked up by their SHA-256 digest, so
//     lookup timing reveals nothing about them.
//   - The built-in policies and the anonymous token always exist.
//   - A stored row is immutable. Commands replace rows instead of modifying them.
package acl
