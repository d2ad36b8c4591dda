package gossip

import (
	"slices"
	"testing"

	"praetor/internal/datadir"
	"praetor/internal/lib/network"
	"praetor/swim/keyring"
)

// Two agents missed a key rotation and were then configured with the new key. They must
// switch to it even though they can still talk to each other with the old key.
func TestCatchUpAfterSharedMissedRotation(t *testing.T) {
	old, next := testKey(t, 1), testKey(t, 2)
	member, _ := testGuard(t, "dc1", next, old)
	member.Do(keyring.Request{Op: keyring.Remove, Key: old})

	data := tempDir(t)
	other, _ := testGuard(t, "dc1", old)
	if err := storedIn(data, other).save(other.ring.Load()); err != nil {
		t.Fatal(err)
	}
	g, err := NewGuard(Encryption{
		Label: "dc1", Key: next, Dir: data, File: datadir.KeyringLAN, RemovalsFile: datadir.RemovedKeysLAN,
	}, other.log)
	if err != nil {
		t.Fatal(err)
	}
	b, _ := other.seal(keyring.Datagram, keyring.Nonce{}, []byte("\x01gossip"))
	if _, ok := g.openDatagram(peerAddr, b); !ok {
		t.Fatal("datagram from the other agent was rejected")
	}
	g.replacePrimary(t.Context(), network.System, serveKeyringPort(t, member), g.ring.Load())
	if !slices.Equal(g.Keys(), []keyring.Key{next}) {
		t.Errorf("got %d keys (old key present: %t), want only the new key", len(g.Keys()), g.ring.Load().Has(old))
	}
}
