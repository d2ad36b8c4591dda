// Package trust authenticates an agent's peers and encrypts its connections.
//
// An agent can prove that it belongs to the cluster in two ways: with a
// certificate from the cluster's CA, or with the gossip key. Both use the same
// handshake on the server port:
//
//	caller                                       server
//	  | -- 'T' ------------------------------------> |
//	  | <============== TLS 1.3 ===================> |  each presents its certificate, if any
//	  | -- protocol (1 byte), proof (32 bytes) ----> |  the server applies its Rule
//	  | <- proof (32 bytes), rejection frame ------- |  an empty frame admits the caller
//	  | <============ the protocol ================> |
//
// A proof is an HMAC of a secret that only the two ends of this TLS session
// share (channel binding, as in RFC 9266), under a key derived from the gossip
// key. A man in the middle has two sessions with different secrets, so a proof
// from one is useless in the other. The caller uses its primary key. The server
// tries all its keys and responds using the one that matches, so keys can be
// rotated in the same way as for gossip. Without a key, the proof is all zeros.
//
// The caller sends nothing more until it has verified the server: by its
// certificate if verify_outgoing is set, and by its proof otherwise.
//
// # Revocation
//
// Both ends of a connection to the server port retain the credentials that the peer
// proved. The HTTPS port does the same for its clients. [Policy.Run] repeats each
// connection's admission check against the current keys, CAs, settings and time, and
// closes the connection if the check fails.
//
// # Agents that support only plaintext
//
// An agent that has a key advertises this in gossip ([Tag]). An agent uses
// plaintext only to call a live member without that tag, and a server with a key
// accepts plaintext only while such a member exists. Gossip is authenticated, so
// an outsider cannot trigger either case. A failed handshake never falls back to
// plaintext.
package trust
