package apitypes

import "time"

// The values of ClusterStatus.Level, from best to worst.
const (
	LevelOK       = "ok"
	LevelWarning  = "warning"
	LevelCritical = "critical"
)

// InMaintenance is the Status of a node, instance or service that an operator has taken
// out of discovery.
const InMaintenance = "maintenance"

// ClusterStatus is the response to /v1/agent/status: what is failing in one datacenter.
type ClusterStatus struct {
	Level      string // LevelOK, LevelWarning or LevelCritical
	Datacenter string
	Agent      string    `json:",omitempty"` // the node whose view this is
	Time       time.Time // that node's clock
	Quorum     Quorum
	Refusal    string `json:",omitempty"` // why a guard is stopping that node, and the way out

	FailedNodes    []Failure       // nodes that gossip has declared failed
	UnhealthyNodes []Failure       // other nodes with a failing node check, or in maintenance
	Services       []ServiceStatus // worst first; with ?service, that service even if it is healthy
	Instances      []Failure       `json:",omitempty"` // with ?service: its instances that are not passing

	Stale     bool // there is no leader, so the health of services may be out of date
	NoCatalog bool // no server could supply the catalog, so the health of services is unknown
	Filtered  bool // the token may not read every node and service
}

// Quorum describes the servers of a datacenter.
type Quorum struct {
	OK        bool   // there is a leader
	Leader    string // its name, or its address if the token may not read its node
	Voters    int
	Reachable int
	Needed    int
	Failed    []string // the voters that are not reachable
	Summary   string   // such as "1 of 3 servers reachable, 2 needed; s1 and s2 failed"
	Advice    string   `json:",omitempty"` // what to do, if there is no leader
	Servers   []QuorumServer
}

// QuorumServer is one server in a Quorum.
type QuorumServer struct {
	Name string
	// State is "leader", "follower", "alive" (its role is unknown), "failed", "left",
	// "unknown" (not in the gossip pool), "unresponsive" (alive, but not responding to
	// the leader) or "empty" (alive, but without its Raft log).
	State string
	Voter bool
}

// Failure describes a node or a service instance by its worst check.
type Failure struct {
	Node      string
	ServiceID string `json:",omitempty"`
	CheckID   string
	Status    string    // "critical", "warning" or InMaintenance
	Reason    string    // the check's output, shortened to one line
	Since     time.Time `json:",omitzero"` // absent if the health history does not say
}

// ServiceStatus counts the instances of a service by their worst check. Reason, Since,
// Node and CheckID describe the instance that comes first in ClusterStatus.Instances.
type ServiceStatus struct {
	Name string
	// Status is "critical" if no instance is usable, "warning" if some are failing,
	// InMaintenance if the only ones that are not passing are in maintenance, and
	// otherwise "passing".
	Status                                         string
	Passing, Warning, Critical, Maintenance, Total int

	Reason  string
	Since   time.Time `json:",omitzero"`
	Node    string
	CheckID string
}
