package catalog

// The statuses of a check, from best to worst.
const (
	Passing  = "passing"
	Warning  = "warning"
	Critical = "critical"
)

// AnyState means every status, for State.ChecksInState.
const AnyState = "any"

// SerfHealth is the ID of the check that tells whether a node is alive. The
// leader keeps one for every member of the gossip pool.
const (
	SerfHealth     = "serfHealth"
	SerfHealthName = "Serf Health Status"
)

// Node is a registered machine. The JSON names are Consul's. Published values
// are never modified.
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

// KeptField begins the keys in a service's metadata under which the HTTP API
// keeps fields that have no meaning here.
const KeptField = "praetor-kept-"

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
	Address           string // "" means the node's
	TaggedAddresses   map[string]ServiceAddress
	Meta              map[string]string
	Port              int
	Weights           Weights
	EnableTagOverride bool
	CreateIndex       uint64
	ModifyIndex       uint64
}

// Check is the result of one health check. If ServiceID is "", it belongs to
// the node, otherwise to a service instance.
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
	Interval    string // for people to read, such as "30s"
	Timeout     string
	Definition  string // JSON for a monitor outside the cluster, stored but not interpreted; or ""
	CreateIndex uint64
	ModifyIndex uint64
}

// Registration adds or changes a node in one step with one service and some
// checks on it, if they are given.
type Registration struct {
	Node           Node
	SkipNodeUpdate bool // do not change the fields of a node that exists
	Service        *Service
	Checks         []Check
}

// Deregistration removes a check, or a service with its checks. If both IDs are
// "", it removes the node with everything on it.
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

// The limits of a registration. The decoder and the HTTP API both enforce them.
const (
	MaxName   = 512       // bytes of a name or ID of a node, service or check, of a tag, or of a key in metadata
	MaxMeta   = 64        // pairs
	MaxTags   = 256       // tags of a service
	MaxChecks = 1024      // checks in one Registration
	MaxOutput = 4 * 1024  // bytes of a check's output
	MaxText   = 64 * 1024 // bytes of any other field
)
