package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"

	"praetor/internal/datadir"
)

// isStateFile reports whether a file in a configuration directory holds agent state.
// The name alone is not enough, because gossip.json is also a common name for the file
// that holds the encryption key. Since data_dir may not be known yet, a data directory
// is recognized by its node-id file.
func (b *builder) isStateFile(name string, env Environment) bool {
	if !datadir.IsJSONFile(filepath.Base(name)) {
		return false
	}
	if _, err := env.ReadFile(filepath.Join(filepath.Dir(name), datadir.NodeID.String())); err != nil {
		return false
	}
	text, err := env.ReadFile(name)
	if err != nil {
		return false
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		// Valid JSON that is not an object cannot be a configuration.
		return json.Valid(text) // a file with a syntax error is loaded, so that the error is reported
	}
	keys := b.keys()
	for key := range members {
		if _, ok := keys[key]; ok { // match exactly, because state files have keys such as "Datacenter"
			return false
		}
	}
	return true
}

func (b *builder) finishDataDir(Environment) (warnings []string, err error) {
	s := &b.Storage
	switch {
	case s.InMemory && s.Dir != "":
		s.Dir = ""
		return []string{"data_dir has no effect with -dev: all data is lost when the agent stops"}, nil
	case !s.InMemory && s.Dir == "":
		return nil, errors.New("data_dir is required: set it with -data-dir or in a configuration file, or use -dev to run in memory")
	}
	for _, name := range b.stateNameClashes {
		if !s.InMemory && filepath.Dir(name) == filepath.Clean(s.Dir) {
			return nil, fmt.Errorf("%s is in data_dir, where the agent would overwrite it with its own state: rename the file",
				name)
		}
	}
	return nil, nil
}
