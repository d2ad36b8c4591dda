package main

import (
	"bytes"
	bin "encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/process"
)

// stoppedServerWithData starts a server, writes 50 keys, kills it, and returns it with
// its data directory.
func stoppedServerWithData(t *testing.T) (p *process.Agent, dir string) {
	t.Helper()
	dir = t.TempDir()
	p = startSingleServer(t, "-node=lone", "-data-dir="+dir)
	for i := range 50 {
		p.MustDo(200, "PUT", fmt.Sprintf("/v1/kv/k%02d", i), strings.Repeat("v", 100))
	}
	p.Kill()
	return p, dir
}

// startOnCopy copies the server's data directory, applies change to the newest log
// segment in the copy, and starts the server on it. It returns the new process and the
// segment's path.
func startOnCopy(t *testing.T, p *process.Agent, dir string, change func([]byte) []byte) (*process.Agent, string) {
	t.Helper()
	file, b := newestSegment(t, dir)
	copyDir := t.TempDir()
	if err := os.CopyFS(copyDir, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(copyDir, "raft", filepath.Base(file))
	if err := os.WriteFile(file, change(b), 0o600); err != nil {
		t.Fatal(err)
	}
	args := slices.Clone(p.Args)
	args[slices.Index(args, "-data-dir="+dir)] = "-data-dir=" + copyDir
	return (&process.Agent{T: t, IP: p.IP, Args: args}).Start(), file
}

// newestSegment returns the path and contents of the newest log segment.
func newestSegment(t *testing.T, dir string) (string, []byte) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "raft", "*.wal"))
	if len(files) == 0 {
		t.Fatalf("no segment in %s", dir)
	}
	file := slices.Max(files)
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return file, b
}

// lastRecord returns the offsets at which a segment's last record starts and its
// payload ends. See package praetor/raft/wal for the format.
func lastRecord(b []byte) (from, to int) {
	// The segment header and each record header take 32 bytes, and records are aligned
	// to 32 bytes.
	for offset := 32; offset+32 <= len(b); offset = (to + 31) &^ 31 {
		n := int(bin.BigEndian.Uint32(b[offset:]))
		if n == 0 {
			break
		}
		from, to = offset, offset+32+n
	}
	return from, to
}

var keyNamePattern = regexp.MustCompile(`k\d\d`)

// TestServerRepairsTornLogTail truncates or appends to the newest log segment, as a
// crash or a manual edit might.
func TestServerRepairsTornLogTail(t *testing.T) {
	t.Parallel()
	p, dir := stoppedServerWithData(t)
	// A torn record was never committed. If the server ran for long enough to note in this
	// file that the last record was, it would rightly refuse to serve without that record.
	if err := os.RemoveAll(filepath.Join(dir, "raft", "committed")); err != nil {
		t.Fatal(err)
	}
	_, intact := newestSegment(t, dir)
	from, end := lastRecord(intact)
	nextRecord := (end + 31) &^ 31
	garbage := bytes.Repeat([]byte("garbage!"), 625)
	middle := (from + end) / 2
	for _, c := range []struct {
		name  string
		bytes []byte
		lost  []byte // records that are lost
	}{
		{"truncated by 1 byte", intact[:len(intact)-1], nil},
		{"truncated by 7 bytes", intact[:len(intact)-7], nil},
		{"truncated by 100 bytes", intact[:len(intact)-100], nil},
		{"trailing zeros removed", intact[:end], nil},
		{"truncated within the last record", intact[:middle], intact[from:end]},
		{"37 bytes of garbage at the end of the file", slices.Concat(intact, garbage[:37]), nil},
		{"5000 bytes of garbage at the end of the file", slices.Concat(intact, garbage), nil},
		{"37 bytes of garbage after the last record", slices.Concat(intact[:end], garbage[:37]), nil},
		{"5000 bytes of garbage where the next record goes", slices.Concat(intact[:nextRecord], garbage), nil},
		{"100 bytes of garbage in the zeros", slices.Concat(intact[:nextRecord], garbage[:100], intact[nextRecord+100:]), nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, _ := startOnCopy(t, p, dir, func([]byte) []byte { return c.bytes })
			p.AwaitReady()
			keys := process.GetJSON[[]string](p, "/v1/kv/?keys")
			if want := 50 - len(keyNamePattern.FindAll(c.lost, -1)); len(keys) != want {
				t.Errorf("got %d keys, want %d", len(keys), want)
			}
			p.AwaitLog("repaired")
			p.MustDo(200, "PUT", "/v1/kv/later", "after repair")
			p.Kill()
			p.Start().AwaitReady()
			p.MustDo(200, "GET", "/v1/kv/later", "")
			if strings.Contains(p.Output(), "repaired") {
				t.Error("the next start repaired the log again")
			}
		})
	}
}

func TestServerWithCorruptLogFailsWithAdvice(t *testing.T) {
	t.Parallel()
	p, dir := stoppedServerWithData(t)
	_, intact := newestSegment(t, dir)
	_, end := lastRecord(intact)
	if end <= len(intact)/2 {
		t.Fatalf("only %d of %d bytes are used", end, len(intact))
	}
	for name, offset := range map[string]int{
		"at 1/4 of the used bytes":  end / 4,
		"at 3/4 of the used bytes":  end * 3 / 4,
		"in the middle of the file": len(intact) / 2,
	} {
		t.Run(name, func(t *testing.T) {
			p, file := startOnCopy(t, p, dir, func(b []byte) []byte { b[offset] ^= 0x40; return b })
			if code := p.Wait(t); code != 1 {
				t.Errorf("exit code %d, want 1", code)
			}
			out := p.Output()
			for _, want := range []string{filepath.Base(file), "offset", "data directory"} {
				if !strings.Contains(out, want) {
					t.Errorf("output does not contain %q:\n%s", want, out)
				}
			}
			checkLogUnchanged(t, dir, filepath.Dir(filepath.Dir(file)), file, offset)
		})
	}
}

// checkLogUnchanged checks that the logs in two data directories are identical except
// for the flipped bit.
func checkLogUnchanged(t *testing.T, dir, copyDir, file string, offset int) {
	t.Helper()
	want, _ := filepath.Glob(filepath.Join(dir, "raft", "*"))
	got, _ := filepath.Glob(filepath.Join(copyDir, "raft", "*"))
	if len(want) != len(got) {
		t.Errorf("files after the failed start = %v, want %v", got, want)
		return
	}
	for i := range want {
		a, _ := os.ReadFile(want[i])
		b, _ := os.ReadFile(got[i])
		if got[i] == file {
			b[offset] ^= 0x40
		}
		if filepath.Base(got[i]) != filepath.Base(want[i]) || !bytes.Equal(a, b) {
			t.Errorf("the failed start changed %s", got[i])
		}
	}
}
