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

// Meta describes a snapshot. The JSON is Consul's.
type Meta struct {
	Version            int // SharedVersion or OwnVersion
	ID                 string
	Index              uint64 // of the last log entry in the state
	Term               uint64 // of that entry
	Configuration      Configuration
	ConfigurationIndex uint64
	Size               int64 // bytes of state.bin
}

// Configuration is the list of servers when the snapshot was saved. It is only
// for information: restoring does not change the servers.
type Configuration struct{ Servers []Server }

// Server is one server of a Configuration.
type Server struct {
	Suffrage int // 0: a voter; 1: not a voter
	ID       string
	Address  string
}

// The versions of an archive. They differ only in who accepts them.
const (
	// SharedVersion is the only one that Consul and Praetor's first release
	// accept. A server of Consul crashes on a state that is not its own.
	SharedVersion = 1
	// OwnVersion says that the state is Praetor's, so Consul refuses to restore it.
	OwnVersion = 2
)

// The names of the files in the archive, in order.
const (
	metaName  = "meta.json"
	stateName = "state.bin"
	sumsName  = "SHA256SUMS"
)

// The limits of the small files, in bytes.
const (
	maxMeta = 1 << 20
	maxSums = 4096
)

// Write writes an archive of the state that save writes. It calls save twice,
// and both calls must write the same. It sets the Size of meta, and its Version
// to SharedVersion unless it is OwnVersion.
func Write(w io.Writer, meta Meta, save func(io.Writer) error) error {
	measure := &checksumWriter{hash: sha256.New()}
	if err := save(measure); err != nil {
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
	gz, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // three times as fast as the default, and hardly larger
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

// checksumWriter computes the length and checksum of what is written to it.
type checksumWriter struct {
	hash hash.Hash
	n    int64
}

// Write implements io.Writer.
func (s *checksumWriter) Write(b []byte) (int, error) {
	s.n += int64(len(b))
	return s.hash.Write(b)
}

func sumLine(sum []byte, name string) string { return hex.EncodeToString(sum) + "  " + name + "\n" }

// Read reads and verifies an archive: it must contain exactly the three files,
// with the right checksums. A state of more than maxState bytes is refused.
func Read(r io.Reader, maxState int64) (meta Meta, state []byte, err error) {
	var b bytes.Buffer
	meta, err = Scan(r, func(r io.Reader, size int64) error {
		if size > maxState {
			return fmt.Errorf("it has %d bytes, at most %d are taken", size, maxState)
		}
		_, err := io.Copy(&b, r) // do not allocate size bytes at once: the header may be forged
		return err
	})
	if err != nil {
		return Meta{}, nil, err
	}
	return meta, b.Bytes(), nil
}

// Scan reads an archive of any size in one pass and verifies it as Read does.
// It passes the state and its size to take before it can verify them. So the
// caller must not use the result of take until Scan has returned without an
// error. If take returns an error, Scan stops and returns it.
func Scan(r io.Reader, consume func(state io.Reader, size int64) error) (Meta, error) {
	f := contents{sums: map[string]string{}}
	var consumeErr error
	err := f.read(r, func(state io.Reader, size int64) error {
		consumeErr = consume(state, size)
		return consumeErr
	})
	switch {
	case consumeErr != nil:
		return Meta{}, consumeErr
	case err != nil:
		return Meta{}, fmt.Errorf("archive: read: %w", err)
	}
	if err := f.verify(); err != nil {
		return Meta{}, fmt.Errorf("archive: verify: %w", err)
	}
	var meta Meta
	if err := json.Unmarshal(f.meta, &meta); err != nil {
		return Meta{}, fmt.Errorf("archive: decode %s: %w", metaName, err)
	}
	switch {
	case meta.Version != SharedVersion && meta.Version != OwnVersion:
		return Meta{}, fmt.Errorf("archive: it is of version %d, this program knows %d and %d", meta.Version, SharedVersion, OwnVersion)
	case meta.Size != f.size:
		return Meta{}, fmt.Errorf("archive: %s has %d bytes, %s says %d", stateName, f.size, metaName, meta.Size)
	}
	return meta, nil
}

// contents is the content of an archive: the small files, and the size of the
// state.
type contents struct {
	meta, sumsFile []byte            // of metaName and sumsName
	size           int64             // of the state
	sums           map[string]string // the line for each file in sumsName, by name
}

// read reads the files. Each of them must be there exactly once, and there must
// be no others.
func (f *contents) read(r io.Reader, consume func(io.Reader, int64) error) error {
	gz, err := gzip.NewReader(r)
	if err != nil {
		return fmt.Errorf("it is no snapshot: %w", err)
	}
	src := tar.NewReader(gz)
	for {
		h, err := src.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}
		if err := f.readFile(h, src, consume); err != nil {
			return err
		}
	}
	// The archive continues after the end of the tar: gzip's own checksum
	// follows, and shows whether the file was cut off.
	if _, err := io.Copy(io.Discard, io.LimitReader(gz, maxMeta)); err != nil {
		return err
	}
	for _, name := range []string{metaName, stateName, sumsName} {
		if _, ok := f.sums[name]; !ok {
			return fmt.Errorf("%s is missing", name)
		}
	}
	return nil
}

// readFile reads one file of an archive.
func (f *contents) readFile(h *tar.Header, src io.Reader, consume func(io.Reader, int64) error) error {
	sum := &checksumWriter{hash: sha256.New()}
	src = io.TeeReader(src, sum)
	readSmall := func(dst *[]byte, limit int64) (err error) {
		if h.Size > limit {
			return fmt.Errorf("it has %d bytes, at most %d are taken", h.Size, limit)
		}
		*dst, err = io.ReadAll(src)
		return err
	}
	_, duplicate := f.sums[h.Name]
	var err error
	switch {
	case h.Typeflag != tar.TypeReg:
		return fmt.Errorf("%q does not belong into a snapshot", h.Name)
	case duplicate:
		return fmt.Errorf("%q is in it twice", h.Name)
	case h.Name == metaName:
		err = readSmall(&f.meta, maxMeta)
	case h.Name == sumsName:
		err = readSmall(&f.sumsFile, maxSums)
	case h.Name == stateName:
		if err = consume(src, h.Size); err == nil {
			_, err = io.Copy(io.Discard, src) // what take has not read
		}
		f.size = sum.n
	default:
		return fmt.Errorf("%q does not belong into a snapshot", h.Name)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	f.sums[h.Name] = sumLine(sum.hash.Sum(nil), h.Name)
	return nil
}

// verify compares the checksums.
func (f *contents) verify() error {
	unverified := map[string]bool{metaName: true, stateName: true}
	for line := range strings.Lines(string(f.sumsFile)) {
		_, name, ok := strings.Cut(strings.TrimSpace(line), "  ")
		if !ok || !unverified[name] {
			return fmt.Errorf("%s has the line %.100q", sumsName, line)
		}
		if f.sums[name] != line {
			return fmt.Errorf("%s is damaged: its checksum is %.64s, %s says %s", name, f.sums[name], sumsName, strings.TrimSpace(line))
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
