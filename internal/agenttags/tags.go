package agenttags

import (
	"net/netip"
	"strconv"

	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// Tags that an agent gossips about itself. Clients use them to find servers, and
// servers to find each other.
const (
	TagRole       = "role"      // RoleServer or RoleClient
	TagDatacenter = "dc"        // the datacenter's name
	TagPort       = "port"      // servers: the port for other servers and for clients
	TagBuild      = "build"     // the version of the program
	TagExpect     = "expect"    // servers: how many servers to wait for before bootstrapping
	TagBootstrap  = "bootstrap" // "1" on a server that was started as the only voter
	TagLevel      = "level"     // servers: the state.Level; state.FirstLevel if absent
	TagCluster    = "cluster"   // servers: the cluster ID in hexadecimal; 0 if none
	TagEpoch      = "epoch"     // after a recovery: the raft.Epoch in hexadecimal; clients then set TagCluster too
	// TagNoHistory is "1" on a server whose configuration disables the history.
	TagNoHistory = "no_history"
	// TagPortWAN is a server's gossip port in the WAN pool.
	TagPortWAN = "wan_join_port"
	// TagWANToggles counts the times that a datacenter's servers have left or rejoined
	// the WAN pool. An odd value means that they are out of the pool. Each server
	// adopts the highest value that it sees.
	TagWANToggles = "wan_turn"

	RoleServer = "consul"
	RoleClient = "node"
)

// Agent holds the parsed tags of a member.
type Agent struct {
	Server     bool
	Datacenter string
	Addr       netip.AddrPort // address of the server port; zero for a client
	Build      string
	PortWAN    uint16 // servers: gossip port in the WAN pool
	WANToggles uint64 // servers: see TagWANToggles
	Level      state.Level
	Expect     int
	Bootstrap  bool
	Identity   // servers: Cluster is 0 until the server belongs to one
	// HasClusterTag is false for a server that runs the first release of Praetor and
	// has not restarted since it joined its cluster. Such a server belongs to a cluster
	// but does not advertise it.
	HasClusterTag bool
}

// ParseAgent parses a member's tags. A missing or malformed tag yields a zero value,
// except that Level defaults to state.FirstLevel.
func ParseAgent(m swim.Member) Agent {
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
	a.WANToggles, _ = strconv.ParseUint(m.Tags[TagWANToggles], 10, 64)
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

// ServerTags returns the tags of a server with the given server port, omitting the tags
// that are used only within its own datacenter.
func ServerTags(datacenter, build string, port int) map[string]string {
	return map[string]string{
		TagRole: RoleServer, TagDatacenter: datacenter, TagBuild: build, TagPort: strconv.Itoa(port),
	}
}

// parseLevel parses the value of TagLevel.
func parseLevel(tag string) state.Level {
	n, err := strconv.ParseUint(tag, 10, 8)
	if err != nil {
		return state.FirstLevel
	}
	return max(state.FirstLevel, state.Level(n))
}
