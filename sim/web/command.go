package web

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"praetor/sim/command"
)

// Run is the command "sim web". It builds the site from the checkout that holds
// the working directory. Then it writes the site, or serves it until ctx ends.
func Run(ctx context.Context, out io.Writer, args []string) error {
	fs := flag.NewFlagSet("web", flag.ContinueOnError)
	fs.SetOutput(out)
	addr := fs.String("addr", "127.0.0.1:8580", "where to serve the site")
	dir := fs.String("o", "", "write the site to this folder instead")
	if err := command.ParseOptions(fs, args); err != nil {
		return err
	}
	var err error
	if *dir != "" {
		err = export(ctx, out, *dir)
	} else {
		err = serve(ctx, out, *addr)
	}
	if err != nil {
		return fmt.Errorf("sim web: %w", err)
	}
	return nil
}

func export(ctx context.Context, out io.Writer, dir string) error {
	if err := checkOutputDir(dir); err != nil {
		return err
	}
	s, err := build(ctx, out)
	if err != nil {
		return err
	}
	if err := s.write(dir); err != nil {
		return err
	}
	fmt.Fprintf(out, "wrote %d files to %s; the simulator has %.1f MB\n", len(s), dir, float64(len(s[programFile]))/1e6)
	return nil
}

func serve(ctx context.Context, out io.Writer, addr string) error {
	l, err := net.Listen("tcp", addr) // first, so that nobody waits for the build in vain
	if err != nil {
		return fmt.Errorf("%w; -addr names another address", err)
	}
	defer l.Close()
	s, err := build(ctx, out)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "open http://%s/\n", l.Addr())
	server := &http.Server{Handler: s, ReadHeaderTimeout: time.Minute}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	return server.Serve(l)
}
