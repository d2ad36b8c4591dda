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

// The files in the data directory that keep the keyrings. Their format is
// Consul's: a JSON list of keys in base64. The first key is the primary one.
const (
	RingLAN = "serf/local.keyring"
	RingWAN = "serf/remote.keyring"
)

// maxRingFile is the size in bytes of the largest keyring file that is read.
const maxRingFile = 4096

// lateSpareTTL is how long after the start Guard.lateSpare is tried.
const lateSpareTTL = 10 * time.Minute

// loadRing loads the guard's keys. Those in the file take precedence over the
// configured key, because the cluster may have changed its keys since the agent
// was configured. Without a file, loadRing uses the configured key and writes
// the file. With neither, gossip is not encrypted. If path is "", no file is
// read or written.
//
// If the agent was away while the cluster changed its keys, the configured key
// may be the newer one; see Guard.spare. A configured key that was removed is
// never used.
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
				g.log.Warn("agent: the configured gossip key was removed from the keyring and is ignored; set encrypt to the current key", "record", g.historyFile)
				configured = keyring.Key{}
			}
			if !configured.IsZero() && configured != r.Primary() {
				g.log.Info("agent: the keyring's file has another primary key than the configuration; the file counts, unless the others take only the configured key", "file", path)
			}
			if !configured.IsZero() && !r.Has(configured) {
				old := r.Keys()
				spare, err := keyring.New(append([]keyring.Key{configured}, old[:min(len(old), keyring.MaxKeys-1)]...)...)
				if err != nil {
					return err
				}
				g.spare.Store(spare)
				g.lateSpare, g.lateUntil = spare, time.Now().Add(lateSpareTTL)
			}
			g.ring.Store(r)
			return nil
		}
	}
	if configured.IsZero() {
		return nil
	}
	if removed {
		return fmt.Errorf("keyring: the configured gossip key was removed with 'praetor keyring -remove', and this agent has no other: set encrypt to the current key; if the key has been installed again, delete %s", g.historyFile)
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

// readRing returns the keyring in a file, or nil if there is no file. Its
// errors never contain anything from the file.
func readRing(path string, log *slog.Logger) (*keyring.Ring, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("keyring: %w", err)
	case info.Size() > maxRingFile:
		return nil, fmt.Errorf("keyring: %s has %d bytes, a keyring has at most %d; remove the file to begin anew with -encrypt", path, info.Size(), maxRingFile)
	case info.Mode().Perm()&0o077 != 0:
		log.Warn("agent: others on this host may read the keyring's file: chmod 600 it, and change the keys", "file", path, "mode", info.Mode().Perm().String())
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("keyring: %w", err)
	}
	var encoded []string
	if json.Unmarshal(b, &encoded) != nil {
		return nil, fmt.Errorf("keyring: %s is no JSON list of keys; restore it, or remove it to begin anew with -encrypt", path)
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

// writeRing replaces the file in one step. Only the owner can read the file.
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
