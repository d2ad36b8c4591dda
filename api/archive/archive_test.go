package archive

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var sample = Meta{ID: "7-2", Index: 7, Term: 2, Configuration: Configuration{[]Server{{0, "a", "10.0.0.1:8300"}}}, ConfigurationIndex: 1}

func saveSample(w io.Writer) error { _, err := io.WriteString(w, "the state"); return err }

func sampleArchive(t testing.TB) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := Write(&b, sample, saveSample); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestWriteReadRoundTrip(t *testing.T) {
	meta, state, err := Read(bytes.NewReader(sampleArchive(t)), 100)
	want := sample
	want.Version, want.Size = 1, 9
	if d := cmp.Diff(want, meta); d != "" || string(state) != "the state" || err != nil {
		t.Errorf("Read(): meta diff (-want +got): %s, state = %q, err = %v", d, state, err)
	}
}

func TestWriteCompressesOnlyWhenWorthwhile(t *testing.T) {
	for _, tc := range []struct {
		size, randomPercent int
		compressed          bool
	}{{2 << 20, 60, true}, {2 << 20, 85, false}, {64 << 10, 85, true}} {
		state, rng := make([]byte, tc.size), rand.NewChaCha8([32]byte{})
		for block := range slices.Chunk(state, 1024) {
			rng.Read(block[:len(block)*tc.randomPercent/100])
		}
		var b bytes.Buffer
		if err := Write(&b, sample, func(w io.Writer) error { _, err := w.Write(state); return err }); err != nil {
			t.Fatal(err)
		}
		if got := b.Len() < tc.size; got != tc.compressed {
			t.Errorf("%+v: the archive has %d bytes", tc, b.Len())
		}
		if _, got, err := Read(&b, int64(tc.size)); err != nil || !bytes.Equal(got, state) {
			t.Errorf("%+v: Read returned a different state, err = %v", tc, err)
		}
	}
}

func TestReadDetectsCorruption(t *testing.T) {
	data := sampleArchive(t)
	for n := range data {
		if _, _, err := Read(bytes.NewReader(data[:n]), 100); err == nil {
			t.Errorf("Read of the first %d of %d bytes succeeded, want error", n, len(data))
		}
	}
	// Corrupt the data before compressing it; otherwise gzip's checksum would catch the
	// change first.
	gz, _ := gzip.NewReader(bytes.NewReader(data))
	plain, _ := io.ReadAll(gz)
	for _, target := range []string{"the state", `"Index":7`, "10.0.0.1"} {
		b := bytes.Clone(plain)
		offset := bytes.Index(b, []byte(target))
		b[offset+len(target)-1] ^= 1
		if _, _, err := Read(bytes.NewReader(gzipBytes(b)), 100); err == nil || !strings.Contains(err.Error(), "is corrupt") {
			t.Errorf("after corrupting %s: Read() error = %v, want a checksum mismatch", target, err)
		}
	}
}

func gzipBytes(b []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	w.Write(b)
	w.Close()
	return out.Bytes()
}

// buildArchive builds an archive from alternating file names and contents.
func buildArchive(files ...string) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for i := 0; i < len(files); i += 2 {
		w.WriteHeader(&tar.Header{Name: files[i], Size: int64(len(files[i+1])), Mode: 0o600})
		io.WriteString(w, files[i+1])
	}
	w.Close()
	return gzipBytes(out.Bytes())
}

func sumOf(name, content string) string {
	sum := sha256.Sum256([]byte(content))
	return sumLine(sum[:], name)
}

// archiveWithMeta builds an archive with a one-byte state and correct checksums.
func archiveWithMeta(meta string) []byte {
	return buildArchive("meta.json", meta, "state.bin", "x", "SHA256SUMS", sumOf("meta.json", meta)+sumOf("state.bin", "x"))
}

func TestScanVerifiesStateThatIsNotConsumed(t *testing.T) {
	data := archiveWithMeta(`{"Version":2,"Size":1}`)
	if meta, err := Scan(bytes.NewReader(data), func(io.Reader, int64) error { return nil }); err != nil || meta.Version != OwnVersion {
		t.Errorf("Scan() = %+v, %v; want version 2", meta, err)
	}
	if _, err := Scan(bytes.NewReader(data), func(io.Reader, int64) error { return io.EOF }); err != io.EOF {
		t.Errorf("Scan() = %v, want the error from consume", err)
	}
}

// flakyWriter fails one write, after accepting the given number.
type flakyWriter struct{ accepts int }

func (w *flakyWriter) Write(b []byte) (int, error) {
	if w.accepts--; w.accepts == -1 {
		return 0, io.ErrClosedPipe
	}
	return len(b), nil
}

func TestWriteReportsEveryFailedWrite(t *testing.T) {
	for accepts := 0; ; accepts++ {
		w := &flakyWriter{accepts}
		if err := Write(w, sample, saveSample); (err != nil) != (w.accepts < 0) {
			t.Fatalf("with a failure after %d writes: Write() = %v", accepts, err)
		} else if err == nil {
			break
		}
	}
	calls := 0
	err := Write(io.Discard, sample, func(w io.Writer) error {
		if saveSample(w); calls > 0 {
			return io.ErrClosedPipe
		}
		calls++
		return nil
	})
	if !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("Write() = %v, want the error from the second call of save", err)
	}
}

func TestReadRejectsInvalidArchives(t *testing.T) {
	for name, test := range map[string]struct {
		b       []byte
		wantErr string
	}{
		"text":               {[]byte("hello"), "not a snapshot"},
		"empty input":        {nil, "not a snapshot"},
		"an empty tar":       {buildArchive(), "meta.json is missing"},
		"an unrelated tar":   {buildArchive("../etc/passwd", "x"), "does not belong"},
		"one file twice":     {buildArchive("meta.json", "{}", "meta.json", "{}"), "twice"},
		"no checksums":       {buildArchive("meta.json", "{}", "state.bin", "x", "SHA256SUMS", ""), "no line for meta.json"},
		"a foreign checksum": {buildArchive("meta.json", "{}", "state.bin", "x", "SHA256SUMS", "00  passwd\n"), "has the unexpected line"},
		"no state checksum":  {buildArchive("meta.json", "{}", "state.bin", "x", "SHA256SUMS", sumOf("meta.json", "{}")), "for state.bin"},
		"no state":           {buildArchive("meta.json", "{}", "SHA256SUMS", ""), "state.bin is missing"},
		"no checksum file":   {buildArchive("meta.json", "{}", "state.bin", "x"), "SHA256SUMS is missing"},
		"large metadata":     {buildArchive("meta.json", strings.Repeat(" ", maxMetaSize+1)), "at most"},
		"large checksums":    {buildArchive("SHA256SUMS", strings.Repeat(" ", maxSumsSize+1)), "at most"},
		"invalid metadata":   {archiveWithMeta("["), "decode meta.json"},
		"version 0":          {archiveWithMeta(`{"Size":1}`), "unsupported version"},
		"version 3":          {archiveWithMeta(`{"Version":3,"Size":1}`), "unsupported version"},
		"a short state":      {archiveWithMeta(`{"Version":2,"Size":2}`), "says 2"},
		"a long state":       {archiveWithMeta(`{"Version":1}`), "says 0"},
		"a large state":      {buildArchive("meta.json", "{}", "state.bin", strings.Repeat("x", 101)), "at most 100"},
	} {
		if _, _, err := Read(bytes.NewReader(test.b), 100); err == nil || !strings.Contains(err.Error(), test.wantErr) {
			t.Errorf("%s: Read() error = %v, want %q", name, err, test.wantErr)
		}
	}
}

func TestWriteReportsSaveErrors(t *testing.T) {
	broken := errors.New("broken")
	if err := Write(io.Discard, sample, func(io.Writer) error { return broken }); !errors.Is(err, broken) {
		t.Errorf("Write() = %v, want the error from save", err)
	}
	calls := 0 // the second call writes a different state
	if err := Write(io.Discard, sample, func(w io.Writer) error {
		calls++
		_, err := w.Write(make([]byte, calls))
		return err
	}); err == nil {
		t.Error("Write of a state that grows between calls succeeded, want error")
	}
}

func FuzzRead(f *testing.F) {
	f.Add(sampleArchive(f))
	f.Add(buildArchive("meta.json", "{}", "state.bin", "x", "SHA256SUMS", ""))
	f.Fuzz(func(t *testing.T, b []byte) { Read(bytes.NewReader(b), 1000) })
}
