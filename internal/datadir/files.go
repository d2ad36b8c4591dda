package datadir

import (
	"path"
	"slices"
	"strings"
)

// A Kind describes a file, or a set of files, in the data directory.
type Kind struct {
	Name     string // relative to the directory; "*" stands for a variable part
	Writer   string // who creates the file
	Holds    string
	Format   string
	Deletion Deletion
	Without  string // what happens if the file is deleted while the agent is stopped
}

// Deletion says whether a file is safe to delete. It also determines what [Dir.Load]
// does if the file is unusable.
type Deletion int

// Values of Deletion.
const (
	Safe   Deletion = iota // the agent works without the file, and ignores an unusable one
	Costly                 // deleting it loses a setting or a safeguard, so the operator must decide
	Unsafe                 // deleting it can lose the cluster's data
)

// Values of Kind.Writer.
const (
	anyAgent = "every agent"
	server   = "server"
	client   = "client"
	operator = "operator"
)

// The files in the data directory. Their names and formats are released interfaces.
var (
	lockFile = declare(Kind{"lock", anyAgent, "a lock that keeps a second agent out", "empty",
		Safe, "the agent creates it again"})
	NodeID = declare(Kind{"node-id", anyAgent, "the node's ID", "a UUID",
		Costly, "the agent starts as a new node, unless it has the log of a cluster"})

	_ = declare(Kind{"raft/*.wal", server, "the Raft log, term and vote", "binary, version 1",
		Unsafe, "the server loses acknowledged writes; only ever remove raft as a whole"})
	_ = declare(Kind{"raft/*.snap", server, "the two newest snapshots of the state", "binary, version 1",
		Unsafe, "the server may be unable to start; only ever remove raft as a whole"})
	_ = declare(Kind{"raft/committed", server, "the last known commit position", "binary, version 1 or 2",
		Safe, "the server needs a leader before it serves stale reads, and cannot tell if its log was cut"})
	Peers = declare(Kind{"raft/peers.json", operator, "a request to recover from a loss of quorum", "Consul's JSON",
		Costly, "the server starts without a recovery"})
	PeersApplied = declare(Kind{"raft/peers.json.applied", server, "a recovery that was performed", "Consul's JSON",
		Safe, "nothing changes"})
	PeersIgnored = declare(Kind{"raft/peers.json.ignored", server, "a recovery that was not needed", "Consul's JSON",
		Safe, "nothing changes"})
	Diverged = declare(Kind{"raft/diverged.txt", server, "why the server stopped as diverged", "text",
		Unsafe, "the server starts with data that differs from its cluster's"})

	MembersLAN = declare(Kind{"gossip.json", anyAgent, "addresses of LAN members, for rejoining", "JSON",
		Safe, "the agent joins only its configured addresses"})
	MembersWAN = declare(Kind{"gossip-wan.json", server, "addresses of WAN members, for rejoining", "JSON",
		Safe, "the server joins only its configured WAN addresses"})
	Cluster = declare(Kind{"cluster.json", client, "the cluster that the client belongs to", "JSON",
		Costly, "the client uses the first servers that it discovers"})
	Bindings = declare(Kind{"datacenters.json", server, "which cluster owns each datacenter name", "JSON, version 1",
		Costly, "the server fetches the bindings from the other servers"})
	WANGeneration = declare(Kind{"wan.json", server, "how often the datacenter left or rejoined the WAN", "a number",
		Safe, "the server assumes that it has not left, until another server says so"})

	KeyringLAN = declare(Kind{"serf/local.keyring", anyAgent, "the LAN gossip keys (secret)", "Consul's JSON",
		Costly, "the agent uses the key in encrypt, which must be a current one"})
	KeyringWAN = declare(Kind{"serf/remote.keyring", server, "the WAN gossip keys (secret)", "Consul's JSON",
		Costly, "the server uses the key in encrypt, which must be a current one"})
	RemovedKeysLAN = declare(Kind{"serf/local.keyring.removed", anyAgent, "LAN key removals", "binary, version 1",
		Costly, "the agent may use a removed key, unless encrypt is a current one"})
	RemovedKeysWAN = declare(Kind{"serf/remote.keyring.removed", server, "WAN key removals", "binary, version 1",
		Costly, "the server may use a removed key, unless encrypt is a current one"})

	Services = declare(Kind{"services/*", anyAgent, "a service registered over HTTP, and its token", "JSON, version 1",
		Safe, "the service must be registered again"})
	Checks = declare(Kind{"checks/*", anyAgent, "a check registered over HTTP, and its token", "JSON, version 1",
		Safe, "the check must be registered again"})
	Maintenance = declare(Kind{"maintenance/*", anyAgent, "maintenance mode of the node or a service",
		"JSON, version 1",
		Safe, "maintenance mode ends"})
	Reports = declare(Kind{"reports.json", anyAgent, "the state of TTL checks", "JSON",
		Safe, "the checks start from their initial state"})

	Tokens = declare(Kind{"acl-tokens.json", anyAgent, "agent tokens set over HTTP (secret)", "Consul's JSON",
		Costly, "the agent uses its configured tokens until you set them again"})
	BootstrapToken = declare(Kind{"management.token", server, "the bootstrap token, with -secure (secret)", "text",
		Costly, "the token stays valid, but you need your own copy"})
	ACLSecondary = declare(Kind{"acl-secondary", server, "that the server has run in a secondary datacenter", "empty",
		Costly, "anyone may be able to bootstrap ACLs if the datacenter becomes the primary"})
	BootstrapReset = declare(Kind{"acl-bootstrap-reset", operator, "permission for one more ACL bootstrap", "an index",
		Safe, "the permission is withdrawn"})
	ReplicationReset = declare(Kind{"acl-replication-reset", operator, "permission to drop replicated ACLs", "an index",
		Safe, "the permission is withdrawn"})
	Security = declare(Kind{"server-settings.json", anyAgent, "the last known security mode", "JSON, version 2",
		Costly, "the agent relies on its own settings until it learns the mode again"})
)

// Files that the agent only looks for, in order to report a mistake.
var (
	MisplacedPeers = File{name: "peers.json"}
	ConsulLogs     = []File{{name: "raft/raft.db"}, {name: "raft/wal"}} // Consul's two log backends
)

// ACLInUse is where release a62e9952 recorded that the cluster checks tokens. The agent moves
// that to Security.
var ACLInUse = File{name: "acl-in-use"}

// Directories, for use with [Dir.Path].
var (
	Root = File{name: "."}
	Raft = File{name: "raft"}
)

var kinds []Kind

func declare(k Kind) File {
	kinds = append(kinds, k)
	return File{k.Name, &k}
}

// IsJSONFile reports whether name is a JSON file that belongs at the top level of a data
// directory. Such a file could be mistaken for a configuration file.
func IsJSONFile(name string) bool {
	declared := slices.ContainsFunc(kinds, func(k Kind) bool { return k.Name == name })
	return declared && path.Ext(name) == ".json" || name == MisplacedPeers.name
}

// A File identifies a file in any data directory. The zero File never exists, and writes
// to it are discarded.
type File struct {
	name string
	kind *Kind
}

// Named returns one file of a set such as [Services].
func (f File) Named(name string) File { return File{strings.Replace(f.name, "*", name, 1), f.kind} }

// String returns the file's path relative to the data directory.
func (f File) String() string { return f.name }

// Base returns the last element of the file's path.
func (f File) Base() string { return path.Base(f.name) }
