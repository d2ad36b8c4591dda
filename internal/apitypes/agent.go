package apitypes

import (
	"cmp"
	"errors"

	"praetor/swim/coordinate"
)

// Member is a member of the gossip pool, in the format of Consul's /v1/agent/members.
type Member struct {
	Name   string
	Addr   string // an IP address
	Port   uint16
	Tags   map[string]string // "role" is "consul" on a server and "node" on a client; "dc", "id", "build", "port", ...
	Status MemberStatus

	// The gossip protocol versions that the member supports. Praetor has no delegate
	// versions, but Consul clients expect the fields.
	ProtocolMin, ProtocolMax, ProtocolCur uint8
	DelegateMin, DelegateMax, DelegateCur uint8
}

// MemberStatus is a member's state, using Consul's numeric values.
type MemberStatus int

// The states of a member.
const (
	MemberAlive   MemberStatus = 1
	MemberLeaving MemberStatus = 2
	MemberLeft    MemberStatus = 3
	MemberFailed  MemberStatus = 4
)

var memberStatusNames = map[MemberStatus]string{
	MemberAlive: "alive", MemberLeaving: "leaving", MemberLeft: "left", MemberFailed: "failed",
}

func (s MemberStatus) String() string { return cmp.Or(memberStatusNames[s], "none") }

// ErrAlive is returned by api.Pool.ForceLeave for a member that is alive. ForceLeave
// does nothing in that case, because the member would refute the change.
var ErrAlive = errors.New("the member is alive, so nothing was done: stop its agent first")

// Self is the response to /v1/agent/self.
type Self struct {
	Config      SelfConfig
	DebugConfig map[string]any         // the full configuration; its fields are not stable
	Coord       *coordinate.Coordinate `json:",omitempty"` // LAN coordinate; nil if the agent has none
	Member      Member
	Stats       map[string]map[string]string // by group: "agent", "consul", "raft", "serf_lan", ...
	Meta        map[string]string            // node metadata
}

// SelfConfig is the part of an agent's configuration that clients use.
type SelfConfig struct {
	Datacenter        string
	PrimaryDatacenter string
	NodeName          string
	NodeID            string
	Server            bool
	Revision          string
	Version           string
}

// Host is the response to /v1/agent/host. It uses Consul's field names. A field is zero
// if the system does not provide its value.
type Host struct {
	Memory         HostMemory
	CPU            []HostCPU
	Host           HostInfo
	Disk           HostDisk
	CollectionTime int64    // Unix time in nanoseconds
	Errors         []string // errors from collecting the values
}

// HostMemory describes the machine's memory. Sizes are in bytes.
type HostMemory struct {
	Total       uint64  `json:"total"`
	Available   uint64  `json:"available"`
	Used        uint64  `json:"used"`
	UsedPercent float64 `json:"usedPercent"`
	Free        uint64  `json:"free"`
	Active      uint64  `json:"active"`
	Inactive    uint64  `json:"inactive"`
	Buffers     uint64  `json:"buffers"`
	Cached      uint64  `json:"cached"`
	Dirty       uint64  `json:"dirty"`
	Shared      uint64  `json:"shared"`
	Slab        uint64  `json:"slab"`
	PageTables  uint64  `json:"pageTables"`
	SwapTotal   uint64  `json:"swapTotal"`
	SwapFree    uint64  `json:"swapFree"`
	Mapped      uint64  `json:"mapped"`
}

// HostCPU describes one processor.
type HostCPU struct {
	CPU        int      `json:"cpu"`
	VendorID   string   `json:"vendorId"`
	Family     string   `json:"family"`
	Model      string   `json:"model"`
	Stepping   int      `json:"stepping"`
	PhysicalID string   `json:"physicalId"`
	CoreID     string   `json:"coreId"`
	Cores      int      `json:"cores"`
	ModelName  string   `json:"modelName"`
	MHz        float64  `json:"mhz"`
	CacheSize  int      `json:"cacheSize"` // KiB
	Flags      []string `json:"flags"`
	Microcode  string   `json:"microcode"`
}

// HostInfo describes the machine's operating system.
type HostInfo struct {
	Hostname        string `json:"hostname"`
	Uptime          uint64 `json:"uptime"`   // seconds
	BootTime        uint64 `json:"bootTime"` // Unix time in seconds
	Procs           uint64 `json:"procs"`
	OS              string `json:"os"`
	Platform        string `json:"platform"`
	PlatformFamily  string `json:"platformFamily"`
	PlatformVersion string `json:"platformVersion"`
	KernelVersion   string `json:"kernelVersion"`
	KernelArch      string `json:"kernelArch"`
	HostID          string `json:"hostId"`
}

// HostDisk describes the file system that holds the agent's data. Sizes are in bytes.
type HostDisk struct {
	Path              string  `json:"path"`
	FSType            string  `json:"fstype"`
	Total             uint64  `json:"total"`
	Free              uint64  `json:"free"`
	Used              uint64  `json:"used"`
	UsedPercent       float64 `json:"usedPercent"`
	InodesTotal       uint64  `json:"inodesTotal"`
	InodesUsed        uint64  `json:"inodesUsed"`
	InodesFree        uint64  `json:"inodesFree"`
	InodesUsedPercent float64 `json:"inodesUsedPercent"`
}

// Metrics is the response to /v1/agent/metrics. Counters and samples are cumulative
// since the agent started. Subtract two responses to get the values for an interval.
type Metrics struct {
	Timestamp string
	Gauges    []Gauge
	Points    []struct{} // always empty; Consul clients expect the field
	Counters  []Sample
	Samples   []Sample
}

// Gauge is the current value of a metric.
type Gauge struct {
	Name   string // such as "consul.raft.applied_index"
	Value  float64
	Labels map[string]string
}

// Sample summarizes a series of values: event counts for a counter, and durations in
// milliseconds otherwise.
type Sample struct {
	Name   string
	Count  uint64
	Sum    float64
	Min    float64
	Max    float64
	Mean   float64
	Stddev float64
	Labels map[string]string

	quantiles []float64 // values at the quantiles that package api reports to Prometheus
}

// WithQuantiles returns s with the given quantile values. WithQuantiles and Quantiles
// are functions rather than methods so that they do not become part of the public
// api.Sample.
func WithQuantiles(s Sample, values []float64) Sample {
	s.quantiles = values
	return s
}

// Quantiles returns the values that WithQuantiles stored in s.
func Quantiles(s Sample) []float64 { return s.quantiles }

// UserEvent is a user event, in the format of Consul's /v1/event/fire and
// /v1/event/list.
type UserEvent struct {
	ID            string // a UUID
	Name          string
	Payload       []byte // base64 in JSON; at most swim.MaxEventPayload bytes
	NodeFilter    string // regular expression that the agent's node name must match
	ServiceFilter string // regular expression that one of the agent's service names must match
	TagFilter     string // regular expression that one of that service's tags must match
	Version       int    // format version; always 1
	LTime         uint64 // Lamport time; 0 in the response to /v1/event/fire, as in Consul
}
