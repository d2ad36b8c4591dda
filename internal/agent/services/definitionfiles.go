package services

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"praetor/internal/datadir"
	"praetor/internal/local"
)

// Definitions registered over HTTP are stored in the data directory, and registered again
// when the agent starts. Each definition has its own file, named after a hash of its ID.

// replaceFileDefinitions replaces the definitions that came from configuration files.
// It applies the usable ones, and logs and returns an error for each of the others.
func (r *Registry) replaceFileDefinitions(now time.Duration, services []local.Service, checks []local.Check) (unusable []error) {
	before := r.services()
	unusable = r.state.ReplaceFileDefinitions(now, services, checks)
	for _, err := range unusable {
		r.log.Error("agent: unusable definition in the configuration files", "error", err)
	}
	remaining := map[string]bool{}
	for _, s := range r.services() {
		remaining[s.ID] = true
	}
	for _, s := range before {
		// The service may have been registered over HTTP before a file defined
		// it. Its old definition must not come back after a restart.
		if !remaining[s.ID] {
			r.removeFiles(datadir.Services, s.ID)
		}
	}
	for _, id := range r.state.TakeRemovedChecks() { // their services are no longer defined
		r.removeFiles(datadir.Checks, id)
		if service, ok := local.MaintenanceServiceID(id); ok {
			r.removeFiles(datadir.Maintenance, service)
		}
	}
	return unusable
}

// restoreServices re-registers the services that were registered over HTTP.
func (r *Registry) restoreServices(now time.Duration) error {
	return r.eachFile(datadir.Services, func(b []byte) error {
		d, err := local.DecodeService(b)
		if err != nil {
			return err
		}
		return r.state.AddService(now, d, false)
	})
}

// restoreChecks re-registers the checks that were registered over HTTP, unless a file
// defines a check with the same ID. The checks resume with the status from
// restoreReports or the catalog, because the status in a definition applies only to the
// first registration.
func (r *Registry) restoreChecks(now time.Duration) error {
	definedInFile := map[string]bool{}
	for _, c := range r.state.Checks() {
		definedInFile[c.Check.CheckID] = c.Definition.Source == local.FromFile
	}
	return r.eachFile(datadir.Checks, func(b []byte) error {
		d, err := local.DecodeCheck(b)
		if err != nil || definedInFile[d.ID] {
			return err
		}
		d.Status = ""
		return r.state.AddCheck(now, d)
	})
}

// restoreMaintenance restores maintenance mode after a restart, including for services
// defined in configuration files.
func (r *Registry) restoreMaintenance(now time.Duration) error {
	return r.eachFile(datadir.Maintenance, func(b []byte) error {
		d, err := local.DecodeCheck(b)
		if err != nil {
			return err
		}
		err = r.state.AddCheck(now, d)
		var unknown *local.UnknownError
		if errors.As(err, &unknown) && !r.unusable.has(d.ServiceID) {
			r.removeFiles(datadir.Maintenance, d.ServiceID) // the service was removed while the agent was down
			return nil
		}
		return err
	})
}

// unusableFiles is the set of definition files that cannot be used because they are
// corrupt or were written by a newer release. Their services may be healthy, so their
// catalog entries are retained.
type unusableFiles struct {
	mu    sync.Mutex
	files map[string]bool
}

func (u *unusableFiles) set(file string, unusable bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.files == nil {
		u.files = map[string]bool{}
	}
	if unusable {
		u.files[file] = true
	} else {
		delete(u.files, file)
	}
}

// has reports whether the file for the given service or check ID is unusable.
func (u *unusableFiles) has(id string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.files) > 0 && u.files[fileName(id)]
}

// eachFile calls f with the contents of each definition file in dir. It logs unusable
// definitions and leaves their files in place.
func (r *Registry) eachFile(dir datadir.File, f func(b []byte) error) error {
	files, err := r.dir.List(dir)
	if err != nil {
		return fmt.Errorf("read stored definitions: %w", err)
	}
	for _, file := range files {
		b, err := r.dir.Read(file)
		if err == nil {
			err = f(b)
		}
		if err != nil {
			r.unusable.set(file.Base(), true)
			r.log.Error("agent: a stored definition is unusable, so its catalog entry is left unchanged; register it again or deregister it", "file", r.dir.Path(file), "error", err)
		}
	}
	return nil
}

// saveFiles writes definitions registered over HTTP to the data directory.
func (r *Registry) saveFiles(files ...datadir.Content) error {
	if err := r.dir.WriteAll(files...); err != nil {
		return fmt.Errorf("save definition: %w", err)
	}
	return nil
}

// definitionFile returns the file in dir that stores the encoded definition b.
func definitionFile(dir datadir.File, id string, b []byte) datadir.Content {
	return datadir.Content{File: dir.Named(fileName(id)), Data: b}
}

// encodeServiceFiles returns the files that store a service. Each check has its own
// file, because it can be changed or removed separately. The check files come first: if
// a crash left only the service file, the service would appear healthy.
func encodeServiceFiles(d local.Service) (files []datadir.Content, err error) {
	for _, c := range d.Checks {
		b, err := local.EncodeCheck(c)
		if err != nil {
			return nil, err
		}
		files = append(files, definitionFile(datadir.Checks, c.ID, b))
	}
	d.Checks = nil
	b, err := local.EncodeService(d)
	return append(files, definitionFile(datadir.Services, d.Spec.ID, b)), err
}

func fileName(id string) string {
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:])
}

// removeFiles removes the files of the given definitions, if they exist. It also syncs
// the directory, because a deregistered service must not reappear after a power
// failure.
func (r *Registry) removeFiles(dir datadir.File, ids ...string) {
	var files []datadir.File
	for _, id := range ids {
		r.unusable.set(fileName(id), false)
		files = append(files, dir.Named(fileName(id)))
	}
	if err := r.dir.Remove(files...); err != nil {
		r.log.Warn("agent: failed to remove a stored definition; it will reappear after a restart", "error", err)
	}
}

// removeServiceFiles removes the files for a service, its checks and its maintenance
// mode.
func (r *Registry) removeServiceFiles(id string, checks []string) {
	r.removeFiles(datadir.Services, id)
	r.removeFiles(datadir.Checks, checks...)
	r.removeFiles(datadir.Maintenance, id)
}
