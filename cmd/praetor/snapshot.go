package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"praetor/api/archive"
	"praetor/internal/state"
)

var snapshotSaveCommand = command{
	name:     "snapshot save",
	usage:    "[options] FILE",
	synopsis: "save the state of the cluster to a file",
	about: `
Saves all that the servers replicate, as of one moment, to a file: keys, the
catalog, the autopilot's configuration. The cluster works on meanwhile. The
file is verified before it gets its name, so a FILE that is there is whole.

    $ praetor snapshot save backup.snap
    Saved and verified snapshot to index 8419

It is a gzipped tar with checksums; 'praetor snapshot inspect' shows what it
is. With -stale any server does, even if there is no leader, and the state
may be a little old.

With -append-filename the file's name tells where it is from: this one is
backup-0.1.0-dc1.snap.

    $ praetor snapshot save -append-filename=version,dc backup.snap`,
	options: func(fs *flag.FlagSet) action {
		parts := fs.String("append-filename", "", "add these `parts` to the file's name, separated by commas:\nversion, dc, node, and status, which is leader or follower")
		stale := fs.Bool("stale", false, "let any server save its own state, even if there is no leader")
		return func(ctx context.Context, c *invocation) error {
			if len(c.args) != 1 {
				return usageError("the name of one file is needed")
			}
			name, err := appendParts(ctx, c, c.args[0], *parts)
			if err != nil {
				return err
			}
			return snapshotSave(ctx, c, name, *stale)
		}
	},
}

// appendParts adds the parts of -append-filename to a file's name, before its
// extension. The node, its version and its status are those of the agent.
func appendParts(ctx context.Context, c *invocation, name, parts string) (string, error) {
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

func snapshotSave(ctx context.Context, c *invocation, name string, stale bool) error {
	if stale {
		if leader, err := c.client.Status.Leader(ctx); err == nil && leader == "" {
			c.warn([]string{"the server has no leader, so the snapshot may lack writes that other servers have"})
		}
	}
	return saveVerified(c, name, func(w io.Writer) error { return c.client.Snapshot.Save(ctx, stale, w) })
}

// saveVerified stores the snapshot that save writes. The file appears only once it
// is complete and has been read back.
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
	if err := save(f); err != nil {
		return err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	meta, err := archive.Scan(f, func(saved io.Reader, _ int64) error { return state.CheckState(saved) })
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return err
	}
	fmt.Fprintf(c.stdout, "Saved and verified snapshot to index %d\n", meta.Index)
	return nil
}

var snapshotRestoreCommand = command{
	name:     "snapshot restore",
	usage:    "[options] FILE",
	synopsis: "make the state of the cluster that of a file",
	about: `
Makes the state of the cluster that of a file that 'snapshot save' wrote, or
'consul snapshot save', all at once and while the cluster works: what was
written since is gone, and what was deleted is back. Watchers wake, no index
moves backwards, and an error means that nothing has changed.

    $ praetor snapshot restore backup.snap
    Restored snapshot

What has a live owner stays as it is: the servers, the nodes of agents with
their services, and sessions with their locked keys, semaphores and prepared
queries. The output lists everything that was kept or left out.`,
	options: func(*flag.FlagSet) action {
		return func(ctx context.Context, c *invocation) error {
			if len(c.args) != 1 {
				return usageError("the name of one file is needed")
			}
			f, err := os.Open(c.args[0])
			if err != nil {
				return err
			}
			defer f.Close()
			if _, err := inspect(c.args[0], inspectOptions{}); err != nil {
				return fmt.Errorf("restore: %w", err)
			}
			notes, err := c.client.Snapshot.RestoreWithReport(ctx, f)
			if err != nil {
				return err
			}
			fmt.Fprintln(c.stdout, "Restored snapshot")
			printNotes(c, notes)
			return nil
		}
	},
}
