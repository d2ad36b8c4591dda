// Package pki creates, reads and verifies a cluster's X.509 certificates.
//
//	ca, err := pki.NewCA(pki.Request{Name: "Agent CA", Lifetime: 5 * year})
//	server, err := pki.Issue(ca, pki.Request{Name: pki.ServerName("dc1", "consul"), Lifetime: year})
//	cert, key, err := pki.Encode(server)
//
// Keys are ECDSA P-256 and files are PEM, so Consul and Praetor can use each
// other's certificates and certificate authorities (CAs).
package pki
