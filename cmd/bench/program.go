package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"praetor/internal/dev/process"
)

// A kind determines how a program is started and measured.
type kind int

const (
	kindPraetor kind = iota
	kindConsul
	kindEtcd
	kindBare
)

// A program is one side of a comparison.
type program struct {
	name     string // its label in the report
	kind     kind
	binary   string
	etcdLoad string // the load generator, for etcd
	secure   bool   // run with tokens, TLS and a gossip key
	cached   bool   // add a client agent with dns_config.use_cache
}

// installHints says how to get the programs that -against knows by name.
var installHints = map[kind]string{
	kindConsul: "install it with `micromamba create -y -p DIR -c conda-forge consul` and pass DIR/bin/consul",
	kindEtcd:   "install it with `apt-get install etcd-server`",
}

// findPrograms returns the program under test, followed by those of -against. It puts
// the binaries that it builds in dir.
func findPrograms(ctx context.Context, o options, dir string) ([]program, error) {
	subject := program{name: "praetor", binary: o.program, secure: o.secure}
	if subject.binary == "" {
		subject.binary = filepath.Join(dir, "praetor")
	}
	programs := []program{subject}
	for _, name := range splitList(o.against) {
		p, err := findProgram(ctx, name, subject, dir)
		if err != nil {
			return nil, fmt.Errorf("-against %s: %w", name, err)
		}
		for _, earlier := range programs {
			if earlier.name == p.name {
				p.name = fmt.Sprintf("%s#%d", p.name, len(programs))
			}
		}
		programs = append(programs, p)
	}
	if o.program == "" {
		return programs, goBuild(ctx, "", "praetor/cmd/praetor", subject.binary)
	}
	return programs, nil
}

// findProgram resolves one element of -against.
func findProgram(ctx context.Context, name string, subject program, dir string) (program, error) {
	p := program{name: filepath.Base(name), secure: subject.secure}
	switch {
	case name == "bare":
		return program{name: name, kind: kindBare}, nil
	case name == "open" && !subject.secure:
		return p, errors.New("needs -secure, or both clusters would be open")
	case name == "open":
		return program{name: name, binary: subject.binary}, nil
	case strings.HasPrefix(p.name, "consul"): // a binary's name decides its kind
		p.kind = kindConsul
	case strings.HasPrefix(p.name, "etcd"):
		p.kind = kindEtcd
	}
	if p.kind == kindEtcd && p.secure {
		return p, errors.New("etcd cannot be measured with -secure")
	}
	var err error
	if info, statErr := os.Stat(name); statErr == nil && info.Mode().IsRegular() {
		p.binary, err = filepath.Abs(name)
	} else if hint, ok := installHints[p.kind]; !ok {
		p.name = name
		p.binary, err = buildRevision(ctx, name, dir)
	} else if p.binary, err = exec.LookPath(name); err != nil {
		err = fmt.Errorf("program not found; %s", hint)
	}
	if err == nil && p.kind == kindEtcd {
		p.etcdLoad, err = buildEtcdLoad(ctx, dir)
	}
	return p, err
}

// buildRevision builds Praetor at a git revision of the current clone, without touching
// the working tree, and returns the path of the binary.
func buildRevision(ctx context.Context, revision, dir string) (string, error) {
	commit, err := process.Output(ctx, "", "git", "rev-parse", "--verify", "--end-of-options", revision+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("neither a file nor a git revision of this clone: %w", err)
	}
	source, err := process.Unpack(ctx, "", commit, dir)
	if err != nil {
		return "", err
	}
	return source + ".bin", goBuild(ctx, source, "./cmd/praetor", source+".bin")
}

// goBuild builds a package of the module in dir. -trimpath lets the build cache serve a
// revision again, although it is unpacked in a new directory each time.
func goBuild(ctx context.Context, dir, pkg, binary string) error {
	progress("building %s", filepath.Join(filepath.Base(dir), pkg))
	_, err := process.Output(ctx, dir, "go", "build", "-trimpath", "-buildvcs=false", "-o", binary, pkg)
	return err
}

// consulFlags returns the flags that a Consul binary needs beyond Praetor's. Since 1.14,
// every server listens on the same gRPC port unless told otherwise.
func consulFlags(ctx context.Context, binary string) ([]string, error) {
	text, err := process.Output(ctx, "", binary, "version")
	if err != nil {
		return nil, err
	}
	var major, minor int
	if _, err := fmt.Sscanf(strings.TrimPrefix(strings.TrimPrefix(text, "Consul "), "v"), "%d.%d",
		&major, &minor); err != nil {
		return nil, fmt.Errorf("%s version: unexpected output %q", binary, text)
	}
	version, _, _ := strings.Cut(text, "\n")
	progress("%s is %s", binary, version)
	flags := []string{"-hcl=disable_update_check=true"}
	if major > 1 || minor >= 14 {
		flags = append(flags, "-hcl=ports{grpc_tls=-1}")
	}
	return flags, nil
}
