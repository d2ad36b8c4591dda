package archive

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
)

// Meta describes a snapshot. Its JSON encoding matches Consul's.
type Meta struct {
	Version            int // SharedVersion or OwnVersion
	ID                 string
	Index              uint64 // index of the last log entry included in the state
	Term               uint64 // term of that entry
	Configuration      Configuration
	ConfigurationIndex uint64
	Size               int64 // size of state.bin in bytes
}

// Configuration lists the servers at the time the snapshot was saved. It is
// informational only: a restore does not change cluster membership.
type Configuration struct{ Servers []Server }

// Server is one server of a Configuration.
type Server struct {
	Suffrage int // 0 for a voter, 1 for a non-voter
	ID       string
	Address  string
}

// Archive versions. They differ only in which programs accept them.
const (
	// SharedVersion is the only version that Consul and Praetor's first release accept.
	// A Consul server crashes when it restores state that Consul did not write.
	SharedVersion = 1
	// OwnVersion marks the state as Praetor's, so that Consul rejects the archive.
	OwnVersion = 2
)

// The names of the files in the archive, in order.
const (
	metaName  = "meta.json"
	stateName = "state.bin"
	sumsName  = "SHA256SUMS"
)

// Size limits of the metadata and checksum files, in bytes.
const (
	maxMetaSize = 64 << 10
	maxSumsSize = 4096
)

// Write writes an archive of the state produced by save. It calls save twice, and both
// calls must produce identical output. Write sets meta.Size, and sets meta.Version to
// SharedVersion unless it is OwnVersion.
func Write(w io.Writer, meta Meta, save func(io.Writer) error) error {
	measure := &checksumWriter{hash: sha256.New()}
	sample := newCompressionSample()
	if err := save(io.MultiWriter(measure, sample)); err != nil {
		return err
	}
	meta.Size = measure.n
	if meta.Version != OwnVersion {
		meta.Version = SharedVersion
	}
	metaJSON, err := json.Marshal(meta)
	if err != nil {
		return fmt.Errorf("archive: encode %s: %w", metaName, err)
	}
	gz, _ := gzip.NewWriterLevel(w, sample.level())
	tw := tar.NewWriter(gz)
	addFile := func(name string, size int64, write func(io.Writer) error) {
		if err == nil {
			err = tw.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size})
		}
		if err == nil {
			err = write(tw)
		}
	}
	writeBytes := func(b []byte) func(io.Writer) error {
		return func(w io.Writer) error { _, err := w.Write(b); return err }
	}
	metaSum := sha256.Sum256(metaJSON)
	sums := sumLine(metaSum[:], metaName) + sumLine(measure.hash.Sum(nil), stateName)
	addFile(metaName, int64(len(metaJSON)), writeBytes(metaJSON))
	addFile(stateName, measure.n, save)
	addFile(sumsName, int64(len(sums)), writeBytes([]byte(sums)))
	if err != nil {
		return fmt.Errorf("archive: write: %w", err)
	}
	if err := errors.Join(tw.Close(), gz.Close()); err != nil {
		return fmt.Errorf("archive: write: %w", err)
	}
	return nil
}

// checksumWriter computes the length and checksum of the data written to it.
type checksumWriter struct {
	hash hash.Hash
	n    int64
}

// Write implements io.Writer.
func (w *checksumWriter) Write(b []byte) (int, error) {
	w.n += int64(len(b))
	return w.hash.Write(b)
}

func sumLine(sum []byte, name string) string { return hex.EncodeToString(sum) + "  " + name + "\n" }

// Read reads and verifies an archive, which must contain exactly the three files with
// matching checksums. It rejects a state larger than maxState bytes.
func Read(r io.Reader, maxState int64) (meta Meta, state []byte, err error) {
	var b bytes.Buffer
	meta, err = Scan(r, func(r io.Reader, size int64) error {
		if size > maxState {
			return fmt.Errorf("it has %d bytes, but at most %d are allowed", size, maxState)
		}
		_, err := io.Copy(&b, r) // don't preallocate size bytes: the header is untrusted
		return err
	})
	if err != nil {
		return Meta{}, nil, err
	}
	return meta, b.Bytes(), nil
}

// Scan reads an archive of any size in one pass and verifies it like Read. It passes
// the state and its size to consume before verification is complete, so the caller must
// not rely on that data until Scan returns without an error. If consume returns an
// error, Scan stops and returns it.
func Scan(r io.Reader, consume func(state io.Reader, size int64) error) (Meta, error) {
	c := contents{sums: map[string]string{}}
	var consumeErr error
	err := c.read(r, func(state io.Reader, size int64) error {
		consumeErr = consume(state, size)
		return consumeErr
	})
	switch {
	case consumeErr != nil:
		return Meta{}, consumeErr
	case err != nil:
		return Meta{}, fmt.Errorf("archive: read: %w", err)
	}
	if err := c.verify(); err != nil {
		return Meta{}, fmt.Errorf("archive: verify: %w", err)
	}
	var meta Meta
	if err := json.Unmarshal(c.meta, &meta); err != nil {
		return Meta{}, fmt.Errorf("archive: decode %s: %w", metaName, err)
	}
	switch {
	case meta.Version != SharedVersion && meta.Version != OwnVersion:
		return Meta{}, fmt.Errorf("archive: unsupported version %d; this program supports %d and %d",
			meta.Version, SharedVersion, OwnVersion)
	case meta.Size != c.size:
		return Meta{}, fmt.Errorf("archive: %s has %d bytes, but %s says %d", stateName, c.size, metaName, meta.Size)
	}
	return meta, nil
}

// contents holds the data collected while reading an archive: the two small files, the
// size of the state and the computed checksums.
type contents struct {
	meta, sumsFile []byte            // contents of metaName and sumsName
	size           int64             // size of the state
	sums           map[string]string // computed checksum line for each file, by name
}

// read reads the archive's files. Each must appear exactly once, and no others are
// allowed.
func (c *contents) read(r io.Reader, consume func(io.Reader, int64) error) error {
	gz, err := gzip.NewReader(r)
	if err != nil {
		return fmt.Errorf("not a snapshot: %w", err)
	}
	src := tar.NewReader(gz)
	for {
		h, err := src.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}
		if err := c.readFile(h, src, consume); err != nil {
			return err
		}
	}
	// Read past the end of the tar stream so that gzip verifies its trailing checksum,
	// which detects truncation.
	if _, err := io.Copy(io.Discard, io.LimitReader(gz, maxMetaSize)); err != nil {
		return err
	}
	for _, name := range []string{metaName, stateName, sumsName} {
		if _, ok := c.sums[name]; !ok {
			return fmt.Errorf("%s is missing", name)
		}
	}
	return nil
}

// readFile reads one file from the archive.
func (c *contents) readFile(h *tar.Header, src io.Reader, consume func(io.Reader, int64) error) error {
	sum := &checksumWriter{hash: sha256.New()}
	src = io.TeeReader(src, sum)
	readSmall := func(dst *[]byte, limit int64) (err error) {
		if h.Size > limit {
			return fmt.Errorf("it has %d bytes, but at most %d are allowed", h.Size, limit)
		}
		*dst, err = io.ReadAll(src)
		return err
	}
	_, duplicate := c.sums[h.Name]
	var err error
	switch {
	case h.Typeflag != tar.TypeReg:
		return fmt.Errorf("%q does not belong in a snapshot", h.Name)
	case duplicate:
		return fmt.Errorf("%q appears twice", h.Name)
	case h.Name == metaName:
		err = readSmall(&c.meta, maxMetaSize)
	case h.Name == sumsName:
		err = readSmall(&c.sumsFile, maxSumsSize)
	case h.Name == stateName:
		if err = consume(src, h.Size); err == nil {
			_, err = io.Copy(io.Discard, src) // drain whatever consume did not read
		}
		c.size = sum.n
	default:
		return fmt.Errorf("%q does not belong in a snapshot", h.Name)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	c.sums[h.Name] = sumLine(sum.hash.Sum(nil), h.Name)
	return nil
}

// verify compares the computed checksums with those listed in the archive.
func (c *contents) verify() error {
	unverified := map[string]bool{metaName: true, stateName: true}
	for line := range strings.Lines(string(c.sumsFile)) {
		_, name, ok := strings.Cut(strings.TrimSpace(line), "  ")
		if !ok || !unverified[name] {
			return fmt.Errorf("%s has the unexpected line %.100q", sumsName, line)
		}
		if c.sums[name] != line {
			return fmt.Errorf("%s is corrupt: its checksum is %.64s, but %s says %s",
				name, c.sums[name], sumsName, strings.TrimSpace(line))
		}
		delete(unverified, name)
	}
	for _, name := range []string{metaName, stateName} {
		if unverified[name] {
			return fmt.Errorf("%s has no line for %s", sumsName, name)
		}
	}
	return nil
}
