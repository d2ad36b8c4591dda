package apitypes

import (
	"encoding/json"

	"praetor/catalog"
	"praetor/swim/coordinate"
)

// The types below are the JSON representations of nodes, services and checks. They
// differ from the catalog's types where Consul omits a field, names it differently, or
// never returns null for a map or list. TestServiceFieldsRoundTrip in internal/agent
// fails if one of them lacks a service field.

// Node is a node as it appears in responses.
type Node catalog.Node

// Service is a service instance in a response that identifies the node separately. It
// is like catalog.Service, but omits some fields when they are empty.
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

// CatalogService combines a service instance and its node in one flat object, as
// returned by /v1/catalog/service.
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

// Check is a health check as it appears in responses.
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

// ServiceEntry is an element of the response to /v1/health/service: a service instance,
// its node, and the checks of both.
type ServiceEntry struct {
	Node    Node
	Service Service
	Checks  []Check
}

// NodeServices is the response to /v1/catalog/node. Services is keyed by service ID.
type NodeServices struct {
	Node     *Node
	Services map[string]Service
}

// NodeServiceList is the response to /v1/catalog/node-services.
type NodeServiceList struct {
	Node     *Node
	Services []Service
}

// AgentService is a service as registered with its agent. The catalog's copy may
// differ.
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
	ContentHash string `json:",omitempty"` // set only in responses for a single service
}

// QueryExecution is the response to /v1/query/:query/execute.
type QueryExecution struct {
	Service    string
	Nodes      []ServiceEntry
	DNS        catalog.QueryDNS
	Datacenter string // the datacenter that Nodes are in
	Failovers  int    // number of other datacenters that were queried
}

// QueryExplanation is the response to /v1/query/:query/explain. If the query is a
// template, its variables are filled in.
type QueryExplanation struct{ Query *catalog.Query }

// Coordinate is a node's network coordinate, in Consul's format.
type Coordinate struct {
	Node    string
	Segment string // always empty; Praetor has no segments
	Coord   coordinate.Coordinate
}

// DatacenterCoordinates holds the network coordinates of a datacenter's servers.
type DatacenterCoordinates struct {
	Datacenter  string
	AreaID      string // "wan"; only coordinates of the same area can be compared
	Coordinates []Coordinate
}
