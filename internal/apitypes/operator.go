package apitypes

import "time"

// RaftServer is a member of the Raft configuration.
type RaftServer struct {
	ID      string
	Node    string // "(unknown)" if the server is not a gossip member
	Address string // address of the server port
	Leader  bool
	Voter   bool
	// ProtocolVersion is present because Consul clients expect it. It is always the
	// Raft protocol version that introduced server IDs.
	ProtocolVersion string
	// LastIndex is the server's last log index as known to the leader, or 0 if there is
	// no leader.
	LastIndex uint64 `json:",omitempty"`
}

// RaftConfiguration is the response to /v1/operator/raft/configuration. A configuration
// takes effect as soon as it is appended at Index, even before it is committed (Raft
// paper, section 6).
type RaftConfiguration struct {
	Servers []RaftServer
	Index   uint64
}

// ServiceUsage counts the services and nodes registered in a datacenter.
type ServiceUsage struct {
	Services                 int            // distinct names
	ServiceInstances         int            // total across all services
	ConnectServiceInstances  map[string]int // instances that belong to the service mesh, by kind
	BillableServiceInstances int            // instances that are neither part of the mesh nor servers
	Nodes                    int
}

// Usage is the response to /v1/operator/usage, keyed by datacenter.
type Usage struct{ Usage map[string]ServiceUsage }

// AutopilotConfiguration is the request and response body of
// /v1/operator/autopilot/configuration. RedundancyZoneTag, DisableUpgradeMigration and
// UpgradeVersionTag belong to Consul Enterprise. Clients expect them, but they cannot
// be set.
type AutopilotConfiguration struct {
	CleanupDeadServers      bool
	LastContactThreshold    Duration
	MaxTrailingLogs         uint64
	MinQuorum               uint64
	ServerStabilizationTime Duration
	RedundancyZoneTag       string
	DisableUpgradeMigration bool
	UpgradeVersionTag       string
	CreateIndex             uint64
	ModifyIndex             uint64
}

// UnmarshalJSON leaves fields that are missing from b unchanged.
func (c *AutopilotConfiguration) UnmarshalJSON(b []byte) error {
	return DecodeFields(b, c, Fields{
		"RedundancyZoneTag": Unsupported, "DisableUpgradeMigration": Unsupported, "UpgradeVersionTag": Unsupported,
	})
}

// ServerHealth describes one server in the response to /v1/operator/autopilot/health.
type ServerHealth struct {
	ID, Name, Address string
	SerfStatus        string // "alive", "failed", "left" or "none"
	Version           string
	Leader            bool
	LastContact       Duration
	LastTerm          uint64
	LastIndex         uint64
	Healthy           bool
	Voter             bool
	StableSince       time.Time
}

// OperatorHealth is the response to /v1/operator/autopilot/health.
type OperatorHealth struct {
	Healthy          bool
	FailureTolerance int
	Servers          []ServerHealth
}

// AutopilotServer describes one server in the response to /v1/operator/autopilot/state.
type AutopilotServer struct {
	ID, Name, Address string
	NodeStatus        string
	Version           string
	LastContact       Duration
	LastTerm          uint64
	LastIndex         uint64
	Healthy           bool
	StableSince       time.Time
	ReadReplica       bool
	Status            string // "leader", "voter" or "non-voter"
	Meta              map[string]string
	NodeType          string // "voter"
}

// AutopilotState is the response to /v1/operator/autopilot/state.
type AutopilotState struct {
	Healthy                    bool
	FailureTolerance           int
	OptimisticFailureTolerance int
	Servers                    map[string]AutopilotServer // by ID
	Leader                     string
	Voters                     []string
}

// Keyring summarizes the encryption keys that the members of one gossip pool reported,
// in the format of Consul's /v1/operator/keyring.
type Keyring struct {
	WAN         bool              // whether this is the WAN pool rather than a LAN pool
	Datacenter  string            // the pool's datacenter
	Segment     string            // always empty; Praetor has no segments
	Messages    map[string]string `json:",omitempty"` // error messages by member name
	Keys        map[string]int    // number of members that have each key (in base64) installed
	PrimaryKeys map[string]int    // number of members that encrypt with each key
	NumNodes    int               // number of members queried
	// Lacking maps each key to the members that are missing it. Failed lists the failed
	// members, which could not be queried. Consul does not have these two fields.
	Lacking map[string][]string `json:",omitempty"`
	Failed  []string            `json:",omitempty"`
	Error   string              `json:",omitempty"` // a one-line summary of the failure
}

// Note records a message for a member.
func (r *Keyring) Note(member, text string) {
	if r.Messages == nil {
		r.Messages = map[string]string{}
	}
	r.Messages[member] = text
}

// DatacenterCluster is a cluster that is bound to a datacenter name or is a candidate
// for it.
type DatacenterCluster struct {
	Cluster string   // cluster ID in hexadecimal; empty if the name is not bound yet
	Epoch   string   // time of the latest recovery, followed by a number; "0" if never recovered
	Servers []string // names in the WAN pool, such as "n4.dc2"
}

// DatacenterBinding is an entry of /v1/operator/datacenters.
type DatacenterBinding struct {
	Name string
	DatacenterCluster
	Candidates []DatacenterCluster // running clusters that are waiting to be accepted
}

// AcceptResult is the response to /v1/operator/datacenter/accept/.
type AcceptResult struct {
	DatacenterCluster
	Unreached []string // servers that did not receive the change; they catch up later
}

// ServerReach describes the connectivity from the responding server to another server.
type ServerReach struct {
	Node       string // name in the WAN pool, such as "n4.dc2"
	Datacenter string
	Status     string // gossip status: "alive", "failed" or "left"
	Paths      []Path
}

// Path is the result of probing one address at which a server must be reachable.
type Path struct {
	For          string  // the address's purpose: "gossip" or "requests"
	Network      string  // "udp" or "tcp"
	Address      string  // includes the port
	Milliseconds float64 // round-trip time
	Error        string  // why the probe failed; empty on success
}
