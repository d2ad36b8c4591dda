package roster

import (
	"net/netip"
	"strconv"

	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// The tags that an agent gossips about itself. By them agents find the servers,
// and servers find each other.
const (
	TagRole       = "role"      // RoleServer or RoleClient
	TagDatacenter = "dc"        // the datacenter's name
	TagPort       = "port"      // of a server: its port for other servers and for clients
	TagBuild      = "build"     // the version of the program
	TagExpect     = "expect"    // of a server that forms a cluster with this many others
	TagBootstrap  = "bootstrap" // "1" on a server that was started as the only voter
	TagLevel      = "level"     // of a server: its Level; without the tag it has FirstLevel
	TagCluster    = "cluster"   // of a server: the ID of its cluster in hexadecimal; 0 if it belongs to none
	TagEpoch      = "epoch"     // in a recovered cluster: a raft.Epoch in hexadecimal; a client then has TagCluster too
	// TagPortWAN is the port of a server in the pool of all datacenters.
	TagPortWAN = "wan_join_port"
	// TagTurn counts how often the servers of a datacenter have left the pool of all
	// datacenters and come back. They are out of it while the number is odd. Each
	// server follows the highest number that it sees.
	TagTurn = "wan_turn"

	RoleServer = "consul"
	RoleClient = "node"
)

// Agent is what the tags of a member say.
type Agent struct {
	Server     bool
	Datacenter string
	Addr       netip.AddrPort // of the server port; zero for a client
	Build      string
	PortWAN    uint16 // of a server: its port in the pool of all datacenters
	Turn       uint64 // of a server: see TagTurn
	Level      state.Level
	Expect     int
	Bootstrap  bool
	Identity   // of a server; Cluster is 0 if it belongs to none yet
	// HasClusterTag is false on a server of the first release that has not restarted
	// since it joined its cluster: it belongs to one, but does not say so.
	HasClusterTag bool
}

// AgentOf reads a member's tags. A missing or malformed tag gives a zero value.
func AgentOf(m swim.Member) Agent {
	a := Agent{
		Server:     m.Tags[TagRole] == RoleServer,
		Datacenter: m.Tags[TagDatacenter],
		Build:      m.Tags[TagBuild],
		Level:      parseLevel(m.Tags[TagLevel]),
		Bootstrap:  m.Tags[TagBootstrap] == "1",
	}
	if port, err := strconv.ParseUint(m.Tags[TagPort], 10, 16); err == nil {
		a.Addr = netip.AddrPortFrom(m.Addr.Addr(), uint16(port))
	}
	if port, err := strconv.ParseUint(m.Tags[TagPortWAN], 10, 16); err == nil {
		a.PortWAN = uint16(port)
	}
	a.Turn, _ = strconv.ParseUint(m.Tags[TagTurn], 10, 64)
	a.Expect, _ = strconv.Atoi(m.Tags[TagExpect])
	if c, err := strconv.ParseUint(m.Tags[TagCluster], 16, 64); err == nil {
		a.Cluster, a.HasClusterTag = raft.ClusterID(c), true
	}
	if e, err := strconv.ParseUint(m.Tags[TagEpoch], 16, 64); err == nil {
		a.Epoch = raft.Epoch(e)
	}
	return a
}

// SetTags adds a server's identity to its tags.
func (id Identity) SetTags(tags map[string]string) {
	tags[TagCluster] = strconv.FormatUint(uint64(id.Cluster), 16)
	if id.Epoch != 0 {
		tags[TagEpoch] = strconv.FormatUint(uint64(id.Epoch), 16)
	}
}

// ClientTags returns the tags of an agent that is not a server.
func ClientTags(datacenter, build string) map[string]string {
	return map[string]string{TagRole: RoleClient, TagDatacenter: datacenter, TagBuild: build}
}

// ServerTags returns the tags of a server with that server port, without those
// that only its own datacenter needs.
func ServerTags(datacenter, build string, port int) map[string]string {
	return map[string]string{TagRole: RoleServer, TagDatacenter: datacenter, TagBuild: build, TagPort: strconv.Itoa(port)}
}

// parseLevel reads a TagLevel.
func parseLevel(tag string) state.Level {
	n, err := strconv.ParseUint(tag, 10, 8)
	if err != nil {
		return state.FirstLevel
	}
	return max(state.FirstLevel, state.Level(n))
}
