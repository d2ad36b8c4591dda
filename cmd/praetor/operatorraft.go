package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"praetor/api"
	"praetor/internal/agent"
)

var raftListPeersCommand = command{
	name:     "operator raft list-peers",
	synopsis: "list the servers in the Raft configuration",
	json:     true,
	about: `
Lists the servers in the Raft configuration, showing which one is the leader
and which are voters. A non-voter is still catching up.

    $ praetor operator raft list-peers
    Node  ID      Address        State     Voter  RaftProtocol
    n1    1b662d  10.0.0.1:8300  leader    true   3
    n2    7e2c11  10.0.0.2:8300  follower  true   3
    n3    a90f4e  10.0.0.3:8300  follower  true   3

This fails if there is no leader. With -stale, the server that receives the
request reports its own view instead.`,
	options: func(fs *flag.FlagSet) action {
		stale := fs.Bool("stale", false, "allow any server to respond, even if there is no leader")
		return func(ctx context.Context, c *invocation) error {
			cfg, err := c.client.Operator.RaftConfiguration(ctx, *stale)
			header := []string{"Node", "ID", "Address", "State", "Voter", "RaftProtocol"}
			return showTable(c, cfg.Servers, err, header, func(s api.RaftServer) []string {
				state := "follower"
				if s.Leader {
					state = "leader"
				}
				return []string{s.Node, s.ID, s.Address, state, strconv.FormatBool(s.Voter), s.ProtocolVersion}
			})
		}
	},
}

var raftRemovePeerCommand = command{
	name:     "operator raft remove-peer",
	usage:    "[options] -id=ID | -address=IP:PORT",
	synopsis: "remove a server from the Raft configuration",
	about: `
Removes a permanently lost server from the Raft configuration, so that it no
longer counts toward the quorum. Returns once the change is committed. The
request is rejected if the remaining servers could not form a quorum.

    $ praetor operator raft remove-peer -id=a90f4e
    Removed peer with id "a90f4e"

For a server that is still running, use 'praetor leave' instead. If you do
remove a running server, stop it, or it will be added again after a minute or
when it recovers from a failure. A leader transfers leadership before it is
removed.`,
	options: func(fs *flag.FlagSet) action {
		id := fs.String("id", "", "`ID` of the server, as shown by 'operator raft list-peers'")
		address := fs.String("address", "", "`address` of the server as IP:PORT, instead of its ID")
		return func(ctx context.Context, c *invocation) error {
			switch {
			case *id == "" && *address == "":
				return usageError("-id or -address is required")
			case *id != "" && *address != "":
				return usageError("cannot specify both -id and -address")
			case *id != "":
				return c.confirm(c.client.Operator.RemovePeer(ctx, *id), "Removed peer with id %q\n", *id)
			}
			return c.confirm(c.client.Operator.RemovePeerAt(ctx, *address), "Removed peer with address %q\n", *address)
		}
	},
}

var raftTransferLeaderCommand = command{
	name:     "operator raft transfer-leader",
	usage:    "[options] [-id=ID]",
	synopsis: "transfer leadership to another server",
	about: `
Transfers leadership to the server given by -id or, by default, to the server
that can take over soonest. Returns once that server is the leader. Writes
pause for a few milliseconds during the transfer.

    $ praetor operator raft transfer-leader
    Success

A leader that shuts down gracefully does this automatically.`,
	options: func(fs *flag.FlagSet) action {
		id := fs.String("id", "", "`ID` of the server that should become the leader")
		return func(ctx context.Context, c *invocation) error {
			if err := rejectEmptyFlags(fs, "id"); err != nil {
				return err
			}
			return c.confirm(c.client.Operator.TransferLeader(ctx, *id), "Success\n")
		}
	},
}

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
