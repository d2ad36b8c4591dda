package disk

import (
	"io"
	"io/fs"
	"slices"

	"praetor/raft/wal"
)

// inode is a file, independent of its name.
type inode struct {
	id       int
	name     string  // most recent name, retained after removal
	contents []byte  // contents as programs see them
	durable  []byte  // contents as of the last Sync
	pending  []write // since the last Sync
}

// write is a write that is not yet durable. A write without data is a preallocation,
// which extends the file to at least offset bytes.
type write struct {
	offset int64
	data   []byte
}

// apply applies the write to the file contents b and returns the result.
func (w write) apply(b []byte) []byte {
	if end := int(w.offset) + len(w.data); end > len(b) {
		b = append(b, make([]byte, end-len(b))...)
	}
	copy(b[w.offset:], w.data)
	return b
}

// file is an open file.
type file struct {
	disk       *Disk
	node       *inode
	generation int
	closed     bool
}

var _ wal.File = (*file)(nil)

// checkOpen returns an error if the file is closed or was opened before the last crash.
func (f *file) checkOpen(k OpKind) error {
	if f.closed || f.generation != f.disk.generation {
		return &fs.PathError{Op: k.String(), Path: f.node.name, Err: fs.ErrClosed}
	}
	return nil
}

// beginOp checks that the file is open and then calls the disk's fault hook.
func (f *file) beginOp(op Op) (Fault, error) {
	if err := f.checkOpen(op.Kind); err != nil {
		return Fault{}, err
	}
	return f.disk.beginOp(op)
}

// ReadAt reads the file's contents, including unsynced writes.
func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	fault, err := f.beginOp(Op{Kind: OpRead, File: f.node.name, Offset: offset, Length: int64(len(b))})
	if err != nil {
		return 0, err
	}
	if offset >= int64(len(f.node.contents)) {
		return 0, io.EOF
	}
	if fault.Kind == Rot {
		f.rot(offset, int64(len(b)), fault.Bit)
	}
	n := copy(b, f.node.contents[offset:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// rot permanently flips one bit in the range that is being read.
func (f *file) rot(offset, length int64, bit uint64) {
	length = min(length, int64(len(f.node.contents))-offset)
	if length <= 0 {
		return
	}
	at := offset + int64(bit/8%uint64(length))
	f.node.contents[at] ^= 1 << (bit % 8)
	if at < int64(len(f.node.durable)) {
		f.node.durable[at] ^= 1 << (bit % 8)
	}
}

// WriteAt writes b at offset. The data is durable after the next Sync.
func (f *file) WriteAt(b []byte, offset int64) (int, error) {
	op := Op{Kind: OpWrite, File: f.node.name, Offset: offset, Length: int64(len(b))}
	if _, err := f.beginOp(op); err != nil {
		return 0, err
	}
	f.write(write{offset: offset, data: slices.Clone(b)})
	f.disk.traceOp(op)
	return len(b), nil
}

func (f *file) write(w write) {
	f.node.contents = w.apply(f.node.contents)
	f.node.pending = append(f.node.pending, w)
}

// Preallocate makes the file at least size bytes long.
func (f *file) Preallocate(size int64) error {
	op := Op{Kind: OpPreallocate, File: f.node.name, Length: size}
	if _, err := f.beginOp(op); err != nil {
		return err
	}
	f.write(write{offset: size})
	f.disk.traceOp(op)
	return nil
}

// Size returns the file's size in bytes.
func (f *file) Size() (int64, error) {
	if err := f.checkOpen(OpRead); err != nil {
		return 0, err
	}
	return int64(len(f.node.contents)), nil
}

// Sync makes all earlier writes durable. If it fails, the writes remain readable but
// never become durable; see the package comment.
func (f *file) Sync() error {
	op := Op{Kind: OpSync, File: f.node.name}
	if err := f.checkOpen(op.Kind); err != nil {
		return err
	}
	if _, err := f.disk.beginOp(op); err != nil {
		f.node.pending = nil
		return err
	}
	for _, w := range f.node.pending {
		f.node.durable = w.apply(f.node.durable)
	}
	f.node.pending = nil
	f.disk.traceOp(op)
	return nil
}

// Close closes the file without syncing it.
func (f *file) Close() error {
	if err := f.checkOpen(OpClose); err != nil {
		return err
	}
	f.closed = true
	return nil
}
