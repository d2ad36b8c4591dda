package faulttest

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"praetor/internal/datadir"
	"praetor/internal/dev/testdepth"
	"praetor/sim/disk"
)

// dyingFS is a file system whose process dies after a number of changes and syncs.
type dyingFS struct {
	*mount
	left atomic.Int64
}

func (f *dyingFS) step() *mount {
	if f.left.Add(-1) < 0 {
		f.unmount(nil)
	}
	return f.mount
}

func (f *dyingFS) Mkdir(p string) error         { return f.step().Mkdir(p) }
func (f *dyingFS) Rename(from, to string) error { return f.step().Rename(from, to) }
func (f *dyingFS) Remove(p string) error        { return f.step().Remove(p) }
func (f *dyingFS) Sync(p string) error          { return f.step().Sync(p) }

func (f *dyingFS) WriteFile(p string, b []byte, mode fs.FileMode) error {
	return f.step().WriteFile(p, b, mode)
}

// A dataChange sets files to a value, or removes them if the value is "".
type dataChange struct {
	files []datadir.File
	value string
}

func (c dataChange) apply(d *datadir.Dir) error {
	if c.value == "" {
		return d.Remove(c.files...)
	}
	var contents []datadir.Content
	for _, f := range c.files {
		contents = append(contents, datadir.Content{File: f, Data: []byte(c.value)})
	}
	return d.WriteAll(contents...)
}

// The process dies before each operation in turn. The power fails at once, or after a new
// process has repeated the interrupted write. Each file must then have its acknowledged
// contents or those of the interrupted change, and no service may lack its check.
func TestDataDirectorySurvivesPowerFailures(t *testing.T) {
	const path = "/var/lib/data"
	check, service := datadir.Checks.Named("a"), datadir.Services.Named("a")
	changes := []dataChange{
		{[]datadir.File{datadir.NodeID}, "first"},
		{[]datadir.File{datadir.KeyringLAN}, "first"},
		{[]datadir.File{check, datadir.Checks.Named("b"), service}, "first"},
		{[]datadir.File{datadir.KeyringLAN}, strings.Repeat("several sectors", 100)},
		{[]datadir.File{check, service}, "second"},
		{[]datadir.File{service, check}, ""},
	}
	for steps, finished := int64(0), false; !finished; steps++ {
		for seed := range uint64(32) {
			drive := newDrive()
			dying := &dyingFS{mount: drive.mount("/")}
			dying.left.Store(steps)
			d := datadir.New(path, datadir.Options{FS: dying})
			acknowledged, attempted := map[datadir.File]string{}, map[datadir.File]string{}
			err := d.Create()
			for _, c := range changes {
				for _, f := range c.files {
					attempted[f] = c.value
				}
				if err = cmp.Or(err, c.apply(d)); err != nil && seed%2 == 0 && c.value != "" {
					d = datadir.New(path, datadir.Options{FS: drive.mount("/")})
					panicOnError(cmp.Or(d.Create(), c.apply(d)))
				} else if err != nil {
					break
				}
				if maps.Copy(acknowledged, attempted); err != nil {
					break
				}
			}
			finished = err == nil

			drive.unmount(rand.New(rand.NewPCG(seed, uint64(steps))))
			d = datadir.New(path, datadir.Options{FS: drive.mount("/")})
			for f, next := range attempted {
				b, err := d.Read(f)
				if got := string(b); got != next && got != acknowledged[f] || got == "" && !errors.Is(err, fs.ErrNotExist) {
					t.Fatalf("after %d steps, seed %d: %v contains %.20q (%v), want %.20q or %.20q",
						steps, seed, f, got, err, acknowledged[f], next)
				}
			}
			if d.Has(service) && !d.Has(check) {
				t.Fatalf("after %d steps, seed %d: the service has lost its check", steps, seed)
			}
		}
	}
}

func TestAgentsWithDamagedDataDirectories(t *testing.T) {
	testdepth.SkipIfShort(t, "each case runs a cluster of whole agents")
	for name, inject := range map[string]func(*incident){
		"changes on a failing disk": changeOnFailingDisk,
		"a server loses its ID":     loseNodeID,
	} {
		t.Run(name, func(t *testing.T) {
			l := layout{Servers: []int{3}, Encryption: "key"}
			if r := simulateAlone(t, 1, l, fault{name: name, inject: inject}); r.failure != nil {
				t.Error(r.failureReport(t))
			}
		})
	}
}

// changeOnFailingDisk checks that a change that an agent cannot store has no effect, now
// or after a restart.
func changeOnFailingDisk(in *incident) {
	n := without(in.dc.nodes, in.dc.servers...)[0]
	u := in.viaAgent(n).asserting(documented)
	u.put("agent/service/register", object{"Name": "kept", "Port": 1, "Check": object{"TTL": "1h"}})
	u.put("agent/service/maintenance/kept?enable=true", nil)
	describe := func() string {
		services := u.get("agent/services").wantOK()
		return services.field("@") + ", port " + services.field("kept.Port") + ", " + u.get("agent/checks").field("@")
	}
	before := describe()
	for name, fails := range map[string]func(disk.Op) bool{
		"writes":          func(op disk.Op) bool { return op.Kind == disk.OpWrite },
		"directory syncs": func(op disk.Op) bool { return op.Kind == disk.OpSyncDir },
	} {
		in.logAction("  %s fail on %s", name, n)
		n.drive.failIf(fails)
		requests := map[string]any{
			"agent/service/register":        object{"Name": "new", "Check": object{"TTL": "1h"}},
			"agent/service/register?again":  object{"Name": "kept", "Port": 2},
			"agent/check/register":          object{"Name": "new", "TTL": "1h"},
			"agent/maintenance?enable=true": nil,
		}
		if name != "writes" { // a removal needs no free space
			requests["agent/service/deregister/kept"] = nil
			requests["agent/check/deregister/service:kept"] = nil
			requests["agent/service/maintenance/kept?enable=false"] = nil
		}
		for path, body := range requests {
			u.send("PUT", strings.TrimSuffix(path, "?again"), body).wantStatus(500)
		}
		n.drive.degrade(normalSyncDelay, false)
		for range 2 {
			if after := describe(); after != before {
				u.failf("failed requests changed %s into %s", before, after)
			}
			n.stop()
			n.start()
		}
	}
}

// failIf makes the matching operations fail, until the next call to degrade.
func (d *drive) failIf(matches func(disk.Op) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = func(op disk.Op) disk.Fault {
		switch {
		case !matches(op):
			return disk.Fault{}
		case disk.Full.AppliesTo(op.Kind):
			return disk.Fault{Kind: disk.Full}
		}
		return disk.Fault{Kind: disk.FailedSync}
	}
}

// loseNodeID truncates a server's node-id file. The server must accept no other ID than
// one from its log, and must suggest its own.
func loseNodeID(in *incident) {
	n, u := in.dc.servers[1], in.asserting(documented)
	id := n.nodeID()
	in.sleep(time.Second)
	n.stop()
	n.truncateData("node-id", 10)
	n.mayExit.Store(true)
	for _, wrong := range []string{"", in.random.UUID()} {
		n.config["node_id"] = wrong
		n.start()
		text, _ := n.exitError.Load().(string)
		advice := regexp.MustCompile(`restart it with 'node_id = (.*)'`).FindStringSubmatch(text)
		if n.isRunning() || advice == nil || advice[1] != id {
			u.failf("%s must refuse node_id %q and suggest %s; its error is %q", n, wrong, id, text)
		}
	}
	n.config["node_id"] = id
	if n.start(); !n.isRunning() || n.nodeID() != id {
		u.failf("%s did not start with its own ID and store it", n)
	}
	in.operator.awaitHealth()
}
