package lab

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/command"
)

func TestWholeRaftFromStubToSolution(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs the go command")
	solved := read(t, "../internal/raftlab/testdata/correct/cautious.go.txt")
	clone := filepath.Join(t.TempDir(), "a clone")
	if err := errors.Join(os.Mkdir(clone, 0o755), copyModule(root, clone)); err != nil {
		t.Fatal(err)
	}
	t.Chdir(filepath.Join(clone, "docs"))
	t.Setenv("GOPROXY", "off") // the lab needs no download
	const file = "../data/labs/raft/raft.go"
	lab := func(args string, wantErr error, want string) {
		t.Helper()
		var out strings.Builder
		if err := Run(t.Context(), &out, strings.Fields("raft "+args)); !errors.Is(err, wantErr) ||
			!strings.Contains(filepath.ToSlash(out.String()), want) {
			t.Fatalf("sim lab raft %s: %v, want %v and %q:\n%s", args, err, wantErr, want, &out)
		}
	}
	lab("", nil, "Write your Raft in "+file)
	lab("", command.ErrFailed, "sim lab raft ../data/labs/raft/failure.txt -seed 1")
	lab("../data/labs/raft/failure.txt -seed 1", command.ErrFailed, "no server is leader")

	write(t, file, "package main\n\nfunc {\n")
	lab("", command.ErrFailed, "raft.go:3")

	// Repairing a damaged lab keeps the reader's code.
	write(t, file, solved)
	if err := errors.Join(os.Remove("../data/labs/raft/go.mod"), os.Remove("../data/labs/raft/main.go")); err != nil {
		t.Fatal(err)
	}
	lab("-stage elections -seeds 5", nil, "Stage 1 passes.")
}
