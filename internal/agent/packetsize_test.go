package agent

import (
	"log/slog"
	"testing"

	"praetor/internal/agent/config"
	"praetor/internal/agent/gossip"
	"praetor/swim/keyring"
)

// Encryption adds overhead, so the payload must shrink to keep the datagram the same
// size.
func TestPacketSizeAllowsForEncryptionOverhead(t *testing.T) {
	key, err := keyring.NewKey(make([]byte, 16))
	if err != nil {
		t.Fatal(err)
	}
	size := func(key keyring.Key) int {
		guard, err := gossip.NewGuard(gossip.Encryption{Key: key}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return (&Agent{cfg: new(config.Config), gossipGuard: guard}).gossipConfig().PacketSize
	}
	if plain, encrypted := size(keyring.Key{}), size(key); plain-encrypted != keyring.Overhead {
		t.Errorf("PacketSize = %d without encryption and %d with it, want a difference of %d", plain, encrypted, keyring.Overhead)
	}
}
