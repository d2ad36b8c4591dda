package localcatalog

import (
	"time"

	"praetor/catalog"
)

// Source identifies where a definition came from. A configuration reload replaces only
// the definitions that came from files.
type Source uint8

const (
	FromAPI  Source = iota // registered over HTTP and stored in the data directory
	FromFile               // read from a configuration file
)

// String returns "api" or "file".
func (s Source) String() string {
	if s == FromFile {
		return "file"
	}
	return "api"
}

// Service is the definition of one service instance on this node.
type Service struct {
	Spec   catalog.Service // the desired catalog entry; its indexes are ignored
	Checks []Check         // the instance's own checks
	Source Source
	Token  string `json:",omitempty"` // ACL token for catalog writes
}

// Kind identifies how a check's status is determined. The catalog stores it as the
// check's Type.
type Kind string

const (
	KindScript Kind = "script" // run a command
	KindDocker Kind = "docker" // run a command in a container
	KindHTTP   Kind = "http"   // send an HTTP request
	KindTCP    Kind = "tcp"    // open a TCP connection
	KindUDP    Kind = "udp"    // send a datagram and wait for a response
	KindGRPC   Kind = "grpc"   // query the gRPC health service
	KindH2Ping Kind = "h2ping" // send an HTTP/2 PING and wait for the ack
	KindTTL    Kind = "ttl"    // the service must report regularly
	KindAlias  Kind = "alias"  // take the worst status of another service's checks
	// like KindAlias, for a service on any node, read from the catalog; its Type is alias
	KindNodeAlias   Kind = "node-alias"
	KindMaintenance Kind = "maintenance" // critical for as long as it exists
	KindUnusable    Kind = "unusable"    // always critical; a placeholder for an invalid definition
)

// RunsPeriodically reports whether package probe runs checks of this kind at an
// interval. Package localcatalog determines the status of all other checks.
func (k Kind) RunsPeriodically() bool {
	switch k {
	case KindScript, KindDocker, KindHTTP, KindTCP, KindUDP, KindGRPC, KindH2Ping, KindNodeAlias:
		return true
	}
	return false
}

// RunsCommand reports whether a check of this kind executes a command from its
// definition. Such checks must be explicitly permitted.
func (k Kind) RunsCommand() bool { return k == KindScript || k == KindDocker }

// Check is the definition of one health check. It belongs to a service instance
// of this node, or to the node itself if ServiceID is "".
type Check struct {
	ID        string // unique on the node
	Name      string
	Notes     string // human-readable
	ServiceID string
	Status    string // initial status; "" means critical
	Probe     Probe
	Policy    Policy
	Source    Source
	Token     string `json:",omitempty"` // ACL token for catalog writes
}

// Probe describes how a check's status is determined.
type Probe struct {
	Kind Kind
	Args []string // KindScript, KindDocker: the command and its arguments
	// Target identifies what to check. Its meaning depends on Kind:
	//
	//	docker            a container
	//	http              a URL
	//	tcp, udp, h2ping  host:port
	//	grpc              host:port or host:port/service
	//	alias, node-alias a service's ID, or "" for the checks of the node
	//	unusable          why the definition is invalid
	Target   string
	Node     string        `json:",omitempty"` // KindNodeAlias
	Request  Request       // KindHTTP
	TLS      TLS           // HTTP, TCP, gRPC and H2Ping
	Interval time.Duration // time between the starts of consecutive runs
	Timeout  time.Duration // time limit for one run
	TTL      time.Duration // KindTTL: how long a report is valid
}

// Request describes the request that an HTTP check sends.
type Request struct {
	Method     string // "" means GET
	Header     map[string][]string
	Body       string
	NoRedirect bool // evaluate a redirect response instead of following it
}

// TLS configures how a check verifies the server that it connects to.
type TLS struct {
	Use        bool   // TCP, gRPC and H2Ping: use TLS; HTTP checks use the URL scheme
	SkipVerify bool   // accept any certificate
	ServerName string // expected in the certificate; "" means the target's host
}

// Policy controls how a check's results affect its status and its service.
type Policy struct {
	SuccessBeforePassing int // consecutive successes needed to become passing; 0 means 1
	// consecutive failures needed to become warning; 0 means FailuresBeforeCritical
	FailuresBeforeWarning  int
	FailuresBeforeCritical int           // consecutive failures needed to become critical; 0 means 1
	DeregisterAfter        time.Duration // remove the service after the check is critical for this long; 0 means never
	OutputMax              int           // bytes of output to retain; 0 means catalog.MaxOutput
}

// Per-agent limits. The limits on the size of service metadata match Consul's.
// catalog.MaxMeta limits the number of metadata pairs.
const (
	MaxServices  = 8 << 10
	MaxChecks    = 16 << 10
	MaxMetaKey   = 128 // bytes
	MaxMetaValue = 512 // bytes
)

// Intervals and timeouts, as Consul documents them.
const (
	MinInterval        = time.Second // shorter intervals are raised to this
	MinDeregisterAfter = time.Minute // shorter times are raised to this
	ScriptTimeout      = 30 * time.Second
	NetworkTimeout     = 10 * time.Second
)

// NodeAliasInterval is the default interval at which a node alias check reads the
// catalog.
const NodeAliasInterval = 3 * time.Second
