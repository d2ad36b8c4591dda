package services

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"praetor/internal/datadir"
	"praetor/internal/localcatalog"
)

// Definitions registered over HTTP are stored in the data directory, and registered again
// when the agent starts. Each definition has its own file, named after a hash of its ID.

// replaceFileDefinitions replaces the definitions that came from configuration files.
// It applies the usable ones, and logs and returns an error for each of the others.
func (r *Registry) replaceFileDefinitions(
	now time.Duration, services []localcatalog.Service, checks []localcatalog.Check,
) (unusable []error) {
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
		if service, ok := localcatalog.MaintenanceServiceID(id); ok {
			r.removeFiles(datadir.Maintenance, service)
		}
	}
	return unusable
}

// restoreServices re-registers the services that were registered over HTTP.
func (r *Registry) restoreServices(now time.Duration) error {
	return r.eachFile(datadir.Services, func(b []byte) error {
		d, err := localcatalog.DecodeService(b)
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
		definedInFile[c.Check.CheckID] = c.Definition.Source == localcatalog.FromFile
	}
	return r.eachFile(datadir.Checks, func(b []byte) error {
		d, err := localcatalog.DecodeCheck(b)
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
		d, err := localcatalog.DecodeCheck(b)
		if err != nil {
			return err
		}
		err = r.state.AddCheck(now, d)
		if _, unknown := errors.AsType[*localcatalog.UnknownError](err); unknown && !r.isUnusable(d.ServiceID) {
			r.removeFiles(datadir.Maintenance, d.ServiceID) // the service was removed while the agent was down
			return nil
		}
		return err
	})
}

// isUnusable reports whether the file for the given service or check ID is unusable.
func (r *Registry) isUnusable(id string) bool {
	_, found := r.unusable.Load(fileName(id))
	return found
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
			r.unusable.Store(file.Base(), true)
			r.log.Error("agent: a stored definition is unusable, so its catalog entry is left unchanged; register it again or deregister it",
				"file", r.dir.Path(file), "error", err)
		}
	}
	return nil
}

// storeAndApply stores definitions, and only then applies them, so that a request that
// fails leaves nothing active. admit returns the error that apply would, without changing
// anything. Both run on the loop. The caller must hold r.definitionMu.
func (r *Registry) storeAndApply(ctx context.Context, files []datadir.Content,
	admit func() error, apply func(now time.Duration) error) error {
	if err := r.loop.Do(ctx, func(time.Duration) error { return admit() }); err != nil {
		return apiErr(err)
	}
	undo := r.backUp(files...)
	err := r.saveFiles(files...)
	var lost bool
	if err == nil {
		err = apiErr(r.loop.Do(r.ctx, func(now time.Duration) error {
			// The loop may have just removed an earlier definition with the same ID, along with
			// its files. Files that go missing after apply are those of a reaped service.
			lost = slices.ContainsFunc(files, func(c datadir.Content) bool { return !r.dir.Has(c.File) })
			return apply(now)
		}))
	}
	if err != nil {
		undo()
		return err
	}
	if lost {
		return r.saveFiles(files...)
	}
	return nil
}

// removeAndApply is the counterpart of storeAndApply. It removes one definition's file,
// and then calls apply on the loop.
func (r *Registry) removeAndApply(dir datadir.File, id string, apply func(now time.Duration) error) error {
	file := definitionFile(dir, id, nil)
	undo := r.backUp(file)
	if err := r.dir.Remove(file.File); err != nil {
		undo()
		return fmt.Errorf("remove definition: %w", err)
	}
	err := r.loop.Do(r.ctx, apply)
	if err != nil && r.isUnusable(id) { // otherwise the file was absent or obsolete
		undo()
	}
	return apiErr(err)
}

// backUp returns a function that restores the files to their current state.
func (r *Registry) backUp(files ...datadir.Content) (undo func()) {
	var old []datadir.Content
	var absent []datadir.File
	for _, c := range files {
		if b, err := r.dir.Read(c.File); err == nil {
			old = append(old, datadir.Content{File: c.File, Data: b})
		} else if errors.Is(err, fs.ErrNotExist) {
			absent = append(absent, c.File)
		}
	}
	slices.Reverse(absent) // a service must not outlive its checks
	return func() {
		if err := cmp.Or(r.dir.Remove(absent...), r.dir.WriteAll(old...)); err != nil {
			r.log.Warn("agent: cannot undo a failed change on disk; it may take effect after a restart", "error", err)
		}
	}
}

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
func encodeServiceFiles(d localcatalog.Service) (files []datadir.Content, err error) {
	for _, c := range d.Checks {
		b, err := localcatalog.EncodeCheck(c)
		if err != nil {
			return nil, err
		}
		files = append(files, definitionFile(datadir.Checks, c.ID, b))
	}
	d.Checks = nil
	b, err := localcatalog.EncodeService(d)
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
		r.unusable.Delete(fileName(id))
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
