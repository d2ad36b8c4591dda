package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"net/http"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/acl"
)

// agentServiceRoutes returns the routes for the services registered with this agent.
func (a *API) agentServiceRoutes() []route {
	return []route{
		{path: "/v1/agent/services", audience: users, local: true,
			methods: get("filter", perServiceRead, a.agentServices)},
		{path: "/v1/agent/service/", audience: users, local: true,
			methods: get("hash", localServiceRead, a.agentService)},
		{path: "/v1/agent/service/register", audience: users, local: true,
			methods: put("replace-existing-checks", newServiceWrite, a.agentServiceRegister)},
		{path: "/v1/agent/service/deregister/", audience: users, local: true, putDeletes: true, missing: noServiceID,
			methods: put("", localServiceWrite, a.agentServiceDeregister)},
		{path: "/v1/agent/service/maintenance/", audience: users, local: true, missing: noServiceID,
			methods: put("enable reason", localServiceWrite, a.agentServiceMaintenance)},
	}
}

// agentServices returns the agent's services, keyed by ID.
func (a *API) agentServices(c *call) (any, error) {
	matches, err := parseFilter(c, serviceFields)
	if err != nil {
		return nil, err
	}
	services := make(map[string]AgentService)
	for _, s := range filterSlice(filterByACL(c, a.cfg.Agent.Services(), c.caller.MayReadService), matches) {
		services[s.ID] = toAgentService(s, a.cfg.Datacenter)
	}
	return services, nil
}

// agentService returns one service and its content hash. With ?hash, it blocks until
// the content hash differs from the given one.
func (a *API) agentService(c *call) (any, error) {
	id, knownHash := c.pathArg, c.params.text("hash")
	list, _ := a.cfg.Agent.WatchServices()
	service, err := a.findAgentService(list, id)
	if knownHash != "" && err == nil && service.ContentHash == knownHash {
		waitErr := a.await(c, func() (<-chan struct{}, bool) {
			list, changed := a.cfg.Agent.WatchServices()
			service, err = a.findAgentService(list, id)
			return changed, err != nil || service.ContentHash != knownHash
		})
		err = cmp.Or(waitErr, a.checkPermission(c, nil), err)
	}
	if err = cmp.Or(err, c.caller.Require(acl.Service.Read(service.Service))); err != nil {
		// the service may have changed since the router's check
		return nil, err
	}
	c.w.Header().Set("X-Consul-Contenthash", service.ContentHash)
	return service, nil
}

// findAgentService returns the service in list that has the given ID, with its
// ContentHash set.
func (a *API) findAgentService(list []*catalog.Service, id string) (AgentService, error) {
	i := slices.IndexFunc(list, func(s *catalog.Service) bool { return s.ID == id })
	if i < 0 {
		return AgentService{},
			NotFoundf("unknown service ID: %s. Ensure that the service ID is passed, not the service name.", id)
	}
	service := toAgentService(list[i], a.cfg.Datacenter)
	b, err := json.Marshal(service)
	hash := fnv.New64a()
	_, _ = hash.Write(b) // writing to a hash never fails
	service.ContentHash = fmt.Sprintf("%016x", hash.Sum64())
	return service, err
}

func (a *API) agentServiceRegister(c *call) (any, error) {
	var def ServiceDefinition
	if err := c.decode(&def); err != nil {
		return nil, err
	}
	if err := validateServiceDefinition(&def); err != nil {
		return nil, err
	}
	if err := a.authorizeService(c, def); err != nil {
		return nil, err
	}
	c.warnAboutMeshFields(def.Meta)
	return nil, a.cfg.Agent.RegisterService(c.contextWithToken(), def, c.params.flag("replace-existing-checks"))
}

func (a *API) agentServiceDeregister(c *call) (any, error) {
	// reauthorize fails for an unknown ID, but the ID may belong to a persisted service
	// file that the agent cannot read. A caller with write permission on the node may
	// delete that file.
	if err := a.reauthorize(c, "service"); err != nil &&
		(acl.IsForbidden(err) || !c.caller.May(acl.Node.Write(a.cfg.Access.Node))) {
		return nil, err
	}
	return nil, a.cfg.Agent.DeregisterService(c.r.Context(), c.pathArg)
}

func (a *API) agentServiceMaintenance(c *call) (any, error) {
	if err := a.reauthorize(c, "service"); err != nil {
		return nil, err
	}
	return a.setMaintenance(c, c.pathArg, "this service")
}

// agentCheckRoutes returns the routes for the checks registered with this agent.
func (a *API) agentCheckRoutes() []route {
	return []route{
		{path: "/v1/agent/checks", audience: users, local: true,
			methods: get("filter", perLocalCheckRead, a.agentChecks)},
		{path: "/v1/agent/check/register", audience: users, local: true,
			methods: put("", newCheckWrite, a.agentCheckRegister)},
		{path: "/v1/agent/check/deregister/", audience: users, local: true, putDeletes: true,
			missing: noCheckID, methods: put("", localCheckWrite, a.agentCheckDeregister)},
		{path: "/v1/agent/check/pass/", audience: users, local: true, missing: noCheckID,
			methods: put("note", localCheckWrite, a.agentCheckSetStatus(catalog.Passing))},
		{path: "/v1/agent/check/warn/", audience: users, local: true, missing: noCheckID,
			methods: put("note", localCheckWrite, a.agentCheckSetStatus(catalog.Warning))},
		{path: "/v1/agent/check/fail/", audience: users, local: true, missing: noCheckID,
			methods: put("note", localCheckWrite, a.agentCheckSetStatus(catalog.Critical))},
		{path: "/v1/agent/check/update/", audience: users, local: true, missing: noCheckID,
			methods: put("", localCheckWrite, a.agentCheckUpdate)},
	}
}

// agentChecks returns the agent's checks, keyed by ID.
func (a *API) agentChecks(c *call) (any, error) {
	matches, err := parseFilter(c, checkFields)
	if err != nil {
		return nil, err
	}
	checks := make(map[string]Check)
	for _, check := range filterSlice(filterByACL(c, a.cfg.Agent.Checks(), c.canReadCheck), matches) {
		checks[check.CheckID] = toAPICheck(check)
	}
	return checks, nil
}

func (a *API) agentCheckRegister(c *call) (any, error) {
	var def CheckDefinition
	if err := c.decode(&def); err != nil {
		return nil, err
	}
	if err := validateCheckDefinition(&def); err != nil {
		return nil, err
	}
	if err := a.authorizeCheck(c, def); err != nil {
		return nil, err
	}
	return nil, a.cfg.Agent.RegisterCheck(c.contextWithToken(), def)
}

func (a *API) agentCheckDeregister(c *call) (any, error) {
	if err := a.reauthorize(c, "check"); err != nil {
		return nil, err
	}
	return nil, a.cfg.Agent.DeregisterCheck(c.r.Context(), c.pathArg)
}

// agentCheckSetStatus returns a handler that sets a TTL check's status. ?note becomes
// the check's output.
func (a *API) agentCheckSetStatus(status string) handler {
	return func(c *call) (any, error) {
		if err := a.reauthorize(c, "check"); err != nil {
			return nil, err
		}
		return nil, a.cfg.Agent.UpdateTTL(c.r.Context(), c.pathArg, status, truncateOutput(c.params.text("note")))
	}
}

func (a *API) agentCheckUpdate(c *call) (any, error) {
	var update CheckUpdate
	if err := c.decode(&update); err != nil {
		return nil, err
	}
	if update.Status == "" {
		return nil, Invalidf("Missing check status: expected passing, warning or critical")
	}
	if err := normalizeStatus(&update.Status); err != nil {
		return nil, err
	}
	if err := a.reauthorize(c, "check"); err != nil {
		return nil, err
	}
	return nil, a.cfg.Agent.UpdateTTL(c.r.Context(), c.pathArg, update.Status, truncateOutput(update.Output))
}

// truncateOutput shortens check output that exceeds the catalog's limit, and marks the
// cut at the end.
func truncateOutput(output string) string {
	const marker = " ... (cut)"
	if len(output) <= catalog.MaxOutput {
		return output
	}
	return strings.ToValidUTF8(output[:catalog.MaxOutput-len(marker)], "") + marker // drop a split UTF-8 sequence
}

// ServiceHealth is the response to /v1/agent/health/service. It describes a service on
// this agent and the worst status among the service's and the node's checks.
type ServiceHealth struct {
	AggregatedStatus string
	Service          AgentService
	Checks           []Check
}

// agentHealthRoutes returns the routes for load balancers, which report the health of a
// local service in the HTTP status code.
func (a *API) agentHealthRoutes() []route {
	return []route{
		{path: "/v1/agent/health/service/id/", audience: users, local: true,
			methods: get("format", localServiceRead, a.agentHealthByID)},
		{path: "/v1/agent/health/service/name/", audience: users, local: true,
			methods: get("format", serviceRead, a.agentHealthByName)},
	}
}

// statusMaintenance is the status of a service or node in maintenance mode. It is worse
// than critical.
const statusMaintenance = "maintenance"

// healthStatuses lists each health status with its HTTP status code, from best to
// worst.
var healthStatuses = []struct {
	name string
	code int
}{
	{catalog.Passing, http.StatusOK},
	{catalog.Warning, http.StatusTooManyRequests},
	{catalog.Critical, http.StatusServiceUnavailable},
	{statusMaintenance, http.StatusServiceUnavailable},
}

func (a *API) agentHealthByID(c *call) (any, error) {
	for _, s := range a.cfg.Agent.Services() {
		if s.ID == c.pathArg && c.caller.MayReadService(s) {
			h, rank := a.serviceHealth(s, c.canReadCheck)
			return c.formatHealth(healthStatuses[rank].code, h.AggregatedStatus, h)
		}
	}
	return c.formatHealth(http.StatusNotFound, "unknown service ID: "+c.pathArg, struct {
		AggregatedStatus string
		Service, Checks  *struct{}
	}{AggregatedStatus: catalog.Critical})
}

// agentHealthByName returns all instances of a service on this agent. The least healthy
// instance determines the status code.
func (a *API) agentHealthByName(c *call) (any, error) {
	var list []ServiceHealth
	worst := 0
	for _, s := range a.cfg.Agent.Services() {
		if s.Service == c.pathArg {
			h, rank := a.serviceHealth(s, c.canReadCheck)
			list = append(list, h)
			worst = max(worst, rank)
		}
	}
	if len(list) == 0 {
		return c.formatHealth(http.StatusNotFound, "unknown service name: "+c.pathArg, []ServiceHealth{})
	}
	return c.formatHealth(healthStatuses[worst].code, healthStatuses[worst].name, list)
}

// serviceHealth returns a service together with its own and the node's checks. worst is
// the index in healthStatuses of the worst check status.
func (a *API) serviceHealth(s *catalog.Service, canRead func(*catalog.Check) bool) (h ServiceHealth, worst int) {
	checks := filterSlice(a.cfg.Agent.Checks(), func(c *catalog.Check) bool {
		return c.ServiceID == "" || c.ServiceID == s.ID
	})
	for _, c := range checks {
		worst = max(worst, healthRank(c))
	}
	return ServiceHealth{
		healthStatuses[worst].name, toAgentService(s, a.cfg.Datacenter),
		mapSlice(filterSlice(checks, canRead), toAPICheck),
	}, worst
}

// healthRank returns the index of a check's status in healthStatuses.
func healthRank(c *catalog.Check) int {
	if c.CheckID == "_node_maintenance" || strings.HasPrefix(c.CheckID, "_service_maintenance:") {
		return len(healthStatuses) - 1
	}
	for rank, s := range healthStatuses {
		if s.name == c.Status {
			return rank
		}
	}
	return len(healthStatuses) - 1 // treat an unknown status as the worst
}

// formatHealth returns value with the given status code or, if the client requested
// text, only the reason. The reason is always sent in a header as well. ?format takes
// precedence over the Accept header.
func (c *call) formatHealth(code int, reason string, value any) (any, error) {
	format := c.params.text("format")
	if format == "" && strings.HasPrefix(c.r.Header.Get("Accept"), "text/plain") {
		format = "text"
	}
	switch format {
	case "text":
		value = plainText(reason)
	case "", "json":
	default:
		return nil, Invalidf("Invalid format %q: expected json (the default) or text", format)
	}
	c.w.Header().Set("X-Consul-Reason", reason)
	return withStatus{code, value}, nil
}
