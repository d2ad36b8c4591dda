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

// Run implements "sim web". It builds the site from the checkout that contains the
// working directory, and then either writes it to disk or serves it until ctx is done.
func Run(ctx context.Context, out io.Writer, args []string) error {
	fs := flag.NewFlagSet("web", flag.ContinueOnError)
	fs.SetOutput(out)
	addr := fs.String("addr", "127.0.0.1:8580", "address to listen on")
	dir := fs.String("o", "", "write the site to this directory instead")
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
	fmt.Fprintf(out, "wrote %d files to %s; the simulator is %.1f MB\n", len(s), dir, float64(len(s[programFile]))/1e6)
	return nil
}

func serve(ctx context.Context, out io.Writer, addr string) error {
	l, err := net.Listen("tcp", addr) // listen first, to fail before the slow build
	if err != nil {
		return fmt.Errorf("%w; use -addr to choose another address", err)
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
