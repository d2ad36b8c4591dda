// Package keyring encrypts gossip with keys that all members share. Other programs may
// import it.
//
// A ring holds several AES keys. The primary key encrypts and any key can decrypt, so
// keys can be rotated while the cluster is running. The package has no side effects:
// the caller supplies nonces, and a [Ring] is immutable.
//
// # Use
//
//	ring, err := keyring.New(key)
//	c := keyring.Context{Label: "dc1", Kind: keyring.Datagram}
//	b := ring.Seal(nil, c, nonce, plain)   // a new nonce from crypto/rand each time
//	plain, nonce, err := ring.Open(c, b)
//
//	next, err := ring.Do(keyring.Request{Op: keyring.Install, Key: newKey})
//
// # Format
//
//	0         1      2                14
//	+---------+------+----------------+------ ... ------+-------------------+
//	| version | kind | nonce          | AES-GCM of the  | authentication    |
//	| = 0x81  |      | (12 bytes)     | message         | tag (16 bytes)    |
//	+---------+------+----------------+------ ... ------+-------------------+
//
// Encryption adds Overhead bytes. An unencrypted message starts with its version, which
// is a small number, so 0x81 identifies an encrypted message.
//
// The [Context] is authenticated with the message but not sent:
//
//	version | kind | label (length and bytes) | nonce of the previous message
//
// As a result, a cluster rejects messages from another cluster that has the same key, a
// datagram cannot be passed off as part of a stream, and each message on a stream is
// bound to the one that it responds to. Only the first two bytes are interpreted before
// a message is authenticated.
//
// A request to list or change a ring (Kind Control) and its reply are encoded as:
//
//	request  operation (u8) | key (length and bytes; none to list)
//	reply    error (string, "" for none) | count | keys, the primary first
//
// These requests use a dedicated stream, on which the first request can only list the
// keys. The responder picks a fresh nonce for its reply, and the second request is
// bound to that nonce, so an attacker cannot record a ring change and replay it later.
//
// [Removals] records which keys were removed. It has the same encoding on disk and on
// the wire:
//
//	version = 1 | count | for each key: digest (length and 16 bytes), changes (uvarint)
//
// # Invariants
//
//   - The primary key is in the ring and is never removed.
//   - A ring has 1 to MaxKeys keys, so a forged message costs at most that many
//     decryption attempts.
//   - A [Key] prints as a placeholder with every fmt verb, so it cannot leak into logs
//     or errors by accident. Only Encode reveals it.
//   - Authentication tags are compared in constant time, by crypto/cipher.
//
// # Limits
//
// Nonces are random. After the members have together sealed 2^32 messages with one key,
// the probability of a nonce collision is 2^-33, and NIST SP 800-38D, section 8.3,
// permits no more messages. A cluster of 1000 members that each send one message per
// second reaches that limit in 50 days. Rotate keys before then.
//
// A new key is sent encrypted with the old one. Rotation therefore limits how much data
// is sealed with one key, but does not lock out an attacker who knows the old key and
// has recorded the change. To do that, distribute the new key to each agent out of
// band.
//
// An attacker can replay messages. A recently seen datagram is recognized by its nonce;
// see [Recent]. An older datagram is authentic and is accepted, but the protocol makes
// it harmless: an ack applies only to its sequence number, and a claim about a member
// applies only above the known incarnation. A member that left and was reaped may
// reappear until it is detected as dead.
package keyring
