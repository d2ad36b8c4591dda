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
	usage:    "[options] FILE",
	synopsis: "show what is in a snapshot file",
	about: `
Verifies a snapshot file and shows what it is: as of which log entry, how
large, and who the servers were.

    $ praetor snapshot inspect backup.snap
    ID       2-8419
    Size     31415
    Index    8419
    Term     2
    Version  2
    Server   1b662d  10.0.0.1:8300  voter

With -kvdetails, also which keys take how much, in bytes of keys and values.

    $ praetor snapshot inspect -kvdetails -kvdepth=1 backup.snap
    ...

    Key Name  Count  Size
    redis     12     20480
    web       3      512
    Total     15     20992`,
	local: true,
	options: func(fs *flag.FlagSet) action {
		var o inspectOptions
		fs.BoolVar(&o.keys, "kvdetails", false, "show what the keys take, in groups")
		fs.IntVar(&o.depth, "kvdepth", defaultDepth, "with -kvdetails: group keys by so many `parts` of their paths")
		fs.StringVar(&o.prefix, "kvfilter", "", "with -kvdetails: only keys that begin with the `prefix`")
		asJSON := formatFlag(fs)
		return func(_ context.Context, c *invocation) error {
			switch {
			case len(c.args) != 1:
				return usageError("the name of one file is needed")
			case !o.keys && (o.depth != defaultDepth || o.prefix != ""):
				return usageError("-kvdepth and -kvfilter need -kvdetails")
			case o.depth < 1:
				return usageError("-kvdepth must be 1 or more")
			}
			result, err := inspect(c.args[0], o)
			switch {
			case err != nil:
				return err
			case *asJSON:
				return printJSON(c.stdout, result)
			}
			printInspection(c, result)
			return nil
		}
	},
}

// inspectOptions say what to show about the keys.
type inspectOptions struct {
	keys   bool
	depth  int
	prefix string
}

// defaultDepth is Consul's -kvdepth.
const defaultDepth = 2

// inspection is the result of the command. The JSON has Consul's names.
type inspection struct {
	Meta        archive.Meta
	Program     string       `json:",omitempty"` // that saved it, if it is another one
	Notes       []state.Note `json:",omitempty"` // what of it cannot be taken over as it is
	StatsKV     []keyGroup   `json:",omitempty"`
	TotalSizeKV int          `json:",omitempty"`
}

// keyGroup is a group of keys whose paths begin with the same parts.
type keyGroup struct {
	Name  string
	Sum   int // bytes of keys and values
	Count int
}

func inspect(name string, o inspectOptions) (result inspection, err error) {
	f, err := os.Open(name)
	if err != nil {
		return result, err
	}
	defer f.Close()
	var v *state.View
	result.Meta, err = archive.Scan(f, func(saved io.Reader, size int64) error {
		saved, _, conversion, err := consulsnap.Convert(saved, size)
		if err != nil {
			return err
		}
		if conversion != nil {
			result.Program, result.Notes = "Consul", conversion.Notes
		}
		if o.keys {
			v, err = state.LoadView(saved)
			return err
		}
		return state.CheckState(saved)
	})
	if err != nil || !o.keys {
		return result, err
	}
	entries, _ := v.KV.List(o.prefix, nil)
	result.StatsKV = groupKeys(entries, o.depth)
	for _, g := range result.StatsKV {
		result.TotalSizeKV += g.Sum
	}
	return result, nil
}

// groupKeys groups the keys by the first parts of their paths. The largest
// group comes first.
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

// printNotes lists what a restore does not take over as the snapshot has it.
func printNotes[Note any](c *invocation, notes []Note) {
	if len(notes) > 0 {
		fmt.Fprintln(c.stdout, "\nNot all of it is taken over as it is:")
	}
	for _, n := range notes {
		fmt.Fprintln(c.stdout, " ", n)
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
	printTable(c.stdout, rows)
	printNotes(c, result.Notes)
	if len(result.StatsKV) == 0 {
		return
	}
	fmt.Fprintln(c.stdout)
	rows, count := [][]string{{"Key Name", "Count", "Size"}}, 0
	for _, g := range result.StatsKV {
		rows = append(rows, []string{g.Name, strconv.Itoa(g.Count), strconv.Itoa(g.Sum)})
		count += g.Count
	}
	printTable(c.stdout, append(rows, []string{"Total", strconv.Itoa(count), strconv.Itoa(result.TotalSizeKV)}))
}
