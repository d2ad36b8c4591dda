// Package trust decides whom an agent talks to, and encrypts its connections.
//
// An agent can prove that it belongs to the cluster in two ways: with a
// certificate from the cluster's CA, or with the gossip key. Both use the same
// handshake on the server port:
//
//	caller                                       server
//	  | -- 'T' ------------------------------------> |
//	  | <============== TLS 1.3 ===================> |  each shows its certificate, if it has one
//	  | -- protocol (1 byte), proof (32 bytes) ----> |  the server applies its Rule
//	  | <- proof (32 bytes), frame with a refusal -- |  an empty frame admits the caller
//	  | <============ the protocol ================> |
//
// A proof is an HMAC of a secret that only the two ends of this TLS session
// share (channel binding, as in RFC 9266), under a key derived from the gossip
// key. Somebody in the middle has two sessions with two secrets, so a proof
// from one is worthless in the other. The caller uses its primary key. The
// server tries all its keys and answers with the one that fits, so keys can be
// rotated as for gossip. Without a key, the proof is all zeros.
//
// The caller sends nothing more until it has checked the server: its
// certificate with verify_outgoing, and otherwise its proof.
//
// # Revocation
//
// Both ends keep what the other has proved, and so does the HTTPS port.
// [Policy.Run] repeats each connection's admission check against the present keys,
// CAs, settings and time, and closes the connection if it fails.
//
// # Agents that speak only plain text
//
// An agent that has a key says so in gossip ([Tag]). Only a live member without
// that tag is called in plain text, and a server with a key accepts plain text
// only while there is such a member. Gossip is authenticated, so a stranger can
// cause neither. A failed handshake never leads to plain text.
package trust
