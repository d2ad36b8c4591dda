package api

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"

	"praetor/swim/coordinate"
)

// Member is a member of the gossip pool, in the JSON of Consul's
// /v1/agent/members.
type Member struct {
	Name   string
	Addr   string // an IP address
	Port   uint16
	Tags   map[string]string // "role" is "consul" on a server and "node" on a client; "dc", "id", "build", "port", ...
	Status MemberStatus

	// The versions of the gossip protocol that the member speaks. Praetor has
	// no delegate versions, but Consul's clients expect the fields.
	ProtocolMin, ProtocolMax, ProtocolCur uint8
	DelegateMin, DelegateMax, DelegateCur uint8
}

// MemberStatus is Consul's number for the state of a member.
type MemberStatus int

// The states of a member.
const (
	MemberAlive   MemberStatus = 1
	MemberLeaving MemberStatus = 2
	MemberLeft    MemberStatus = 3
	MemberFailed  MemberStatus = 4
)

func (s MemberStatus) String() string {
	switch s {
	case MemberAlive:
		return "alive"
	case MemberLeaving:
		return "leaving"
	case MemberLeft:
		return "left"
	case MemberFailed:
		return "failed"
	}
	return "none"
}

// Self is the answer of /v1/agent/self.
type Self struct {
	Config      SelfConfig
	DebugConfig map[string]any         // the whole configuration; its fields may change
	Coord       *coordinate.Coordinate `json:",omitempty"` // in the datacenter; nil if the agent has none
	Member      Member
	Stats       map[string]map[string]string // by group: "agent", "consul", "raft", "serf_lan", ...
	Meta        map[string]string            // of the node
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

// agentRoutes are the routes about the agent and its gossip pool. Every agent
// answers them itself.
func (a *API) agentRoutes() []route {
	return []route{
		{path: "/v1/agent/self", to: users, local: true, methods: []method{{"GET", "", agentRead, a.agentSelf}}},
		{path: "/v1/agent/version", to: users, local: true, methods: []method{{"GET", "", nothing, a.agentVersion}}},
		{path: "/v1/agent/metrics", to: users, local: true, methods: []method{{"GET", "format", agentRead, a.agentMetrics}}},
		{path: "/v1/agent/metrics/stream", to: users, local: true, methods: []method{{"GET", "", agentRead, a.agentMetricsStream}}},
		{path: "/v1/agent/members", to: users, local: true, methods: []method{{"GET", "filter segment wan", nodeRows, a.agentMembers}}},
		{path: "/v1/agent/join/", to: users, local: true, methods: []method{{"PUT", "wan", agentWrite, a.agentJoin}}},
		{path: "/v1/agent/leave", to: users, local: true, methods: []method{{"PUT", "", agentWrite, a.agentLeave}}},
		{path: "/v1/agent/leave-wan", to: users, local: true, methods: []method{{"PUT", "", operatorWrite, a.agentLeaveWAN}}},
		{path: "/v1/agent/force-leave/", to: users, local: true, deletes: true, methods: []method{{"PUT", "prune wan", operatorWrite, a.agentForceLeave}}},
		{path: "/v1/agent/reload", to: users, local: true, methods: []method{{"PUT", "", agentWrite, a.agentReload}}},
		{path: "/v1/agent/maintenance", to: users, local: true, methods: []method{{"PUT", "enable reason", ownNodeWrite, a.agentMaintenance}}},
	}
}

func (a *API) agentSelf(*call) (any, error) {
	self := a.cfg.Agent.Self()
	self.Meta = orEmptyMap(self.Meta)
	if self.DebugConfig == nil {
		self.DebugConfig = map[string]any{}
	}
	if self.Stats == nil {
		self.Stats = map[string]map[string]string{}
	}
	self.Member.Tags = orEmptyMap(self.Member.Tags)
	return self, nil
}

// Version is the answer of /v1/agent/version.
type Version struct {
	SHA          string
	BuildDate    string
	HumanVersion string
	FIPS         string
}

func (a *API) agentVersion(*call) (any, error) {
	cfg := a.cfg.Agent.Self().Config
	return Version{SHA: cfg.Revision, HumanVersion: cfg.Version}, nil
}

func (a *API) agentMembers(c *call) (any, error) {
	keep, err := filterOf(c, memberFields)
	if err != nil { // clients of Consul know this error by the last words
		return nil, Invalidf("%v (Failed to create boolean expression evaluator)", err)
	}
	wan := c.q.flag("wan")
	list := kept(visible(c, a.cfg.Agent.Members(wan), func(m Member) bool {
		if wan {
			m.Name = strings.TrimSuffix(m.Name, "."+m.Tags["dc"])
		}
		return c.seesNode(m.Name)
	}), keep)
	return mapped(inSegment(c, list), func(m Member) Member {
		m.Tags = orEmptyMap(m.Tags)
		return m
	}), nil
}

func (a *API) agentJoin(c *call) (any, error) {
	if c.rest == "" {
		return nil, Invalidf("Missing address: the path is /v1/agent/join/ADDRESS")
	}
	return nil, a.cfg.Agent.Join(c.r.Context(), c.rest, c.q.flag("wan"))
}

func (a *API) agentLeave(c *call) (any, error) { return nil, a.cfg.Agent.Leave(c.r.Context()) }

func (a *API) agentLeaveWAN(c *call) (any, error) {
	if p, ok := a.cfg.Agent.(WANPool); ok {
		return nil, p.LeaveWAN(c.r.Context())
	}
	return nil, Invalidf("This agent cannot leave the pool between datacenters")
}

func (a *API) agentForceLeave(c *call) (any, error) {
	if c.rest == "" {
		return nil, Invalidf("Missing node name: the path is /v1/agent/force-leave/NODE")
	}
	if c.q.flag("wan") && !strings.Contains(c.rest, ".") {
		return nil, Invalidf("Missing datacenter: with ?wan the node is NODE.DATACENTER")
	}
	err := a.cfg.Agent.ForceLeave(c.withToken(), c.rest, c.q.flag("prune"))
	if errors.Is(err, ErrAlive) { // Consul answers 200 too, and does not say that nothing was done
		c.warn(err.Error())
		return nil, nil
	}
	return nil, err
}

// ErrAlive is the error of Pool.ForceLeave for a member that is alive. The
// member would contradict, so nothing is done.
var ErrAlive = errors.New("the member is alive, so nothing was done: stop its agent first")

// ReloadReporter is an Agent that can tell what a reload has not applied.
type ReloadReporter interface {
	// ReloadAndReport is Agent.Reload, and returns warnings for the caller.
	ReloadAndReport(ctx context.Context) (warnings []string, err error)
}

func (a *API) agentReload(c *call) (any, error) {
	r, ok := a.cfg.Agent.(ReloadReporter)
	if !ok {
		return nil, a.cfg.Agent.Reload(c.r.Context())
	}
	warnings, err := r.ReloadAndReport(c.r.Context())
	for _, w := range warnings {
		c.warn(w)
	}
	return nil, err
}

func (a *API) agentMaintenance(c *call) (any, error) { return a.maintenance(c, "") }

// maintenance switches the maintenance mode of a service on or off. "" means
// the whole node.
func (a *API) maintenance(c *call, service string) (any, error) {
	if !c.q.has("enable") {
		return nil, Invalidf("Missing value for enable: add ?enable=true or ?enable=false")
	}
	if err := checkLines("Reason", c.q.text("reason")); err != nil {
		return nil, err
	}
	reason := cmp.Or(c.q.text("reason"), defaultReason(service))
	return nil, a.cfg.Agent.Maintenance(c.withToken(), service, c.q.flag("enable"), reason)
}

func defaultReason(service string) string {
	subject := "this node"
	if service != "" {
		subject = "this service"
	}
	return "Maintenance mode is enabled for " + subject + ", but no reason was provided. This is a default message."
}

// agentLogRoutes are the routes with which an operator examines the agent and
// its machine.
func (a *API) agentLogRoutes() []route {
	return []route{
		{path: "/v1/agent/host", to: users, local: true, methods: []method{{"GET", "", operatorRead, a.agentHost}}},
		{path: "/v1/agent/monitor", to: users, local: true, methods: []method{{"GET", "loglevel logjson", agentRead, a.agentMonitor}}},
	}
}

// Host is the answer of /v1/agent/host. The fields have Consul's names. A field
// is zero if the system does not provide the value.
type Host struct {
	Memory         HostMemory
	CPU            []HostCPU
	Host           HostInfo
	Disk           HostDisk
	CollectionTime int64    // nanoseconds since 1970
	Errors         []string // why some values are missing
}

// HostMemory is the machine's memory, in bytes.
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

// HostCPU is one processor.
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
	BootTime        uint64 `json:"bootTime"` // seconds since 1970
	Procs           uint64 `json:"procs"`
	OS              string `json:"os"`
	Platform        string `json:"platform"`
	PlatformFamily  string `json:"platformFamily"`
	PlatformVersion string `json:"platformVersion"`
	KernelVersion   string `json:"kernelVersion"`
	KernelArch      string `json:"kernelArch"`
	HostID          string `json:"hostId"`
}

// HostDisk is the file system that contains the agent's data, in bytes.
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

func (a *API) agentHost(*call) (any, error) { return a.cfg.Agent.Host(), nil }

// LogLevels are the log levels by the names that ?loglevel accepts. The names
// are not case-sensitive.
var LogLevels = map[string]slog.Level{
	"trace": slog.LevelDebug - 4, "debug": slog.LevelDebug, "info": slog.LevelInfo,
	"warn": slog.LevelWarn, "warning": slog.LevelWarn, "err": slog.LevelError, "error": slog.LevelError,
}

// agentMonitor streams the agent's log until the client disconnects.
func (a *API) agentMonitor(c *call) (any, error) {
	name := cmp.Or(c.q.text("loglevel"), "info")
	level, ok := LogLevels[strings.ToLower(name)]
	if !ok {
		return nil, Invalidf("Unknown log level: %s; expected trace, debug, info, warn or error", name)
	}
	asJSON := c.q.flag("logjson")
	c.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if asJSON {
		c.w.Header().Set("Content-Type", "application/json")
	}
	return stream(func(ctx context.Context, write func([]byte) error) {
		a.cfg.Agent.Monitor(ctx, level, asJSON, write)
	}), nil
}
