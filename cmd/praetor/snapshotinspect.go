package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"praetor/api/archive"
	"praetor/internal/consulsnap"
	"praetor/internal/state"
	"praetor/kv"
)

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
