package disk

import (
	"cmp"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"praetor/raft/wal"
)

// Disk is a simulated disk with a single flat directory. Fault and Trace may be changed
// at any time.
type Disk struct {
	// Fault, if set, is called before each operation and returns the fault to inject.
	Fault func(Op) Fault
	// Trace, if set, is called after each successful operation that modifies or syncs
	// the disk.
	Trace func(Op)

	names      map[string]*inode // the directory as programs see it
	durable    map[string]*inode // the directory as of the last SyncDir
	changes    []dirChange       // since the last SyncDir
	lastID     int               // ID of the newest inode
	generation int               // incremented by each crash, which invalidates open files
	stats      Stats
}

var _ wal.Disk = (*Disk)(nil)

// dirChange is one directory change. It removes a name, adds a name, or both.
type dirChange struct {
	del  string // name to remove, or ""
	add  string // name to add, or ""
	node *inode // the file that add refers to
}

func (c dirChange) apply(names map[string]*inode) {
	if c.del != "" {
		delete(names, c.del)
	}
	if c.add != "" {
		names[c.add] = c.node
	}
}

// New returns an empty disk.
func New() *Disk {
	return &Disk{names: make(map[string]*inode), durable: make(map[string]*inode)}
}

// Stats returns the counters accumulated since New.
func (d *Disk) Stats() Stats { return d.stats }

// Create creates an empty file and opens it.
func (d *Disk) Create(name string) (wal.File, error) {
	switch {
	case name == "" || name == "." || name == ".." || strings.ContainsRune(name, '/'):
		return nil, &fs.PathError{Op: "create", Path: name, Err: fs.ErrInvalid}
	case d.names[name] != nil:
		return nil, &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	}
	d.lastID++
	node := &inode{id: d.lastID, name: name}
	if err := d.applyChange(Op{Kind: OpCreate, File: name}, dirChange{add: name, node: node}); err != nil {
		return nil, err
	}
	return d.newHandle(node), nil
}

// Open opens an existing file for reading and writing.
func (d *Disk) Open(name string) (wal.File, error) {
	node, err := d.lookup("open", name)
	if err != nil {
		return nil, err
	}
	if _, err := d.beginOp(Op{Kind: OpOpen, File: name}); err != nil {
		return nil, err
	}
	return d.newHandle(node), nil
}

func (d *Disk) newHandle(node *inode) *file {
	return &file{disk: d, node: node, generation: d.generation}
}

func (d *Disk) lookup(op, name string) (*inode, error) {
	if node := d.names[name]; node != nil {
		return node, nil
	}
	return nil, &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
}

// Rename renames a file atomically.
func (d *Disk) Rename(from, to string) error {
	node, err := d.lookup("rename", from)
	if err != nil {
		return err
	}
	if err := d.applyChange(Op{Kind: OpRename, File: from, To: to},
		dirChange{del: from, add: to, node: node}); err != nil {
		return err
	}
	node.name = to
	return nil
}

// Remove deletes a file. Open handles remain usable.
func (d *Disk) Remove(name string) error {
	if _, err := d.lookup("remove", name); err != nil {
		return err
	}
	return d.applyChange(Op{Kind: OpRemove, File: name}, dirChange{del: name})
}

// applyChange applies a directory change without making it durable.
func (d *Disk) applyChange(op Op, c dirChange) error {
	if _, err := d.beginOp(op); err != nil {
		return err
	}
	c.apply(d.names)
	d.changes = append(d.changes, c)
	d.traceOp(op)
	return nil
}

// List returns the names of all files, sorted.
func (d *Disk) List() ([]string, error) {
	if _, err := d.beginOp(Op{Kind: OpList}); err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(d.names)), nil
}

// SyncDir makes all earlier creations, renames and removals durable. A failed SyncDir
// can be retried, because file systems journal directory changes.
func (d *Disk) SyncDir() error {
	op := Op{Kind: OpSyncDir}
	if _, err := d.beginOp(op); err != nil {
		return err
	}
	for _, c := range d.changes {
		c.apply(d.durable)
	}
	d.changes = nil
	d.traceOp(op)
	return nil
}

// beginOp counts an operation and calls the Fault hook. If the error is nil, the
// operation proceeds, and the returned fault is a nonfatal one.
func (d *Disk) beginOp(op Op) (Fault, error) {
	d.stats.Ops[op.Kind]++
	if d.Fault == nil {
		return Fault{}, nil
	}
	f := d.Fault(op)
	if !f.Kind.AppliesTo(op.Kind) {
		return Fault{}, nil
	}
	d.stats.Faults[f.Kind]++
	fail := func(err error) error {
		return &fs.PathError{Op: op.Kind.String(), Path: cmp.Or(op.File, "directory"), Err: err}
	}
	switch f.Kind {
	case EIO, FailedSync:
		return f, fail(ErrIO)
	case Full:
		return f, fail(ErrFull)
	case Slow:
		d.stats.Delay += f.Delay
	}
	return f, nil
}

// traceOp reports a completed operation to the Trace hook.
func (d *Disk) traceOp(op Op) {
	if d.Trace != nil {
		d.Trace(op)
	}
}
