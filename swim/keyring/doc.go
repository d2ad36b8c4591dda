// Package keyring encrypts gossip with keys that all members share.
//
// A ring holds several AES keys. One of them encrypts, and all of them decrypt.
// So the keys can be changed while the cluster runs. The package is pure: the
// caller passes nonces in, and a [Ring] never changes.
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
// This is Overhead bytes longer than the message. The first byte of an
// unencrypted message is its version, which is small. So 0x81 marks an encrypted
// one.
//
// The [Context] is authenticated with the message but not sent:
//
//	version | kind | label (length and bytes) | nonce of the message before
//
// So a message of one cluster is not accepted by another that has the same key.
// A datagram cannot be passed off as part of a stream. And on a stream each
// message is bound to the one that it answers. Only the first two bytes are read
// before the message is authenticated.
//
// A request to list or change a ring (Kind Control) and its reply are:
//
//	request  operation (u8) | key (length and bytes; none to list)
//	reply    error (string, "" for none) | count | keys, the primary first
//
// Requests have a stream of their own. The first request on it can only list the
// keys. The member that answers draws a new nonce for its reply, and the second
// request is bound to that nonce. So nobody can record a change of the ring and
// replay it later.
//
// A [History] records which keys were removed, on disk and between members:
//
//	version = 1 | count | for each key: digest (length and 16 bytes), changes (uvarint)
//
// # Invariants
//
//   - The primary key is in the ring and is never removed.
//   - A ring has 1 to MaxKeys keys. So a forged message costs at most that many
//     attempts to decrypt it.
//   - A [Key] prints as a placeholder with every verb, so it cannot get into logs
//     and errors by accident. Only Encode shows it.
//   - Comparing tags takes the same time whatever they are: crypto/cipher does it.
//
// # Limits
//
// Nonces are random. When all members together have sealed 2^32 messages with one
// key, the probability that two had the same nonce is 2^-33. NIST SP 800-38D, 8.3,
// allows no more. A cluster of 1000 members that each send one message a second
// reaches that number after 50 days. Change keys before that.
//
// A new key travels encrypted with the old one. So changing keys limits how much
// is sealed with one key, but it does not lock out an attacker who knows the old
// key and has recorded the change. For that, bring new keys to each agent in
// another way.
//
// An attacker can replay a message. A datagram that was seen recently is
// recognized by its nonce: see [Recent]. An older one is authentic and is
// accepted, but the protocol makes that harmless. An ack counts only for its
// sequence number, and a claim about a member counts only above the known
// incarnation. A member that left and was forgotten may appear once more, until
// it is found dead.
package keyring
