package apitypes

import "time"

// RaftServer is a member of the Raft configuration.
type RaftServer struct {
	ID      string
	Node    string // "(unknown)" if gossip does not know it
	Address string // of its server port
	Leader  bool
	Voter   bool
	// ProtocolVersion is a field that Consul's clients expect: the version of
	// Raft in which servers have IDs.
	ProtocolVersion string
	// LastIndex is the end of its log as the leader knows it. Without a leader, it is 0.
	LastIndex uint64 `json:",omitempty"`
}

// RaftConfiguration is the answer of /v1/operator/raft/configuration. A
// configuration takes effect at its Index, even before it is committed (raft
// 6).
type RaftConfiguration struct {
	Servers []RaftServer
	Index   uint64
}

// ServiceUsage counts what is registered in a datacenter.
type ServiceUsage struct {
	Services                 int            // distinct names
	ServiceInstances         int            // of all services
	ConnectServiceInstances  map[string]int // instances that belong to the service mesh, by kind
	BillableServiceInstances int            // instances that are neither part of the mesh nor servers
	Nodes                    int
}

// Usage is the answer of /v1/operator/usage, by datacenter.
type Usage struct{ Usage map[string]ServiceUsage }

// AutopilotConfiguration is the JSON of /v1/operator/autopilot/configuration.
// The last three fields before the indexes belong to Consul's paid edition.
// Clients expect them, but they cannot be set.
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

// UnmarshalJSON keeps the present value of each field that the object does not
// have.
func (c *AutopilotConfiguration) UnmarshalJSON(b []byte) error {
	return DecodeFields(b, c, Fields{"RedundancyZoneTag": Absent, "DisableUpgradeMigration": Absent, "UpgradeVersionTag": Absent})
}

// ServerHealth is one server in the answer of /v1/operator/autopilot/health.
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

// OperatorHealth is the answer of /v1/operator/autopilot/health.
type OperatorHealth struct {
	Healthy          bool
	FailureTolerance int
	Servers          []ServerHealth
}

// AutopilotServer is one server in the answer of /v1/operator/autopilot/state.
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

// AutopilotState is the answer of /v1/operator/autopilot/state.
type AutopilotState struct {
	Healthy                    bool
	FailureTolerance           int
	OptimisticFailureTolerance int
	Servers                    map[string]AutopilotServer // by ID
	Leader                     string
	Voters                     []string
}

// Keyring is what the members of one gossip pool answered about its encryption
// keys, in the JSON of Consul's /v1/operator/keyring.
type Keyring struct {
	WAN         bool              // the pool between datacenters, not the one of a datacenter
	Datacenter  string            // the datacenter of the pool
	Segment     string            // always "": there are no segments
	Messages    map[string]string `json:",omitempty"` // by member: why it refused or did not answer
	Keys        map[string]int    // by key, in base64: how many members have it installed
	PrimaryKeys map[string]int    // by key: how many members encrypt with it
	NumNodes    int               // how many members were asked
	// Consul does not have these two. Lacking lists, by key, the members that
	// do not have a key that others have. Failed lists the failed members,
	// which could not be asked.
	Lacking map[string][]string `json:",omitempty"`
	Failed  []string            `json:",omitempty"`
	Error   string              `json:",omitempty"` // what went wrong, as one line
}

// Note adds the message of one member.
func (r *Keyring) Note(member, text string) {
	if r.Messages == nil {
		r.Messages = map[string]string{}
	}
	r.Messages[member] = text
}

// DatacenterCluster is a cluster that has or claims a datacenter's name.
type DatacenterCluster struct {
	Cluster string   // its ID in hexadecimal; "" if the name has no cluster yet
	Epoch   string   // the time of its latest recovery and a number; "0" if it had none
	Servers []string // as the WAN pool calls them, such as "n4.dc2"
}

// DatacenterBinding is an entry of /v1/operator/datacenters.
type DatacenterBinding struct {
	Name string
	DatacenterCluster
	Candidates []DatacenterCluster // running clusters that wait to be accepted
}

// AcceptResult is the response of /v1/operator/datacenter/accept/.
type AcceptResult struct {
	DatacenterCluster
	Unreached []string // the servers that did not get the change; they catch up later
}

// ServerReach says how the server that answers reaches another server.
type ServerReach struct {
	Node       string // as the WAN pool calls it, such as "n4.dc2"
	Datacenter string
	Status     string // what gossip believes: "alive", "failed" or "left"
	Paths      []Path
}

// Path is an address at which a server must be reached, and whether it was.
type Path struct {
	For          string  // "gossip" or "requests"
	Network      string  // "udp" or "tcp"
	Address      string  // with the port
	Milliseconds float64 // how long the answer took
	Error        string  // why there was none; "" if there was one
}
