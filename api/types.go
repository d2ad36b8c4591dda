package api

import "praetor/internal/apitypes"

// The JSON types that api/client also uses are defined in internal/apitypes, so
// that the client does not import the server. To see the fields of one, run
// "go doc praetor/internal/apitypes.Service".

// Nodes, services, checks, prepared queries and coordinates in responses.
type (
	Node                  = apitypes.Node
	Service               = apitypes.Service
	CatalogService        = apitypes.CatalogService
	Check                 = apitypes.Check
	ServiceEntry          = apitypes.ServiceEntry
	NodeServices          = apitypes.NodeServices
	NodeServiceList       = apitypes.NodeServiceList
	AgentService          = apitypes.AgentService
	QueryExecution        = apitypes.QueryExecution
	QueryExplanation      = apitypes.QueryExplanation
	Coordinate            = apitypes.Coordinate
	DatacenterCoordinates = apitypes.DatacenterCoordinates
)

// Request bodies that register and update services and checks.
type (
	CatalogRegistration   = apitypes.CatalogRegistration
	CatalogServiceBody    = apitypes.CatalogServiceBody
	CatalogCheckBody      = apitypes.CatalogCheckBody
	CatalogDeregistration = apitypes.CatalogDeregistration
	ServiceDefinition     = apitypes.ServiceDefinition
	CheckDefinition       = apitypes.CheckDefinition
	Probe                 = apitypes.Probe
	Schedule              = apitypes.Schedule
	Thresholds            = apitypes.Thresholds
	CheckUpdate           = apitypes.CheckUpdate
)

// The agent, its gossip pool, its metrics, user events and the status that it reports.
type (
	Member        = apitypes.Member
	MemberStatus  = apitypes.MemberStatus
	Self          = apitypes.Self
	SelfConfig    = apitypes.SelfConfig
	Host          = apitypes.Host
	HostMemory    = apitypes.HostMemory
	HostCPU       = apitypes.HostCPU
	HostInfo      = apitypes.HostInfo
	HostDisk      = apitypes.HostDisk
	Metrics       = apitypes.Metrics
	Gauge         = apitypes.Gauge
	Sample        = apitypes.Sample
	UserEvent     = apitypes.UserEvent
	ClusterStatus = apitypes.ClusterStatus
	Quorum        = apitypes.Quorum
	QuorumServer  = apitypes.QuorumServer
	Failure       = apitypes.Failure
	ServiceStatus = apitypes.ServiceStatus
)

// The operator endpoints.
type (
	RaftServer             = apitypes.RaftServer
	RaftConfiguration      = apitypes.RaftConfiguration
	ServiceUsage           = apitypes.ServiceUsage
	Usage                  = apitypes.Usage
	AutopilotConfiguration = apitypes.AutopilotConfiguration
	ServerHealth           = apitypes.ServerHealth
	OperatorHealth         = apitypes.OperatorHealth
	AutopilotServer        = apitypes.AutopilotServer
	AutopilotState         = apitypes.AutopilotState
	Keyring                = apitypes.Keyring
	DatacenterCluster      = apitypes.DatacenterCluster
	DatacenterBinding      = apitypes.DatacenterBinding
	AcceptResult           = apitypes.AcceptResult
	ServerReach            = apitypes.ServerReach
	Path                   = apitypes.Path
)

// Explanation describes what an ACL token may do, and why.
type Explanation = apitypes.Explanation

// Duration is a time.Duration that is encoded in JSON as a string such as "10s".
type Duration = apitypes.Duration

// The states of a member.
const (
	MemberAlive   = apitypes.MemberAlive
	MemberLeaving = apitypes.MemberLeaving
	MemberLeft    = apitypes.MemberLeft
	MemberFailed  = apitypes.MemberFailed
)

// ErrAlive is returned by Pool.ForceLeave for a member that is alive.
var ErrAlive = apitypes.ErrAlive
