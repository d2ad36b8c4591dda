// Package conformance tests Praetor with HashiCorp's Consul client library. It
// exercises every call except those for the service mesh, ACLs and Consul Enterprise,
// through three servers and a client agent. It also runs the library's locks against
// those of praetor/api/client. The package contains only tests and is not meant to be
// imported.
//
//	cd api/conformance && go test ./...
//
// It is a separate module so that Praetor does not depend on the library or its
// dependencies.
package conformance
