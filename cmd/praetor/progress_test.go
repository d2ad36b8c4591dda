package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgress(t *testing.T) {
	const line = "Saving: 1.0 MiB of 4.0 MiB (25%)"
	for _, test := range []struct {
		name     string
		terminal bool
		size     int
		takes    time.Duration
		want     string
	}{
		{"fast", true, 1 << 20, time.Second, ""},
		{"terminal", true, 1 << 20, 2300 * time.Millisecond, "\r" + line + "\r" + line + "\r" + strings.Repeat(" ", len(line)) + "\r"},
		{"log", false, 1 << 20, 15 * time.Second, line + "\n" + line + "\n"},
		{"small", false, 1000, time.Minute, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			p := startProgress(&out, test.terminal, "Saving", 4<<20)
			_, _ = p.Write(make([]byte, test.size))
			<-time.After(test.takes)
			p.stop()
			if out.String() != test.want {
				t.Errorf("%s: got %q, want %q", test.name, &out, test.want)
			}
		})
	}
}
