package federation

import (
	"errors"
	"io"
	"net"
	"os"
	"reflect"
	"testing"

	"praetor/internal/agent/transport"
	"praetor/internal/datadir"
	"praetor/internal/wan"
)

func TestBindingsAreStoredAgainAfterFailure(t *testing.T) {
	f, restarted, dir := newBroken(t), newBroken(t), t.TempDir()+"/data"
	f.opts.Data, restarted.opts.Data = datadir.New(dir, datadir.Options{}), datadir.New(dir, datadir.Options{})
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if f.update(func(d *wan.Directory) { d.Load([]wan.Binding{remote}) }); f.storeErr == nil || f.hasFile {
		t.Fatalf("without a directory: error %v, hasFile %t", f.storeErr, f.hasFile)
	}
	if err := errors.Join(os.Remove(dir), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	f.update(func(*wan.Directory) {})
	if err := errors.Join(f.storeErr, restarted.loadBindings()); err != nil || !f.hasFile || !restarted.ready.Load() {
		t.Fatalf("error %v, hasFile %t, ready after a restart %t", err, f.hasFile, restarted.ready.Load())
	}
	restarted.View(func(d *wan.Directory) {
		if !reflect.DeepEqual(d.Bindings(), f.stored) || len(f.stored) == 0 || d.Joining {
			t.Errorf("after a restart: bindings %+v, joining %t; want %+v", d.Bindings(), d.Joining, f.stored)
		}
	})
}

func TestOneServerRespondsForItsDatacenter(t *testing.T) {
	for _, c := range []struct {
		errs        []error
		unreachable int
	}{
		{[]error{transport.ErrNoBindings, io.EOF}, 1}, {[]error{io.EOF, transport.ErrNoBindings}, 1}, {[]error{io.EOF, net.ErrClosed}, 2},
	} {
		r, d := roundResult{responded: map[string]bool{}}, wan.New("dc1", "a")
		for _, err := range c.errs {
			r.applyRemote(d, wan.Peer{Datacenter: "dc2", Identity: remote.Identity, Server: remote.Servers[0]}, wan.Message{}, err)
		}
		if len(r.unreachable) != c.unreachable || r.anyUnreachableExcept("dc3") != (c.unreachable == 2) || r.anyUnreachableExcept("DC2") {
			t.Errorf("after %v: %+v", c.errs, r)
		}
	}
}
