package guard

// All lists the guards: first those that stop an agent at startup, then those that stop a
// running one, and last those that reject one member or request.
var All = []Guard{
	{
		Name: "directory lock", Phrases: []string{"is in use by another process"},
		Prevents: "two agents writing to one data directory",
		Stops:    "the second agent's start",
		Remedy:   "give it another `-data-dir`",
	},
	{
		Name: "foreign data", Phrases: []string{
			"is the log of a Consul server", "upgrade this server", "upgrade the server",
		},
		Prevents: "an empty or partial state from a log of Consul or of a newer release",
		Stops:    "that server",
		Remedy:   "run the program that wrote the log, or use another `-data-dir`",
	},
	{
		Name: "unusable file", Phrases: []string{
			" is unusable: ", " is corrupt at offset ", "recover the cluster with ",
		},
		Prevents: "acting on a corrupt [file](data-directory.md) that the agent cannot do without",
		Stops:    "that agent's start",
		Remedy:   "remove the file that it names; for the Raft log, remove `raft` as a whole",
	},
	{
		Name: "node ID", Phrases: []string{"node ID: "},
		Prevents: "a server voting with another server's log",
		Stops:    "that server's start",
		Remedy:   "set `node_id` to the ID that wrote the log",
	},
	{
		Name: "removed key", Phrases: []string{"and this agent has no other key"},
		Prevents: "a revoked gossip key returning from a configuration",
		Stops:    "the start of an agent that has no other key",
		Remedy:   "set `encrypt` to the current key",
	},
	{
		Name: "open ports", Phrases: []string{"-secure: "},
		Prevents: "ACLs that anyone on the network can bypass",
		Stops:    "the start of an agent with `secure` and no gossip key",
		Remedy:   "set `encrypt`",
	},
	{
		Name: "bootstrap wait", Phrases: []string{"former servers do not respond"},
		Prevents: "a wiped server starting an empty cluster beside the real one",
		Stops:    "a new server with `bootstrap_expect = 1`, for up to 10 minutes",
		Remedy:   "restart it without join targets",
	},
	{
		Name: "failed cluster", Phrases: []string{"this server does not start a new cluster"},
		Prevents: "new servers starting an empty cluster while the real one is down",
		Stops:    "their bootstrap, for as long as gossip lists a failed server",
		Remedy:   "run `praetor force-leave` for those servers, which the `agent_recovery` token may do",
	},
	{
		Name: "lost log", Phrases: []string{
			"lost the Raft log", "the Raft log has been cut", "lacks entries that this server may have acknowledged",
		},
		Prevents: "losing acknowledged writes through the vote of a server whose log was removed or cut",
		Stops:    "that server's votes and reads, until a leader has sent it the log",
		Remedy:   "if no quorum remains, [recover](recover.md) on the server with the newest log",
	},
	{
		Name: "recovery survey", Phrases: []string{
			"refused, because ", "which was also asked to recover", " listed voters to be running",
			"but this server has a newer log",
		},
		Prevents: "a recovery that discards a newer log or an earlier recovery",
		Stops:    "that recovery",
		Remedy:   "run `praetor operator raft recover` on the server with the newer log; after an earlier recovery, run it again",
	},
	{
		Name: "divergence", Phrases: []string{"the histories of the cluster have diverged"},
		Prevents: "[replicas that differ](divergence.md), after a restore from files or a missed recovery",
		Stops:    "the server that differs, which keeps its data",
		Remedy:   "save its data, then remove its `raft` directory",
	},
	{
		Name: "disputed data", Phrases: []string{"and no majority is known "},
		Prevents: "reads from a follower that [differs](divergence.md) from its leader",
		Stops:    "that follower's reads",
		Remedy:   "start the other servers, and the majority decides",
	},
	{
		Name: "missed recovery", Phrases: []string{"the cluster was recovered without this server"},
		Prevents: "old servers electing a second leader after a recovery",
		Stops:    "a server that has no leader; unless the report comes from a voter, only one that is just starting",
		Remedy:   "stop the member that it names if that comes from a drill; otherwise run the command that it prints",
	},
	{
		Name: "own cluster", Phrases: []string{"and will not be used"},
		Prevents: "a client agent using another cluster, or servers that missed a recovery",
		Stops:    "that client's requests, while none of its own servers is alive",
		Remedy:   "remove its `cluster.json`",
	},
	{
		Name: "no ACLs", Phrases: []string{
			"this server serves no data because it has no ACLs", "but the server does not check tokens",
		},
		Prevents: "a server without ACLs exposing a cluster that [checks tokens](security.md#the-security-mode)",
		Stops:    "that server's requests; a client agent that denies by default also avoids such servers",
		Remedy:   "restart it with the other servers' `acl` settings",
	},
	{
		Name: "security mode", Phrases: []string{"the cluster's mode has settings that this agent lacks"},
		Prevents: "one agent's weaker settings exposing the [cluster](security.md#the-security-mode)",
		Stops:    "callers that the voters would reject too",
		Remedy:   "restart the voters with the weaker setting",
	},
	{
		Name: "newcomer", Phrases: []string{"cannot be added ", "has a log from before the recovery"},
		Prevents: "adding a server of another cluster or epoch, of too old a release, or whose ACL settings would make a server serve no data",
		Stops:    "that server from joining Raft",
		Remedy:   "correct that server as the message says, and restart it",
	},
	{
		Name: "duplicate node", Phrases: []string{"swim: join as "},
		Prevents: "two agents with one name or ID, as after cloning a machine",
		Stops:    "the second agent from joining",
		Remedy:   "give it its own name and an empty data directory",
	},
	{
		Name: "needed voter", Phrases: []string{"remaining voters would be reachable"},
		Prevents: "a removal that leaves no quorum",
		Stops:    "that `leave` or `remove-peer`",
		Remedy:   "start the voters that it names",
	},
	{
		Name: "datacenter name", Phrases: []string{
			"is used by a cluster that has not been accepted", "its running servers have missed a recovery",
		},
		Prevents: "requests reaching a copy of a datacenter",
		Stops:    "requests to the copy",
		Remedy:   "[accept it](datacenters.md#accept-a-rebuilt-datacenter), which the `agent_recovery` token may do",
	},
	{
		Name: "rebuilt primary", Phrases: []string{"the primary datacenter appears to have been rebuilt"},
		Prevents: "a primary datacenter that has lost its tokens deleting their copies elsewhere",
		Stops:    "ACL replication to that datacenter",
		Remedy:   "write the index that it prints to `acl-replication-reset`",
	},
	{
		Name: "second bootstrap", Phrases: []string{"ACL bootstrap no longer allowed"},
		Prevents: "a stranger getting a management token",
		Stops:    "`praetor acl bootstrap`",
		Remedy:   "write the [reset index](security.md#when-the-last-token-is-lost) to a server's data directory",
	},
}
