package main

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agent/config"
)

// filePollInterval is the polling interval for auto_reload_config. A change must also
// be stable for this long, so that a certificate and its key are reloaded together.
const filePollInterval = time.Second

// configFiles loads an agent's configuration and detects when the files have changed
// since the last load. It compares contents, because swapping a symbolic link or
// copying a file can preserve the modification time.
type configFiles struct {
	args      []string                   // arguments of the agent command
	activeTLS atomic.Pointer[config.TLS] // settings in use; the last loaded ones may have been rejected

	mu     sync.Mutex
	loaded fileDigests // inputs of the last load, even if it failed
	polled fileDigests // inputs at the last poll
}

// A fileInput is a file or directory that a load or a TLS reload reads.
type fileInput struct {
	path string
	kind inputKind
}

type inputKind int

const (
	fileContent inputKind = iota
	dirListing            // the names of the configuration files in a directory
	treeContent           // all files below a directory
)

type (
	fileDigest  [sha256.Size]byte
	fileDigests map[fileInput]fileDigest
)

// digestOf hashes content. A failed read yields the zero digest, so fixing a file's
// permissions counts as a change.
func digestOf(content []byte, err error) fileDigest {
	if err != nil {
		return fileDigest{}
	}
	return sha256.Sum256(content)
}

// load loads the configuration and records the digests of the files it read.
func (f *configFiles) load() (*config.Config, []string, error) {
	digests, env := fileDigests{}, config.OS()
	env.ReadFile = func(name string) ([]byte, error) {
		b, err := config.OS().ReadFile(name)
		if !isSpecialFile(name) {
			digests[fileInput{name, fileContent}] = digestOf(b, err)
		}
		return b, err
	}
	env.ReadDir = func(name string) ([]string, error) {
		names, err := config.OS().ReadDir(name)
		digests[fileInput{name, dirListing}] = listingDigest(names, err)
		return names, err
	}
	cfg, warnings, err := config.Load(f.args, env)
	var ports []config.TLSPort
	if active := f.activeTLS.Load(); active != nil {
		ports = append(ports, active.RPC, active.HTTPS)
	}
	if err == nil {
		ports = append(ports, cfg.TLS.RPC, cfg.TLS.HTTPS)
	}
	// The agent reads these files later. If one changes before then, the only cost is
	// an extra reload.
	for _, p := range ports {
		for _, in := range []fileInput{
			{p.CAFile, fileContent}, {p.CertFile, fileContent}, {p.KeyFile, fileContent}, {p.CAPath, treeContent},
		} {
			if in.path != "" {
				digests[in] = in.digest()
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loaded, f.polled = digests, nil
	return cfg, warnings, err
}

// hasStableChange polls the files and reports whether they differ from the last load
// but are unchanged since the previous poll. A failed load is therefore retried only
// after another change.
func (f *configFiles) hasStableChange() bool {
	f.mu.Lock()
	loaded := f.loaded
	f.mu.Unlock()
	current, changed := fileDigests{}, false
	for in, previous := range loaded {
		current[in] = in.digest()
		if current[in] == previous {
			continue
		}
		changed = true
		if in.kind == dirListing { // new files must be stable too
			names, _ := config.OS().ReadDir(in.path)
			for _, name := range configNames(names) {
				added := fileInput{filepath.Join(in.path, name), fileContent}
				current[added] = added.digest()
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	stable := maps.Equal(current, f.polled)
	f.polled = current
	return changed && stable
}

// digest reads the input and returns its digest.
func (in fileInput) digest() fileDigest {
	switch {
	case in.kind == dirListing:
		return listingDigest(config.OS().ReadDir(in.path))
	case in.kind == treeContent:
		var all []byte
		err := filepath.WalkDir(in.path+string(filepath.Separator), func(name string, _ fs.DirEntry, err error) error {
			all = fmt.Appendf(all, "%q %x", name, fileInput{name, fileContent}.digest())
			return err
		})
		return digestOf(all, err)
	case isSpecialFile(in.path):
		return fileDigest{}
	}
	return digestOf(config.OS().ReadFile(in.path))
}

// isSpecialFile reports whether a path is a directory, a pipe or a device. Reading a
// pipe could block forever.
func isSpecialFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

func listingDigest(names []string, err error) fileDigest {
	return digestOf(fmt.Appendf(nil, "%q", configNames(names)), err)
}

// configNames filters out the file names that a load ignores, such as editor backups.
func configNames(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return filepath.Ext(name) != ".json" && filepath.Ext(name) != ".hcl"
	})
}
