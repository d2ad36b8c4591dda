package gossip

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"praetor/internal/agent/durable"
	"praetor/swim/keyring"
)

// Paths of the keyring files in the data directory. They use Consul's format: a JSON
// list of base64 keys, with the primary key first.
const (
	RingLAN = "serf/local.keyring"
	RingWAN = "serf/remote.keyring"
)

// maxRingFile is the maximum size of a keyring file, in bytes.
const maxRingFile = 4096

// retainedSpareTTL is how long after startup Guard.retainedSpare remains usable.
const retainedSpareTTL = 10 * time.Minute

// loadRing loads the guard's keys. Keys in the file take precedence over the configured
// key, because the cluster may have rotated its keys since the agent was configured. If
// there is no file, loadRing uses the configured key and creates the file. With
// neither, gossip is not encrypted. If path is "", no file is read or written.
//
// If the agent was offline during a key rotation, the configured key may be the newer
// one; see Guard.spare. A configured key that was removed is never used.
func (g *Guard) loadRing(path string, configured keyring.Key) error {
	removed := g.history.Removed(configured)
	if path != "" {
		if !g.readOnly {
			g.save = func(r *keyring.Ring) error { return writeRing(path, r) }
		}
		r, err := readRing(path, g.log)
		if err != nil {
			return err
		}
		if r != nil {
			if removed {
				g.log.Warn("agent: the configured gossip key was removed from the keyring and is ignored; set encrypt to the current key", "history_file", g.historyFile)
				configured = keyring.Key{}
			}
			if !configured.IsZero() && configured != r.Primary() {
				g.log.Info("agent: the primary key in the keyring file differs from the configured key; the file takes precedence unless other members accept only the configured key", "file", path)
			}
			if !configured.IsZero() && !r.Has(configured) {
				old := r.Keys()
				spare, err := keyring.New(append([]keyring.Key{configured}, old[:min(len(old), keyring.MaxKeys-1)]...)...)
				if err != nil {
					return err
				}
				g.spare.Store(spare)
				g.retainedSpare, g.retainedUntil = spare, time.Now().Add(retainedSpareTTL)
			}
			g.ring.Store(r)
			return nil
		}
	}
	if configured.IsZero() {
		return nil
	}
	if removed {
		return fmt.Errorf("keyring: the configured gossip key was removed with 'praetor keyring -remove', and this agent has no other key: set encrypt to the current key; if the key has been installed again, delete %s", g.historyFile)
	}
	r, err := keyring.New(configured)
	if err != nil {
		return err
	}
	if g.save != nil {
		if err := g.save(r); err != nil {
			return fmt.Errorf("keyring: %w", err)
		}
	}
	g.ring.Store(r)
	return nil
}

// readRing returns the keyring stored at path, or nil if the file does not exist. Its
// errors never include the file's contents.
func readRing(path string, log *slog.Logger) (*keyring.Ring, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("keyring: %w", err)
	case info.Size() > maxRingFile:
		return nil, fmt.Errorf("keyring: %s is %d bytes, but a keyring file is at most %d; remove the file to start over with -encrypt", path, info.Size(), maxRingFile)
	case info.Mode().Perm()&0o077 != 0:
		log.Warn("agent: the keyring file is accessible to other users on this host: run chmod 600 on it and rotate the keys", "file", path, "mode", info.Mode().Perm().String())
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("keyring: %w", err)
	}
	var encoded []string
	if json.Unmarshal(b, &encoded) != nil {
		return nil, fmt.Errorf("keyring: %s is not a JSON list of keys; restore it, or remove it to start over with -encrypt", path)
	}
	var keys []keyring.Key
	for i, s := range encoded {
		k, err := keyring.ParseKey(s)
		if err != nil {
			return nil, fmt.Errorf("keyring: %s, key %d: %w", path, i+1, err)
		}
		keys = append(keys, k)
	}
	r, err := keyring.New(keys...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// writeRing atomically replaces the keyring file. Only its owner can read the file.
func writeRing(path string, r *keyring.Ring) error {
	var encoded []string
	for _, k := range r.Keys() {
		encoded = append(encoded, k.Encode())
	}
	b, err := json.Marshal(encoded)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.Replace(path, b)
}
