package catalog

// The statuses of a check, from best to worst.
const (
	Passing  = "passing"
	Warning  = "warning"
	Critical = "critical"
)

// AnyState matches every status in State.ChecksInState.
const AnyState = "any"

// SerfHealth is the ID of the check that reports whether a node is alive. The leader
// maintains one for every member of the gossip pool.
const (
	SerfHealth     = "serfHealth"
	SerfHealthName = "Serf Health Status"
)

// Node is a registered machine. Its JSON field names match Consul's. A Node stored in a
// State is never modified.
type Node struct {
	ID              string
	Node            string // the name; unique in the datacenter, ignoring case
	Address         string
	Datacenter      string
	TaggedAddresses map[string]string
	Meta            map[string]string
	CreateIndex     uint64
	ModifyIndex     uint64
}

// Weights are the DNS SRV weights of a service instance.
type Weights struct {
	Passing int
	Warning int
}

// PassthroughMetaPrefix is the prefix of the service metadata keys under which the HTTP API stores
// fields that the catalog does not interpret.
const PassthroughMetaPrefix = "praetor-kept-"

// ServiceAddress is one of a service's tagged addresses.
type ServiceAddress struct {
	Address string
	Port    int
}

// Service is one instance of a service on a node. A new field that Praetor only
// stores and returns belongs in KeptFields in internal/apitypes, not here.
type Service struct {
	Kind              string // stored but not interpreted; "" for a typical service
	ID                string // unique on its node
	Service           string // the name
	Tags              []string
	Address           string // "" means the node's address
	TaggedAddresses   map[string]ServiceAddress
	Meta              map[string]string
	Port              int
	Weights           Weights
	EnableTagOverride bool
	CreateIndex       uint64
	ModifyIndex       uint64
}

// Check is the result of one health check. It belongs to the node if ServiceID is
// empty, and to a service instance otherwise.
type Check struct {
	Node        string
	CheckID     string // unique on its node
	Name        string
	Status      string // Passing, Warning or Critical
	Notes       string
	Output      string // at most MaxOutput bytes
	ServiceID   string
	ServiceName string
	ServiceTags []string
	Type        string // "script", "http", "tcp", "ttl", ... or ""
	Interval    string // for display, such as "30s"
	Timeout     string
	Definition  string // optional JSON for an external monitor; stored but not interpreted
	CreateIndex uint64
	ModifyIndex uint64
}

// Registration atomically adds or updates a node and, optionally, one service and any
// number of checks on it.
type Registration struct {
	Node           Node
	SkipNodeUpdate bool // leave an existing node's fields unchanged
	Service        *Service
	Checks         []Check
}

// Deregistration removes a check, or a service and its checks. If both IDs are empty,
// it removes the node with all its services and checks.
type Deregistration struct {
	Node      string
	ServiceID string
	CheckID   string
}

// Instance is a service instance together with its node and all checks that
// affect it: the node's checks and its own.
type Instance struct {
	Node    *Node
	Service *Service
	Checks  []*Check
}

// Limits on a registration, enforced by both DecodeCommand and the HTTP API.
const (
	MaxName   = 512       // bytes in a node, service or check name or ID, a tag, or a metadata key
	MaxMeta   = 64        // entries in a metadata or tagged-address map
	MaxTags   = 256       // tags of a service
	MaxChecks = 1024      // checks in one Registration
	MaxOutput = 4 * 1024  // bytes of a check's output
	MaxText   = 64 * 1024 // bytes of any other field
)
