package main

import (
	"context"
	"flag"
	"strconv"

	"praetor/api"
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
