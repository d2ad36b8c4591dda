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
	synopsis: "recover from a permanent loss of quorum",
	about: `
Makes a stopped server the only voter in its cluster the next time it starts,
keeping all of its data. Use this when a majority of the servers are
permanently lost and the rest cannot elect a leader. Writes that existed only
on the lost servers cannot be recovered.

If several servers remain, use -show to find the one with the newest log. At
startup, the server contacts every other server it can reach, and does not
recover if any of them has a leader or a newer log.

    $ praetor operator raft recover -data-dir=/var/lib/praetor
    The log ends at index 8419 in term 2. Its servers are:
    1b662d  10.0.0.1:8300  this server
    7e2c11  10.0.0.2:8300  will be removed
    a90f4e  10.0.0.3:8300  will be removed
    Make this server a single-server cluster? Type yes: yes
    This server is now the only one in its cluster. Start it now.

To cancel, delete raft/peers.json from the data directory before starting the
server. -show and -save change nothing and work on a read-only disk.`,
	local: true,
	options: func(fs *flag.FlagSet) action {
		dir := fs.String("data-dir", "", "data `directory` of the stopped server")
		show := fs.Bool("show", false, "only show the log's last index, term and servers")
		save := fs.String("save", "", "only save the server's data to this `file`, for 'snapshot restore'")
		yes := fs.Bool("yes", false, "do not ask for confirmation")
		return func(_ context.Context, c *invocation) error {
			switch {
			case *dir == "":
				return usageError("-data-dir is required")
			case *show && *yes:
				return usageError("-show and -yes cannot be combined")
			case *save != "" && *yes:
				return usageError("-save changes nothing, so it cannot be combined with -yes")
			}
			if _, err := os.Stat(*save); err == nil {
				return fmt.Errorf("%s already exists; choose another file", *save)
			}
			r, err := agent.OpenRecovery(*dir, nil)
			if err != nil {
				return err
			}
			defer r.Close()
			if *show || *save == "" {
				showLog(c, r)
			}
			switch {
			case *save != "":
				return saveVerified(c, *save, r.Save)
			case *show:
				return nil
			}
			return recoverAsSoleVoter(c, r, *yes)
		}
	},
}

func showLog(c *invocation, r *agent.Recovery) {
	if epoch := r.Last.Term.Epoch(); epoch != 0 {
		c.stdout.printf("The cluster was last recovered in epoch %v.\n", epoch)
	}
	c.stdout.printf("The log ends at index %d in term %d. Its servers are:\n", r.Last.Index, r.Last.Term)
	var rows [][]string
	for _, p := range slices.Concat(r.Members.Voters, r.Members.Learners) {
		note := "will be removed"
		if p.ID == r.ID {
			note = "this server"
		} else if r.ID == "" {
			note = "may be this server; node-id is missing or unusable"
		}
		rows = append(rows, []string{string(p.ID), p.Addr, note})
	}
	c.stdout.table(rows)
}

func recoverAsSoleVoter(c *invocation, r *agent.Recovery, confirmed bool) error {
	if err := r.CheckID(); err != nil {
		return err
	}
	if !confirmed {
		c.stdout.printf("Make this server a single-server cluster? Type yes: ")
		line, _ := bufio.NewReader(c.stdin).ReadString('\n')
		if strings.TrimSpace(line) != "yes" {
			return fmt.Errorf("not confirmed: nothing was changed")
		}
	}
	return c.confirm(r.MakeSoleVoter(), "This server is now the only one in its cluster. Start it now.\n")
}
