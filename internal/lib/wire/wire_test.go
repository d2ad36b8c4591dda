package wire

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"slices"
	"testing"
)

func TestRoundTrip(t *testing.T) {
	var b []byte
	b = AppendUvarint(b, 1<<63)
	b = AppendVarint(b, -5)
	b = AppendBool(b, true)
	b = AppendString(b, "hello")
	b = AppendBytes(b, []byte{1, 2})
	r := NewReader(b)
	if u, v, t1, s, y := r.Uvarint(), r.Varint(), r.Bool(), r.String(5), r.Bytes(2); u != 1<<63 || v != -5 || !t1 ||
		s != "hello" || !bytes.Equal(y, []byte{1, 2}) {
		t.Fatal(u, v, t1, s, y)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestReaderErrors(t *testing.T) {
	for _, tc := range []struct {
		name string
		in   []byte
		read func(*Reader)
		want error
	}{
		{"short string", []byte{5, 'a'}, func(r *Reader) { r.String(10) }, ErrShort},
		{"long string", []byte{5, 'a', 'b', 'c', 'd', 'e'}, func(r *Reader) { r.String(4) }, ErrTooLong},
		{"empty uvarint", nil, func(r *Reader) { r.Uvarint() }, ErrShort},
		{"overflowing uvarint", bytes.Repeat([]byte{0xff}, 11), func(r *Reader) { r.Uvarint() }, ErrValue},
		{"bool of 2", []byte{2}, func(r *Reader) { r.Bool() }, ErrValue},
		{"count beyond the message", []byte{200, 1, 0}, func(r *Reader) { r.Count(1) }, ErrShort},
		{"count beyond its limit", []byte{2, 0, 0}, func(r *Reader) { r.CountUpTo(1, 1, "keys") }, ErrTooLong},
		{"count at its limit", []byte{1, 0}, func(r *Reader) { r.Next(r.CountUpTo(1, 1, "keys")) }, nil},
		{"bytes left over", []byte{1, 2}, func(r *Reader) { r.Byte() }, ErrTrailing},
		{"Next beyond the message", []byte{1, 2}, func(r *Reader) { r.Next(3) }, ErrShort},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := NewReader(tc.in)
			tc.read(r)
			if err := r.Close(); !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
}

func TestFrameReaderStopsAtFirstError(t *testing.T) {
	for _, tc := range []struct {
		frames []string
		read   string
		want   error
	}{
		{[]string{"a", "b", "c", "d"}, "abc", nil},
		{[]string{"a", "b"}, "ab", io.ErrUnexpectedEOF},
		{[]string{"a", "bb", "c"}, "ab", ErrTrailing},
		{[]string{"a", "bbb", "c"}, "a", ErrTooLong},
	} {
		var stream, read []byte
		for _, frame := range tc.frames {
			stream = AppendFrame(stream, []byte(frame))
		}
		f := FrameReader{Src: bytes.NewReader(stream), Limit: 2}
		decode := func(r *Reader) { read = append(read, r.Byte()) }
		f.ReadFrames(2, decode)
		f.ReadFrames(1, decode)
		if string(read) != tc.read || !errors.Is(f.Err, tc.want) {
			t.Errorf("%q: read %q with error %v, want %q and %v", tc.frames, read, f.Err, tc.read, tc.want)
		}
	}
}

func TestFrames(t *testing.T) {
	b := AppendFrame(nil, []byte("one"))
	b = AppendFrame(b, nil)
	src := bytes.NewReader(b)
	for _, want := range []string{"one", ""} {
		got, err := ReadFrame(src, nil, 3)
		if err != nil || string(got) != want {
			t.Fatalf("got %q, %v; want %q", got, err, want)
		}
	}
	if _, err := ReadFrame(src, nil, 3); err != io.EOF {
		t.Errorf("at the end: got %v, want io.EOF", err)
	}
	if _, err := ReadFrame(bytes.NewReader(b), nil, 2); !errors.Is(err, ErrTooLong) {
		t.Errorf("frame over the limit: got %v, want ErrTooLong", err)
	}
	if _, err := ReadFrame(bytes.NewReader(b[:5]), nil, 3); err != io.ErrUnexpectedEOF {
		t.Errorf("truncated frame: got %v, want io.ErrUnexpectedEOF", err)
	}
}

// ReadFrame must allocate memory only for bytes that have arrived, not for the length
// that the frame declares.
func TestDeclaredLengthDoesNotAllocate(t *testing.T) {
	const limit = 64 << 20
	head := []byte{limit >> 24, 0, 0, 0}
	for _, sent := range []int{0, 1, 100_000} {
		b := append(slices.Clone(head), make([]byte, sent)...)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := ReadFrame(bytes.NewReader(b), nil, limit)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err != io.ErrUnexpectedEOF || allocated > uint64(4*sent+4*initialAlloc) {
			t.Errorf("after %d bytes: allocated %d bytes, error %v; want a proportional allocation and ErrUnexpectedEOF",
				sent, allocated, err)
		}
	}
}

func TestFramesOfAnyLength(t *testing.T) {
	for _, n := range []int{0, 1, initialAlloc - 1, initialAlloc, initialAlloc + 1, 5*initialAlloc + 3} {
		want := bytes.Repeat([]byte("abc"), n)[:n]
		for _, buf := range [][]byte{nil, make([]byte, 7, 100), make([]byte, 6*initialAlloc)} {
			if got, err := ReadFrame(bytes.NewReader(AppendFrame(nil, want)), buf, n); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%d bytes into %d: got %d, %v", n, cap(buf), len(got), err)
			}
		}
	}
}

func FuzzReader(f *testing.F) {
	f.Add([]byte{5, 'h', 'e', 'l', 'l', 'o', 1, 3})
	f.Fuzz(func(t *testing.T, b []byte) {
		r := NewReader(b)
		for r.Err() == nil && r.Len() > 0 {
			before := r.Len()
			_ = r.String(64)
			_ = r.Bool()
			_ = r.Varint()
			if n := r.Count(2); n*2 > before {
				t.Fatalf("count %d in %d bytes", n, before)
			}
		}
	})
}
