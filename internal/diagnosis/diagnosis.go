// Package diagnosis determines what is failing in a datacenter, from one agent's view of
// gossip, Raft and the catalog. It reads no clock and sends no request. GET
// /v1/agent/status returns its result, the commands and the web UI display that, and a
// server logs the part about the quorum, so they all agree.
package diagnosis

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/localcatalog"
	"praetor/swim"
)

// Input is what an agent knows, and what it is asked.
type Input struct {
	Cluster
	Catalog *catalog.State // nil if the agent has none that it may serve
	// Since returns when a check entered its status, or the zero time if that is not
	// known. It may be nil.
	Since   func(*catalog.Check) time.Time
	Caller  *acl.Caller // what the caller may not read is omitted
	Service string      // if not empty, the only service to report
}

// Diagnose reports what is failing. Apart from one pass over the gossip members, its
// cost is proportional to the number of failing checks and instances. For a caller who
// may not read all nodes, it also visits the other instances of the failing services.
func Diagnose(in Input) apitypes.ClusterStatus {
	s := apitypes.ClusterStatus{
		Quorum: in.Quorum(), Refusal: in.refusal(),
		FailedNodes: []apitypes.Failure{}, UnhealthyNodes: []apitypes.Failure{}, Services: []apitypes.ServiceStatus{},
		NoCatalog: in.Catalog == nil,
		Filtered: !in.Caller.May(acl.AllNodes) || !in.Caller.May(acl.Request{
			Resource: acl.Service, Access: acl.Read, Name: in.Service, Tree: in.Service == "",
		}),
	}
	s.Stale = !s.Quorum.OK
	if in.Caller.May(acl.Node.Read(in.Self)) {
		s.Agent = in.Self
	}
	if in.Service == "" {
		in.addNodes(&s)
	}
	if in.Catalog != nil {
		in.addServices(&s)
	}
	s.Level = level(s, in.Service != "")
	return s
}

// level rates a report. Maintenance is planned, so it does not count. Neither does the
// failure of a server in the report on one service, as long as there is a leader.
func level(s apitypes.ClusterStatus, oneService bool) string {
	worstService := catalog.Passing
	if len(s.Services) > 0 {
		worstService = s.Services[0].Status
	}
	switch {
	case !s.Quorum.OK, s.Refusal != "", worstService == catalog.Critical:
		return apitypes.LevelCritical
	case worstService == catalog.Warning, s.NoCatalog, len(s.FailedNodes) > 0,
		len(s.UnhealthyNodes) > 0 && s.UnhealthyNodes[0].Status != apitypes.InMaintenance,
		!oneService && s.Quorum.Reachable < s.Quorum.Voters:
		return apitypes.LevelWarning
	}
	return apitypes.LevelOK
}

// nodeFailed is the reason given for a node that gossip has declared failed.
const nodeFailed = "node is not responding"

func (in *Input) addNodes(s *apitypes.ClusterStatus) {
	checks := map[string][]*catalog.Check{}
	if in.Catalog != nil {
		for _, status := range []string{catalog.Critical, catalog.Warning} {
			list, _ := in.Catalog.ChecksInState(status, nil)
			for _, c := range list {
				if c.ServiceID == "" {
					checks[c.Node] = append(checks[c.Node], c)
				}
			}
		}
	}
	nodes := map[string]apitypes.Failure{}
	for node, list := range checks { // the results are sorted below
		nodes[node] = in.failure(list)
	}
	if !s.Quorum.OK { // only a leader records failures in the catalog
		for _, m := range in.Members {
			if f := nodes[m.Name]; m.State == swim.Dead && f.Status != apitypes.InMaintenance &&
				f.CheckID != catalog.SerfHealth {
				nodes[m.Name] = apitypes.Failure{
					Node: m.Name, CheckID: catalog.SerfHealth, Status: catalog.Critical, Reason: nodeFailed,
				}
			}
		}
	}
	for _, f := range nodes {
		switch {
		case !in.Caller.May(acl.Node.Read(f.Node)):
		case f.CheckID == catalog.SerfHealth:
			s.FailedNodes = append(s.FailedNodes, f)
		default:
			s.UnhealthyNodes = append(s.UnhealthyNodes, f)
		}
	}
	slices.SortFunc(s.FailedNodes, compareFailures)
	slices.SortFunc(s.UnhealthyNodes, compareFailures)
}

func (in *Input) addServices(s *apitypes.ClusterStatus) {
	failures := map[string][]apitypes.Failure{}
	names := map[string]string{} // service names are case-insensitive
	for i := range in.Catalog.UnhealthyInstances(in.Service) {
		// The quorum already describes the servers.
		if in.Caller.MayReadInstance(i) && (in.Service != "" || i.Service.Service != catalog.ServersService) {
			f, key := in.failure(i.Checks), strings.ToLower(i.Service.Service)
			f.ServiceID = i.Service.ID
			failures[key], names[key] = append(failures[key], f), cmp.Or(names[key], i.Service.Service)
		}
	}
	if in.Service != "" {
		s.Instances = failures[strings.ToLower(in.Service)]
		s.Services = append(s.Services, in.service(in.Service, s.Instances))
		return
	}
	for key, list := range failures { // the results are sorted below
		s.Services = append(s.Services, in.service(names[key], list))
	}
	slices.SortFunc(s.Services, compareServices)
}

// service summarizes a service, given its instances that are not passing. It sorts them.
func (in *Input) service(name string, failures []apitypes.Failure) apitypes.ServiceStatus {
	s := apitypes.ServiceStatus{Name: name, Total: in.countInstances(name)}
	s.Passing = s.Total - len(failures)
	for _, f := range failures {
		switch f.Status {
		case catalog.Critical:
			s.Critical++
		case catalog.Warning:
			s.Warning++
		default:
			s.Maintenance++
		}
	}
	if len(failures) > 0 {
		slices.SortFunc(failures, compareFailures)
		f := failures[0]
		s.Reason, s.Since, s.Node, s.CheckID = f.Reason, f.Since, f.Node, f.CheckID
	}
	switch {
	case s.Total == 0:
		s.Status, s.Reason = catalog.Critical, "no instances found"
	case s.Critical > 0 && s.Passing+s.Warning == 0:
		s.Status = catalog.Critical
	case s.Critical+s.Warning > 0:
		s.Status = catalog.Warning
	case s.Maintenance > 0:
		s.Status = apitypes.InMaintenance
	default:
		s.Status = catalog.Passing
	}
	return s
}

// countInstances returns how many of a service's instances the caller may read.
func (in *Input) countInstances(service string) (n int) {
	if in.Caller.May(acl.AllNodes) && in.Caller.May(acl.Service.Read(service)) {
		return in.Catalog.InstanceCount(service)
	}
	list, _ := in.Catalog.Instances(service, nil)
	for _, i := range list {
		if in.Caller.MayReadInstance(i) {
			n++
		}
	}
	return n
}

// failure describes the check that best explains why a node or an instance is not
// passing. Maintenance explains any other failure, and a failed node makes the results
// of its other checks meaningless.
func (in *Input) failure(checks []*catalog.Check) apitypes.Failure {
	precedence := func(c *catalog.Check) int {
		return slices.Index([]bool{
			c.Status != catalog.Passing && localcatalog.IsMaintenance(c.CheckID),
			c.Status != catalog.Passing && c.CheckID == catalog.SerfHealth,
			c.Status == catalog.Critical, c.Status == catalog.Warning, true,
		}, true)
	}
	c := slices.MinFunc(checks, func(a, b *catalog.Check) int { return precedence(a) - precedence(b) })
	f := apitypes.Failure{Node: c.Node, CheckID: c.CheckID, Status: c.Status}
	switch {
	case localcatalog.IsMaintenance(c.CheckID):
		f.Status, f.Reason = apitypes.InMaintenance, Reason(c.Notes)
	case c.CheckID == catalog.SerfHealth:
		f.Reason = nodeFailed
	default:
		f.Reason = cmp.Or(Reason(c.Output), Reason("check "+c.CheckID+" has no output"))
	}
	if in.Since != nil {
		f.Since = in.Since(c)
	}
	return f
}

var worstFirst = []string{catalog.Critical, catalog.Warning, apitypes.InMaintenance, catalog.Passing}

func compareStatuses(a, b string) int {
	return slices.Index(worstFirst, a) - slices.Index(worstFirst, b)
}

// compareFailures puts the worst failure first, and among equals the oldest. A failure
// of unknown age predates the history, so it counts as the oldest.
func compareFailures(a, b apitypes.Failure) int {
	return cmp.Or(compareStatuses(a.Status, b.Status), a.Since.Compare(b.Since),
		cmp.Compare(a.Node, b.Node), cmp.Compare(a.ServiceID, b.ServiceID))
}

// compareServices orders services by the share of their instances that is critical, then
// by the share that is warning. Instances in maintenance are not counted.
func compareServices(a, b apitypes.ServiceStatus) int {
	aActive, bActive := a.Total-a.Maintenance, b.Total-b.Maintenance
	return cmp.Or(compareStatuses(a.Status, b.Status),
		cmp.Compare(b.Critical*aActive, a.Critical*bActive), cmp.Compare(b.Warning*aActive, a.Warning*bActive),
		cmp.Compare(b.Critical, a.Critical), cmp.Compare(a.Name, b.Name))
}

// maxReason is the length of the longest reason, in characters.
const maxReason = 200

// Reason shortens a check's output to one printable line. It drops the URL that starts
// the output of an HTTP check, which would push the cause off the screen.
func Reason(output string) string {
	if before, cause, ok := strings.Cut(output, ": "); ok && strings.Contains(before, "://") &&
		(strings.HasPrefix(before, "HTTP ") || strings.HasSuffix(before, `"`)) {
		output = strings.TrimSuffix(cause, " Output: ")
		if strings.HasPrefix(before, "HTTP ") {
			output = "HTTP " + strings.Replace(output, " Output: ", ": ", 1)
		}
	}
	line := []rune(strings.Join(strings.FieldsFunc(output, func(r rune) bool {
		return r == ' ' || !unicode.IsPrint(r)
	}), " "))
	if len(line) > maxReason {
		return string(line[:maxReason-3]) + "..."
	}
	return string(line)
}
