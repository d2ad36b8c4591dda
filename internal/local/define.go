package local

import (
	"time"

	"praetor/catalog"
)

// Source says where a definition came from. A reload of the configuration
// replaces the definitions from files and leaves the others alone.
type Source uint8

const (
	FromAPI  Source = iota // registered over HTTP, kept in the data directory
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
	Spec   catalog.Service // what the catalog must hold; its indexes are ignored
	Checks []Check         // the instance's own checks
	Source Source
	Token  string `json:",omitempty"` // with which it is written to the catalog
}

// Kind says how the status of a check is determined. The catalog has it as the
// check's Type.
type Kind string

const (
	KindScript      Kind = "script"      // run a command
	KindDocker      Kind = "docker"      // run a command in a container
	KindHTTP        Kind = "http"        // make a request
	KindTCP         Kind = "tcp"         // connect
	KindUDP         Kind = "udp"         // send a datagram and wait for an answer
	KindGRPC        Kind = "grpc"        // ask the gRPC health service
	KindH2Ping      Kind = "h2ping"      // send an HTTP/2 PING and wait for its echo
	KindTTL         Kind = "ttl"         // the service must report regularly
	KindAlias       Kind = "alias"       // take the worst status of another service's checks
	KindNodeAlias   Kind = "node-alias"  // the same for a service of any node, read from the catalog; its Type is alias
	KindMaintenance Kind = "maintenance" // critical for as long as it exists
	KindUnusable    Kind = "unusable"    // critical; the placeholder for a definition that cannot be used
)

// Active reports whether package probe runs checks of this kind at an interval.
// The status of all other checks is determined in this package.
func (k Kind) Active() bool {
	switch k {
	case KindScript, KindDocker, KindHTTP, KindTCP, KindUDP, KindGRPC, KindH2Ping, KindNodeAlias:
		return true
	}
	return false
}

// RunsCommand reports whether a check of this kind runs a command from its definition.
// Such a check needs permission.
func (k Kind) RunsCommand() bool { return k == KindScript || k == KindDocker }

// Check is the definition of one health check. It belongs to a service instance
// of this node, or to the node itself if ServiceID is "".
type Check struct {
	ID        string // unique on the node
	Name      string
	Notes     string // for people
	ServiceID string
	Status    string // before the first result; "" means critical
	Probe     Probe
	Policy    Policy
	Source    Source
	Token     string `json:",omitempty"` // with which it is written to the catalog
}

// Probe says how the status of a check is determined.
type Probe struct {
	Kind Kind
	Args []string // KindScript, KindDocker: the command and its arguments
	// Target is what is checked:
	//
	//	docker            a container
	//	http              a URL
	//	tcp, udp, h2ping  host:port
	//	grpc              host:port or host:port/service
	//	both aliases      a service's ID, or "" for the checks of the node
	//	unusable          the reason
	Target   string
	Node     string        `json:",omitempty"` // KindNodeAlias
	Request  Request       // KindHTTP
	TLS      TLS           // HTTP, TCP, gRPC and H2Ping
	Interval time.Duration // between the starts of two runs
	Timeout  time.Duration // of one run
	TTL      time.Duration // KindTTL: how long a report is valid
}

// Request is what an HTTP check sends.
type Request struct {
	Method     string // "" means GET
	Header     map[string][]string
	Body       string
	NoRedirect bool // judge the redirect itself instead of following it
}

// TLS says how a check verifies the server that it connects to.
type TLS struct {
	Use        bool   // TCP, gRPC and H2Ping: speak TLS; HTTP decides by its URL
	SkipVerify bool   // accept any certificate
	ServerName string // expected in the certificate; "" means the target's host
}

// Policy says what the results of a check lead to.
type Policy struct {
	SuccessBeforePassing   int           // good results in a row that turn the check passing; 0 means 1
	FailuresBeforeWarning  int           // bad results in a row that turn it warning; 0 means FailuresBeforeCritical
	FailuresBeforeCritical int           // bad results in a row that turn it critical; 0 means 1
	DeregisterAfter        time.Duration // remove the service once the check was critical for so long; 0 means never
	OutputMax              int           // bytes of output that are kept; 0 means catalog.MaxOutput
}

// The limits of one agent. Those for the size of a service's meta pairs are
// Consul's. The number of pairs is limited by catalog.MaxMeta.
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

// NodeAliasInterval is how often an alias of a node reads the catalog, unless
// its definition has an interval.
const NodeAliasInterval = 3 * time.Second
