package wal

import (
	"encoding/binary"
	"fmt"
	"io"

	"praetor/raft"
)

// A SnapshotReader reads the body of a snapshot. It verifies checksums as it reads and
// returns a [*CorruptError] on a mismatch. It may be used from a different goroutine
// than the WAL.
type SnapshotReader struct {
	file       File
	name       string
	seed       checksum // header checksum
	start      int64    // file offset of the body
	size       int64    // body size
	offset     int64    // body offset of the next Read
	block      []byte   // the current block, with its checksum
	blockIndex int64    // index of the current block, or -1 if none
}

var (
	_ io.ReadCloser = (*SnapshotReader)(nil)
	_ io.ReaderAt   = (*SnapshotReader)(nil)
)

// OpenSnapshot opens the log's current snapshot, or returns ErrNoSnapshot if there is
// none. An open snapshot remains readable even if a newer one replaces it.
func (w *WAL) OpenSnapshot() (raft.SnapshotMeta, *SnapshotReader, error) {
	switch {
	case w.err != nil:
		return raft.SnapshotMeta{}, nil, w.err
	case w.state.snap == position{}:
		return raft.SnapshotMeta{}, nil, ErrNoSnapshot
	}
	return openSnapshot(w.disk, w.state.snap)
}

// openSnapshot opens a snapshot and checks everything except its body.
func openSnapshot(d Disk, p position) (raft.SnapshotMeta, *SnapshotReader, error) {
	name := snapshotName(p)
	f, err := d.Open(name)
	if err != nil {
		return raft.SnapshotMeta{}, nil, fmt.Errorf("wal: read a snapshot: %w", err)
	}
	r := &SnapshotReader{file: f, name: name, blockIndex: -1}
	meta, err := r.readHeader()
	if err == nil {
		err = r.readTrailer()
	}
	if err == nil && (position{meta.Index, meta.Term}) != p {
		err = corruptError(name, 0, "snapshot has index %d and term %d, which do not match its file name",
			meta.Index, meta.Term)
	}
	if err != nil {
		f.Close()
		return raft.SnapshotMeta{}, nil, err
	}
	return meta, r, nil
}

// readHeader reads and verifies the snapshot header.
func (r *SnapshotReader) readHeader() (raft.SnapshotMeta, error) {
	head := make([]byte, snapshotHeaderSize)
	if err := r.read(head, 0); err != nil {
		return raft.SnapshotMeta{}, err
	}
	n := int64(binary.BigEndian.Uint32(head[8:]))
	switch {
	case string(head[:4]) != snapshotMagic:
		return raft.SnapshotMeta{}, corruptError(r.name, 0, "not a snapshot: magic number is %q, want %q",
			head[:4], snapshotMagic)
	case n > maxMetaBytes:
		return raft.SnapshotMeta{}, corruptError(r.name, 8, "snapshot metadata length is out of range")
	}
	r.start = snapshotHeaderSize + n + checksumSize
	head = make([]byte, r.start)
	if err := r.read(head, 0); err != nil {
		return raft.SnapshotMeta{}, err
	}
	head, crc := head[:snapshotHeaderSize+n], binary.BigEndian.Uint32(head[snapshotHeaderSize+n:])
	r.seed = updateChecksum(0, head)
	if checksum(crc) != r.seed {
		return raft.SnapshotMeta{}, corruptError(r.name, 0, "snapshot metadata checksum mismatch")
	}
	if version := binary.BigEndian.Uint32(head[4:]); version != formatVersion {
		return raft.SnapshotMeta{}, decodeError(r.name, 4,
			fmt.Errorf("%w: format version %d, this program reads version %d", ErrNewer, version, formatVersion))
	}
	meta, err := decodeMeta(head[snapshotHeaderSize:])
	if err != nil {
		err = corruptError(r.name, snapshotHeaderSize, "%v", err)
	}
	return meta, err
}

// readTrailer reads and verifies the snapshot trailer.
func (r *SnapshotReader) readTrailer() error {
	end, err := r.file.Size()
	if err != nil {
		return fmt.Errorf("wal: read a snapshot: %w", err)
	}
	if end < r.start+snapshotTrailerSize {
		return corruptError(r.name, end, "snapshot is truncated")
	}
	trailer := make([]byte, snapshotTrailerSize)
	if err := r.read(trailer, end-snapshotTrailerSize); err != nil {
		return err
	}
	if checksum(binary.BigEndian.Uint32(trailer[8:])) != updateChecksum(r.seed, trailer[:8]) {
		return corruptError(r.name, end-snapshotTrailerSize, "snapshot trailer checksum mismatch")
	}
	r.size = int64(binary.BigEndian.Uint64(trailer))
	blocks := (r.size + blockSize - 1) / blockSize
	if r.size < 0 || r.size > end || r.start+r.size+blocks*checksumSize+snapshotTrailerSize != end {
		return corruptError(r.name, end-snapshotTrailerSize,
			"snapshot body does not match its recorded length of %d bytes", r.size)
	}
	return nil
}

// read fills b from the file at offset. It returns a *CorruptError if the file is too
// short.
func (r *SnapshotReader) read(b []byte, offset int64) error {
	switch n, err := r.file.ReadAt(b, offset); {
	case n == len(b):
		return nil
	case err == io.EOF:
		return corruptError(r.name, offset+int64(n), "snapshot is truncated")
	default:
		return fmt.Errorf("wal: read a snapshot: %w", err)
	}
}

// Size returns the size of the body in bytes.
func (r *SnapshotReader) Size() int64 { return r.size }

// Read reads the next bytes of the body.
func (r *SnapshotReader) Read(b []byte) (int, error) {
	n, err := r.readBlock(b, r.offset)
	r.offset += int64(n)
	return n, err
}

// ReadAt reads from the body at the given offset.
func (r *SnapshotReader) ReadAt(b []byte, offset int64) (n int, err error) {
	for n < len(b) && err == nil {
		var k int
		k, err = r.readBlock(b[n:], offset+int64(n))
		n += k
	}
	return n, err
}

// readBlock reads from the body at offset, stopping at the end of the block.
func (r *SnapshotReader) readBlock(b []byte, offset int64) (int, error) {
	if offset < 0 || offset >= r.size {
		return 0, io.EOF
	}
	if err := r.loadBlock(offset / blockSize); err != nil {
		return 0, err
	}
	return copy(b, r.block[offset%blockSize:len(r.block)-checksumSize]), nil
}

// loadBlock reads and verifies a block, unless it is already loaded.
func (r *SnapshotReader) loadBlock(index int64) error {
	if index == r.blockIndex {
		return nil
	}
	r.blockIndex = -1
	n := min(r.size-index*blockSize, blockSize)
	if r.block == nil {
		r.block = make([]byte, 0, min(r.size, blockSize)+checksumSize)
	}
	r.block = r.block[:n+checksumSize]
	offset := r.start + index*(blockSize+checksumSize)
	if err := r.read(r.block, offset); err != nil {
		return err
	}
	if blockChecksum(r.seed, uint64(index), r.block[:n]) != checksum(binary.BigEndian.Uint32(r.block[n:])) {
		return corruptError(r.name, offset, "snapshot block checksum mismatch")
	}
	r.blockIndex = index
	return nil
}

// Close closes the file.
func (r *SnapshotReader) Close() error { return r.file.Close() }

// verifySnapshot verifies every checksum in a snapshot.
func verifySnapshot(d Disk, p position) (raft.SnapshotMeta, error) {
	meta, r, err := openSnapshot(d, p)
	if err != nil {
		return meta, err
	}
	defer r.Close()
	for index := int64(0); index*blockSize < r.size; index++ {
		if err := r.loadBlock(index); err != nil {
			return meta, err
		}
	}
	return meta, nil
}
