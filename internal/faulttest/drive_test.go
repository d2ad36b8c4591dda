package faulttest

import (
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"praetor/sim/disk"
)

// A drive is a machine's simulated disk, which holds its whole data directory. Each
// directory is one flat disk.Disk. A subdirectory also has an empty file in its parent,
// so a power failure can lose it, with all its contents, until the parent is synced.
//
// Names are relative to the drive's root, ".". An agent uses a drive through a mount.
type drive struct {
	mu        sync.Mutex
	dirs      map[string]*disk.Disk
	mounted   *mount                   // the process that may use the drive, or nil
	syncDelay time.Duration            // how long each sync of the log takes
	fault     func(disk.Op) disk.Fault // applies to the mounted process; may be nil
}

const normalSyncDelay = 500 * time.Microsecond

func newDrive() *drive {
	return &drive{dirs: map[string]*disk.Disk{".": disk.New()}, syncDelay: normalSyncDelay}
}

// unmount revokes the current process's access. If rng is not nil, it also simulates a
// power failure, and rng determines how much unsynced data survives.
func (d *drive) unmount(rng *rand.Rand) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mounted = nil
	if rng == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(d.dirs)) { // parents come first
		if d.dirs[name].Crash(rng); name != "." && !d.exists(name) {
			delete(d.dirs, name)
		}
	}
}

// degrade sets the duration of syncs, and whether they fail.
func (d *drive) degrade(delay time.Duration, failing bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncDelay, d.fault = delay, nil
	if failing {
		d.fault = func(disk.Op) disk.Fault { return disk.Fault{Kind: disk.FailedSync} }
	}
}

// clone returns a new drive with the files that a program would read from d.
func (d *drive) clone() *drive {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := newDrive()
	for name, dir := range d.dirs {
		c.dirs[name] = dir.CopyVisible()
	}
	return c
}

// The methods below require d.mu.

// parent returns the directory that contains name. If there is none, it returns an empty
// one in which nothing can be created.
func (d *drive) parent(name string) *disk.Disk {
	if dir := d.dirs[path.Dir(name)]; dir != nil {
		return dir
	}
	missing := disk.New()
	missing.Fault = func(disk.Op) disk.Fault { return disk.Fault{Kind: disk.EIO} }
	return missing
}

func (d *drive) exists(name string) bool {
	names, _ := d.parent(name).List()
	return name == "." || slices.Contains(names, path.Base(name))
}

func (d *drive) read(name string) ([]byte, error) {
	f, err := d.parent(name).Open(path.Base(name))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(f, 0, must(f.Size())))
}

func (d *drive) write(name string, b []byte) error {
	d.parent(name).Remove(path.Base(name)) // the simulated disk cannot truncate
	f, err := d.parent(name).Create(path.Base(name))
	if err == nil && len(b) > 0 {
		_, err = f.WriteAt(b, 0)
	}
	return err
}

func (d *drive) mkdir(name string) error {
	if _, err := d.parent(name).Create(path.Base(name)); err != nil {
		return err
	}
	d.dirs[name] = disk.New()
	return nil
}

func (d *drive) sync(name string) error {
	if dir := d.dirs[name]; dir != nil {
		return dir.SyncDir()
	}
	f, err := d.parent(name).Open(path.Base(name))
	if err != nil {
		return err
	}
	return f.Sync()
}

// The operator's access to a node's data directory follows. A name is relative to that
// directory, such as "raft/committed", or is a full path as the agent prints it. Changes
// are durable at once.

// lockData locks the node's drive and returns the name's location on it.
func (n *node) lockData(name string) (d *drive, location string) {
	n.drive.mu.Lock()
	if rest, ok := strings.CutPrefix(name, n.path()+"/"); ok {
		return n.drive, path.Clean(rest)
	}
	return n.drive, path.Join("data", name)
}

// readData returns the contents of a file.
func (n *node) readData(name string) ([]byte, error) {
	d, name := n.lockData(name)
	defer d.mu.Unlock()
	return d.read(name)
}

// writeData creates or replaces a file, and creates its directories.
func (n *node) writeData(name string, b []byte) {
	d, name := n.lockData(name)
	defer d.mu.Unlock()
	for i, c := range name {
		if c == '/' && d.dirs[name[:i]] == nil {
			panicOnError(d.mkdir(name[:i]))
		}
	}
	panicOnError(d.write(name, b))
	for ; name != "."; name = path.Dir(name) {
		panicOnError(d.sync(name))
	}
	panicOnError(d.sync("."))
}

// truncateData shortens a file to at most size bytes.
func (n *node) truncateData(name string, size int) {
	b := must(n.readData(name))
	n.writeData(name, b[:min(size, len(b))])
}

// listData returns the sorted names of all files in the data directory and below it.
func (n *node) listData() (names []string) {
	d, root := n.lockData(".")
	defer d.mu.Unlock()
	for dirName, dir := range d.dirs {
		for _, base := range must(dir.List()) {
			if name := path.Join(dirName, base); d.dirs[name] == nil {
				names = append(names, strings.TrimPrefix(name, root+"/"))
			}
		}
	}
	slices.Sort(names)
	return names
}

// removeData removes a file or a directory tree. It fails if there is none.
func (n *node) removeData(name string) error {
	d, name := n.lockData(name)
	defer d.mu.Unlock()
	if !d.exists(name) {
		return &fs.PathError{Op: "remove", Path: name, Err: fs.ErrNotExist}
	}
	maps.DeleteFunc(d.dirs, func(dir string, _ *disk.Disk) bool { return strings.HasPrefix(dir+"/", name+"/") })
	panicOnError(d.parent(name).Remove(path.Base(name)))
	return d.sync(path.Dir(name))
}

// restoreDrive replaces a stopped node's drive with a copy of image, which is a result of
// drive.clone on this node or another.
func (n *node) restoreDrive(image *drive) { n.drive = image.clone() }
