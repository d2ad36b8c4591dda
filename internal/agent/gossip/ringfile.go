package gossip

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"praetor/swim/keyring"
)

// maxRingFile is the maximum size of a keyring file, in bytes.
const maxRingFile = 4096

// retainedSpareTTL is how long after startup Guard.retainedSpare remains usable.
const retainedSpareTTL = 10 * time.Minute

// loadRing loads the guard's keys. Keys in the file take precedence over the configured
// key, because the cluster may have rotated its keys since the agent was configured. If
// there is no file, loadRing uses the configured key and creates the file. With
// neither, gossip is not encrypted.
//
// If the agent was offline during a key rotation, the configured key may be the newer
// one; see Guard.spare. A configured key that was removed is never used.
func (g *Guard) loadRing(configured keyring.Key) error {
	removed := g.removals.Removed(configured)
	r, err := g.readRing()
	if err != nil {
		return err
	}
	if r != nil {
		if removed {
			g.log.Warn("agent: the configured gossip key was removed from the keyring and is ignored; set encrypt to the current key",
				"history_file", g.data.Path(g.removalsFile))
			configured = keyring.Key{}
		}
		if !configured.IsZero() && configured != r.Primary() {
			g.log.Info("agent: the primary key in the keyring file differs from the configured key; the file takes precedence unless other members accept only the configured key",
				"file", g.data.Path(g.ringFile))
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
	if configured.IsZero() {
		return nil
	}
	if removed {
		return fmt.Errorf("keyring: the configured gossip key was removed with 'praetor keyring -remove', and this agent has no other key: set encrypt to the current key; if the key has been installed again, delete %s",
			g.data.Path(g.removalsFile))
	}
	if r, err = keyring.New(configured); err != nil {
		return err
	}
	if err := g.save(r); err != nil {
		return fmt.Errorf("keyring: %w", err)
	}
	g.ring.Store(r)
	return nil
}

// readRing returns the stored keyring, or nil if there is none.
func (g *Guard) readRing() (r *keyring.Ring, err error) {
	if mode, err := g.data.Mode(g.ringFile); err == nil && mode.Perm()&0o077 != 0 {
		g.log.Warn("agent: the keyring file is accessible to other users on this host: run chmod 600 on it and rotate the keys",
			"file", g.data.Path(g.ringFile), "mode", mode.Perm().String())
	}
	_, err = g.data.Load(g.ringFile, func(b []byte) (err error) {
		r, err = parseRing(b)
		return err
	})
	return r, err
}

// parseRing parses Consul's format: a JSON list of base64 keys, with the primary key
// first. Its errors never include the file's contents.
func parseRing(b []byte) (*keyring.Ring, error) {
	if len(b) > maxRingFile {
		return nil, fmt.Errorf("it has %d bytes, but a keyring file has at most %d", len(b), maxRingFile)
	}
	var encoded []string
	if json.Unmarshal(b, &encoded) != nil {
		return nil, errors.New("it is not a JSON list of keys")
	}
	var keys []keyring.Key
	for i, s := range encoded {
		k, err := keyring.ParseKey(s)
		if err != nil {
			return nil, fmt.Errorf("key %d: %w", i+1, err)
		}
		keys = append(keys, k)
	}
	return keyring.New(keys...)
}

// save replaces the keyring file.
func (g *Guard) save(r *keyring.Ring) error {
	var encoded []string
	for _, k := range r.Keys() {
		encoded = append(encoded, k.Encode())
	}
	b, err := json.Marshal(encoded)
	if err != nil {
		return err
	}
	return g.data.Write(g.ringFile, b)
}
