package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"

	"praetor/internal/agent"
)

var raftRecoverCommand = command{
	name:     "operator raft recover",
	usage:    "[options] -data-dir=DIR",
	synopsis: "go on with one server when most are gone for good",
	about: `
Makes a stopped server the only voter of its cluster at its next start, with
all the data that it has. Use it when more than half of the servers are lost
for good, so that the rest can elect no leader. Writes that only the lost
servers had are lost with them.

If several servers are left, choose the one with the newest log; -show tells.
At its start the server checks with all others that it can reach, and does
not recover if one of them has a leader or a newer log.

    $ praetor operator raft recover -data-dir=/var/lib/praetor
    The log ends at index 8419 in term 2. Its servers are:
    1b662d  10.0.0.1:8300  this server
    7e2c11  10.0.0.2:8300  is taken out
    a90f4e  10.0.0.3:8300  is taken out
    Make this server a cluster of its own? Type yes: yes
    This server is the only one of its cluster. Start it now.

To cancel before the start, remove raft/peers.json from the data directory.
-show and -save change nothing, and work on a read-only disk.`,
	local: true,
	options: func(fs *flag.FlagSet) action {
		dir := fs.String("data-dir", "", "the stopped server's data `directory`")
		show := fs.Bool("show", false, "only show what the log has")
		save := fs.String("save", "", "only save the server's data to this `file`, for 'snapshot restore'")
		yes := fs.Bool("yes", false, "do not ask")
		return func(_ context.Context, c *invocation) error {
			switch err := noArguments(c); {
			case err != nil:
				return err
			case *dir == "":
				return usageError("-data-dir is needed")
			case *show && *yes:
				return usageError("-show and -yes cannot be combined")
			case *save != "" && *yes:
				return usageError("-save changes nothing, so it cannot be combined with -yes")
			}
			if _, err := os.Stat(*save); err == nil {
				return fmt.Errorf("%s exists; choose another file", *save)
			}
			r, err := agent.OpenRecovery(*dir, agent.LogDisk{})
			if err != nil {
				return err
			}
			defer r.Close()
			if *save != "" {
				return saveVerified(c, *save, r.Save)
			}
			if showLog(c, r); *show {
				return nil
			}
			return recoverAsSoleVoter(c, r, *yes)
		}
	},
}

func showLog(c *invocation, r *agent.Recovery) {
	if epoch := r.Last.Term.Epoch(); epoch != 0 {
		fmt.Fprintf(c.stdout, "The cluster was last recovered in epoch %v.\n", epoch)
	}
	fmt.Fprintf(c.stdout, "The log ends at index %d in term %d. Its servers are:\n", r.Last.Index, r.Last.Term)
	var rows [][]string
	for _, p := range slices.Concat(r.Members.Voters, r.Members.Learners) {
		note := "is taken out"
		if p.ID == r.ID {
			note = "this server"
		}
		rows = append(rows, []string{string(p.ID), p.Addr, note})
	}
	printTable(c.stdout, rows)
}

func recoverAsSoleVoter(c *invocation, r *agent.Recovery, confirmed bool) error {
	if !confirmed {
		fmt.Fprint(c.stdout, "Make this server a cluster of its own? Type yes: ")
		line, _ := bufio.NewReader(c.stdin).ReadString('\n')
		if strings.TrimSpace(line) != "yes" {
			return fmt.Errorf("not confirmed: nothing was changed")
		}
	}
	if err := r.MakeSoleVoter(); err != nil {
		return err
	}
	fmt.Fprintln(c.stdout, "This server is the only one of its cluster. Start it now.")
	return nil
}
