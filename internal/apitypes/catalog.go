package apitypes

import (
	"encoding/json"

	"praetor/catalog"
	"praetor/swim/coordinate"
)

// The JSON forms of nodes, services and checks. They differ from the types of
// the catalog where Consul leaves a field out, gives it another name, or never
// answers null for a map or list. TestServiceFieldsRoundTrip in internal/agent
// fails if one of them lacks a service field.

// Node is a node in an answer.
type Node catalog.Node

// Service is a service instance in an answer that names the node elsewhere. It
// is a catalog.Service without its fields that are empty.
type Service struct {
	Kind              string `json:",omitempty"`
	ID                string
	Service           string
	Tags              []string
	Address           string
	TaggedAddresses   map[string]catalog.ServiceAddress `json:",omitempty"`
	Meta              map[string]string
	Port              int
	Weights           catalog.Weights
	EnableTagOverride bool
	KeptFields
	CreateIndex uint64
	ModifyIndex uint64
}

// CatalogService is a service instance and its node in one flat object, as in
// the answer of /v1/catalog/service.
type CatalogService struct {
	ID                       string
	Node                     string
	Address                  string
	Datacenter               string
	TaggedAddresses          map[string]string
	NodeMeta                 map[string]string
	ServiceKind              string
	ServiceID                string
	ServiceName              string
	ServiceTags              []string
	ServiceAddress           string
	ServiceTaggedAddresses   map[string]catalog.ServiceAddress `json:",omitempty"`
	ServiceWeights           catalog.Weights
	ServiceMeta              map[string]string
	ServicePort              int
	ServiceEnableTagOverride bool
	ServiceProxy             json.RawMessage `json:",omitempty"`
	ServiceConnect           json.RawMessage `json:",omitempty"`
	ServiceSocketPath        json.RawMessage `json:",omitempty"`
	ServiceLocality          json.RawMessage `json:",omitempty"`
	CreateIndex              uint64
	ModifyIndex              uint64
}

// Check is a health check in an answer.
type Check struct {
	Node        string
	CheckID     string
	Name        string
	Status      string
	Notes       string
	Output      string
	ServiceID   string
	ServiceName string
	ServiceTags []string
	Type        string
	Interval    string
	Timeout     string
	Definition  json.RawMessage // for an external monitor; {} for a check that an agent runs
	CreateIndex uint64
	ModifyIndex uint64
}

// ServiceEntry is an instance in the answer of /v1/health/service, with its
// node and with the checks of both.
type ServiceEntry struct {
	Node    Node
	Service Service
	Checks  []Check
}

// NodeServices is the answer of /v1/catalog/node. The services are by ID.
type NodeServices struct {
	Node     *Node
	Services map[string]Service
}

// NodeServiceList is the answer of /v1/catalog/node-services.
type NodeServiceList struct {
	Node     *Node
	Services []Service
}

// AgentService is a service as its agent knows it. The catalog may differ.
type AgentService struct {
	Kind              string `json:",omitempty"`
	ID                string
	Service           string
	Tags              []string
	Meta              map[string]string
	Port              int
	Address           string
	TaggedAddresses   map[string]catalog.ServiceAddress `json:",omitempty"`
	Weights           catalog.Weights
	EnableTagOverride bool
	KeptFields
	Datacenter  string
	ContentHash string `json:",omitempty"` // in answers about one service
}

// QueryExecution is the answer of /v1/query/:query/execute.
type QueryExecution struct {
	Service    string
	Nodes      []ServiceEntry
	DNS        catalog.QueryDNS
	Datacenter string // of the nodes
	Failovers  int    // how many other datacenters were asked
}

// QueryExplanation is the answer of /v1/query/:query/explain. If the query is a
// template, its variables are filled in.
type QueryExplanation struct{ Query *catalog.Query }

// Coordinate is the position of a node in the network, in Consul's JSON.
type Coordinate struct {
	Node    string
	Segment string // always "": there are no segments
	Coord   coordinate.Coordinate
}

// DatacenterCoordinates are the positions of a datacenter's servers.
type DatacenterCoordinates struct {
	Datacenter  string
	AreaID      string // "wan"; only coordinates of the same area can be compared
	Coordinates []Coordinate
}
