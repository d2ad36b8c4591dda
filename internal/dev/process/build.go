package process

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"praetor/internal/dev/testdepth"
)

var (
	startDir, binDir string   // set by Main
	builds           sync.Map // from the path of a binary to a function that builds it once
)

// Main runs the tests, removes the binaries and exits. Call it from TestMain. Tests of
// processes mostly wait, so at least parallel of them run at once, unless -parallel is set.
func Main(m *testing.M, parallel int) {
	flag.Set("test.parallel", fmt.Sprint(max(parallel, runtime.GOMAXPROCS(0))))
	var err error
	if binDir, err = os.MkdirTemp("", "praetor-test-"); err != nil {
		panic(err)
	}
	startDir, _ = os.Getwd() // tests may change it
	code := m.Run()
	os.RemoveAll(binDir)
	os.Exit(code)
}

// BinDir returns the temporary directory into which [Build] puts programs.
func BinDir() string { return binDir }

// Build returns the path of the program cmd/name, built from the working tree.
func Build(name string) (string, error) {
	return buildOnce(name, func(path string) error {
		root, err := Output(context.Background(), startDir, "go", "list", "-m", "-f", "{{.Dir}}", "praetor")
		if err != nil {
			return err
		}
		return link(path, root, "./cmd/"+name)
	})
}

func buildOnce(name string, build func(path string) error) (string, error) {
	if binDir == "" {
		panic("process: TestMain must call Main")
	}
	path := filepath.Join(binDir, name)
	once, _ := builds.LoadOrStore(path, sync.OnceValue(func() error { return build(path) }))
	return path, once.(func() error)()
}

// link builds a program. Unlike go build, go run keeps the executable in the build cache,
// so all packages and later runs share one link. With -exec, it runs "cp EXECUTABLE path".
func link(path, dir string, flagsAndPackage ...string) error {
	args := append([]string{"run", "-exec=cp"}, flagsAndPackage...)
	_, err := Output(context.Background(), dir, "go", append(args, path)...)
	return err
}

// Binary returns the path of praetor. It skips the test under -short.
func Binary(t testing.TB) string {
	t.Helper()
	testdepth.SkipIfShort(t, "builds and runs the praetor binary")
	path, err := Build("praetor")
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Release returns the path of praetor as of a commit. It skips the test except at full
// depth and, outside CI, if the clone lacks the commit.
func Release(t testing.TB, commit string) string {
	t.Helper()
	testdepth.SkipUnlessFull(t, "building a release takes half a minute of CPU time")
	if _, err := Output(t.Context(), startDir, "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		stop := t.Skipf
		if os.Getenv("CI") != "" {
			stop = t.Fatalf
		}
		stop("this clone lacks the release %s; fetch it with 'git fetch --unshallow'", commit)
	}
	path, err := buildOnce("praetor-"+commit, func(path string) error {
		source, err := Unpack(context.Background(), startDir, commit, binDir)
		if err != nil {
			return err
		}
		return link(path, source, "-trimpath", "./cmd/praetor") // so that the cache ignores the directory
	})
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Consul returns the path of HashiCorp's consul. It skips the test if there is none in PATH.
func Consul(t testing.TB) string {
	t.Helper()
	testdepth.SkipIfShort(t, "runs the consul binary")
	path, err := exec.LookPath("consul")
	if err != nil {
		t.Skip("install Consul with `micromamba create -y -p DIR -c conda-forge consul` and add DIR/bin to PATH")
	}
	return path
}

// Unpack extracts a commit of the clone that contains the directory clone. It returns the
// new directory, which is below dir.
func Unpack(ctx context.Context, clone, commit, dir string) (string, error) {
	root, err := Output(ctx, clone, "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return "", err
	}
	source := filepath.Join(dir, commit)
	if _, err := Output(ctx, root, "git", "archive", "--prefix="+commit+"/", "-o", source+".tar", commit); err != nil {
		return "", err
	}
	_, err = Output(ctx, dir, "tar", "-xf", source+".tar")
	return source, err
}

// Output runs a command in dir and returns its trimmed standard output. An error includes
// the command's standard error.
func Output(ctx context.Context, dir, name string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(bytes.TrimSpace(out)), nil
}
