package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"praetor/api/archive"
	"praetor/internal/consulsnap"
	"praetor/internal/datadir"
	"praetor/internal/state"
	"praetor/kv"
)

var snapshotSaveCommand = command{
	name:     "snapshot save",
	args:     "FILE",
	synopsis: "save a snapshot of the cluster's state",
	about: `
Saves a point-in-time snapshot of the replicated state, including keys, the
catalog and the autopilot configuration. The cluster keeps serving requests.
FILE appears only after the snapshot is complete and verified. A slow save
shows its progress on standard error.

    $ praetor snapshot save backup.snap
    Saved and verified snapshot to index 8419

The file is a gzipped tar archive with checksums; examine it with 'praetor
snapshot inspect'. With -stale, any server can take the snapshot, even if
there is no leader, but the state may be slightly out of date.

-append-filename adds the snapshot's origin to the file name. This example
writes backup-0.1.0-dc1.snap:

    $ praetor snapshot save -append-filename=version,dc backup.snap`,
	options: func(fs *flag.FlagSet) action {
		parts := fs.String("append-filename", "",
			"comma-separated `parts` to add to the file name:\nversion, dc, node or status (leader or follower)")
		stale := fs.Bool("stale", false, "allow any server to save its own state, even if there is no leader")
		noHistory := fs.Bool("no-history", false,
			"leave out health and key history, which older releases cannot restore")
		return func(ctx context.Context, c *invocation) error {
			name, err := appendFilenameParts(ctx, c, c.args[0], *parts)
			if err != nil {
				return err
			}
			if *stale {
				if leader, err := c.client.Status.Leader(ctx); err == nil && leader == "" {
					c.warn("the server has no leader, so the snapshot may be missing writes that other servers have")
				}
			}
			save := c.client.Snapshot.Save
			if *noHistory {
				save = c.client.Snapshot.SaveWithoutHistory
			}
			return saveVerified(c, name, func(w io.Writer) error { return save(ctx, *stale, w) })
		}
	},
}

// appendFilenameParts inserts the -append-filename parts into name, before its
// extension. The node, version and status describe the local agent.
func appendFilenameParts(ctx context.Context, c *invocation, name, parts string) (string, error) {
	if parts == "" {
		return name, nil
	}
	self, err := c.client.Agent.Self(ctx)
	if err != nil {
		return "", err
	}
	status := "follower"
	if self.Stats["raft"]["state"] == "Leader" {
		status = "leader"
	}
	values := map[string]string{
		"version": releaseOf(self.Config.Version), "dc": cmp.Or(c.client.Datacenter(), self.Config.Datacenter),
		"node": self.Config.NodeName, "status": status,
	}
	extension := filepath.Ext(name)
	name = strings.TrimSuffix(name, extension)
	for part := range strings.SplitSeq(parts, ",") {
		value, ok := values[part]
		if !ok {
			return "", usageError(fmt.Sprintf("-append-filename: expected version, dc, node or status, found %q", part))
		}
		name += "-" + value
	}
	return name + extension, nil
}

// saveVerified writes the snapshot produced by save to the named file. The file appears
// only after it is complete and has been read back and verified.
func saveVerified(c *invocation, name string, save func(io.Writer) error) (err error) {
	f, err := os.OpenFile(name+".part", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		f.Close()
		if err != nil {
			os.Remove(f.Name())
		}
	}()
	p := startProgress(c.stderr.raw, isTerminal(c.stderr.raw), "Saving the snapshot", 0)
	defer p.stop()
	if err := save(io.MultiWriter(f, p)); err != nil {
		return err
	}
	r, err := readWithProgress(f, p, "Verifying the snapshot")
	if err != nil {
		return err
	}
	meta, err := archive.Scan(r, func(saved io.Reader, _ int64) error { return state.CheckState(saved) })
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return err
	}
	if err := datadir.SyncParent(name); err != nil {
		return err
	}
	p.stop()
	c.stdout.printf("Saved and verified snapshot to index %d\n", meta.Index)
	return nil
}

// readWithProgress returns a reader of all of f, and reports reading it as a stage of p.
func readWithProgress(f *os.File, p *progress, stage string) (io.Reader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	p.begin(stage, info.Size())
	_, err = f.Seek(0, io.SeekStart)
	return io.TeeReader(f, p), err
}

var snapshotRestoreCommand = command{
	name:     "snapshot restore",
	args:     "FILE",
	synopsis: "restore the cluster's state from a snapshot",
	about: `
Atomically replaces the state of a running cluster with a snapshot written by
'praetor snapshot save' or 'consul snapshot save'. Data written since the
snapshot is lost, and deleted data returns. Blocking queries wake up, and
indexes never decrease. If the restore fails, nothing changes.

    $ praetor snapshot restore backup.snap
    Restored snapshot

State that has a live owner is preserved: the servers, the agents' nodes and
services, and sessions along with their locked keys, semaphores and prepared
queries. The output lists everything that was preserved or skipped.`,
	action: func(ctx context.Context, c *invocation) error {
		notes, err := snapshotRestore(ctx, c, c.args[0])
		if err == nil {
			c.stdout.println("Restored snapshot")
			printNotes(c, notes)
		}
		return err
	},
}

// snapshotRestore verifies the named file and then uploads it.
func snapshotRestore(ctx context.Context, c *invocation, name string) (notes []string, err error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	const verifying = "Verifying the snapshot"
	p := startProgress(c.stderr.raw, isTerminal(c.stderr.raw), verifying, 0)
	defer p.stop()
	r, err := readWithProgress(f, p, verifying)
	if err == nil {
		_, err = scanSnapshot(r, inspectOptions{})
	}
	if err == nil {
		r, err = readWithProgress(f, p, "Restoring the snapshot")
	}
	if err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	return c.client.Snapshot.RestoreWithReport(ctx, r)
}

var snapshotInspectCommand = command{
	name:     "snapshot inspect",
	args:     "FILE",
	synopsis: "verify and describe a snapshot file",
	json:     true,
	about: `
Verifies a snapshot file and shows its size, its Raft index and term, and the
servers in the cluster at the time.

    $ praetor snapshot inspect backup.snap
    ID       2-8419
    Size     31415
    Index    8419
    Term     2
    Version  2
    Server   1b662d  10.0.0.1:8300  voter

With -kvdetails, also shows the bytes used by keys and values, by prefix.

    $ praetor snapshot inspect -kvdetails -kvdepth=1 backup.snap
    ...

    Key Name  Count  Size
    redis     12     20480
    web       3      512
    Total     15     20992`,
	local: true,
	options: func(fs *flag.FlagSet) action {
		var o inspectOptions
		fs.BoolVar(&o.kvDetails, "kvdetails", false, "show the space used by keys, grouped by prefix")
		fs.IntVar(&o.depth, "kvdepth", defaultKVDepth, "with -kvdetails, `number` of path segments to group by")
		fs.StringVar(&o.prefix, "kvfilter", "", "with -kvdetails, include only keys with this `prefix`")
		return func(_ context.Context, c *invocation) error {
			switch {
			case !o.kvDetails && (o.depth != defaultKVDepth || o.prefix != ""):
				return usageError("-kvdepth and -kvfilter require -kvdetails")
			case o.depth < 1:
				return usageError("-kvdepth must be at least 1")
			}
			f, err := os.Open(c.args[0])
			if err != nil {
				return err
			}
			defer f.Close()
			result, err := scanSnapshot(f, o)
			return c.show(result, err, func() { printInspection(c, result) })
		}
	},
}

// inspectOptions holds the -kvdetails, -kvdepth and -kvfilter flags.
type inspectOptions struct {
	kvDetails bool
	depth     int
	prefix    string
}

// defaultKVDepth is Consul's default for -kvdepth.
const defaultKVDepth = 2

// inspection is the result of snapshot inspect. Its JSON field names match Consul's.
type inspection struct {
	Meta        archive.Meta
	Program     string       `json:",omitempty"` // program that wrote the snapshot, if not Praetor
	Notes       []state.Note `json:",omitempty"` // data that cannot be restored unchanged
	StatsKV     []keyGroup   `json:",omitempty"`
	TotalSizeKV int          `json:",omitempty"`
}

// keyGroup summarizes the keys that share a path prefix.
type keyGroup struct {
	Name  string
	Sum   int // bytes of keys and values
	Count int
}

// scanSnapshot verifies the archive in r and summarizes it.
func scanSnapshot(r io.Reader, o inspectOptions) (result inspection, err error) {
	var v *state.View
	result.Meta, err = archive.Scan(r, func(saved io.Reader, size int64) error {
		saved, _, conversion, err := consulsnap.Convert(saved, size)
		if err != nil {
			return err
		}
		if conversion != nil {
			result.Program, result.Notes = "Consul", conversion.Notes
		}
		if o.kvDetails {
			v, err = state.LoadView(saved)
			return err
		}
		return state.CheckState(saved)
	})
	if err != nil || !o.kvDetails {
		return result, err
	}
	entries, _ := v.KV.List(o.prefix, nil)
	result.StatsKV = groupKeys(entries, o.depth)
	for _, g := range result.StatsKV {
		result.TotalSizeKV += g.Sum
	}
	return result, nil
}

// groupKeys groups entries by the first depth segments of their keys, largest group
// first.
func groupKeys(entries []*kv.Entry, depth int) []keyGroup {
	byName := map[string]keyGroup{}
	for _, e := range entries {
		parts := strings.Split(e.Key, "/")
		name := strings.Join(parts[:min(depth, len(parts))], "/")
		g := byName[name]
		byName[name] = keyGroup{name, g.Sum + len(e.Key) + len(e.Value), g.Count + 1}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b keyGroup) int {
		return cmp.Or(cmp.Compare(b.Sum, a.Sum), cmp.Compare(a.Name, b.Name))
	})
}

// printNotes lists the data that a restore changes or skips.
func printNotes[Note any](c *invocation, notes []Note) {
	if len(notes) > 0 {
		c.stdout.printf("\nSome data is not restored as it appears in the snapshot:\n")
	}
	for _, n := range notes {
		c.stdout.println(" ", n)
	}
}

func printInspection(c *invocation, result inspection) {
	meta := result.Meta
	rows := [][]string{
		{"ID", meta.ID}, {"Size", strconv.FormatInt(meta.Size, 10)}, {"Index", strconv.FormatUint(meta.Index, 10)},
		{"Term", strconv.FormatUint(meta.Term, 10)}, {"Version", strconv.Itoa(meta.Version)},
	}
	for _, s := range meta.Configuration.Servers {
		kind := "voter"
		if s.Suffrage != 0 {
			kind = "learner"
		}
		rows = append(rows, []string{"Server", fmt.Sprintf("%s  %s  %s", s.ID, s.Address, kind)})
	}
	if result.Program != "" {
		rows = append(rows, []string{"Program", result.Program})
	}
	c.stdout.table(rows)
	printNotes(c, result.Notes)
	if len(result.StatsKV) == 0 {
		return
	}
	c.stdout.println()
	rows, count := [][]string{{"Key Name", "Count", "Size"}}, 0
	for _, g := range result.StatsKV {
		rows = append(rows, []string{g.Name, strconv.Itoa(g.Count), strconv.Itoa(g.Sum)})
		count += g.Count
	}
	c.stdout.table(append(rows, []string{"Total", strconv.Itoa(count), strconv.Itoa(result.TotalSizeKV)}))
}
