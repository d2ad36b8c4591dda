package conformance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

func TestAgent(t *testing.T) {
	t.Parallel()
	agents := startCluster(t)
	agents.forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		ag := c.Agent()
		self, err := ag.Self()
		expect(t, "Self", self["Config"]["NodeName"] == a.name, err)
		name, err := ag.NodeName()
		expect(t, "NodeName", name == a.name, err)
		version, err := ag.Version()
		expect(t, "Version", version != nil, err)
		host, err := ag.Host()
		expect(t, "Host", host["Memory"] != nil && host["CPU"] != nil && host["Host"] != nil && host["Disk"] != nil, err)
		metrics, err := ag.Metrics()
		expect(t, "Metrics", metrics != nil && metrics.Timestamp != "" && len(metrics.Gauges) > 0, err)
		members, err := ag.Members(false)
		expect(t, "Members", len(members) == len(agents), err)
		_, err = ag.MembersOpts(api.MembersOpts{WAN: true})
		expect(t, "MembersOpts", true, err)
		_, err = ag.MembersOpts(api.MembersOpts{Filter: `Name == "s1"`})
		expect(t, "MembersOpts with a filter", true, err)
		expect(t, "Join", true, ag.Join(agents[0].ip, false))
		expect(t, "Reload", true, ag.Reload())
		expect(t, "ForceLeave of an unknown node", ag.ForceLeave("nobody") != nil, nil)
		expect(t, "ForceLeavePrune of an unknown node", ag.ForceLeavePrune("nobody") != nil, nil)

		stop := make(chan struct{})
		lines, err := ag.Monitor("debug", stop, nil)
		expect(t, "Monitor", err == nil && waitForLogLine(t, ag, lines) != "", err)
		close(stop)
		stop = make(chan struct{})
		lines, err = ag.MonitorJSON("debug", stop, nil)
		expect(t, "MonitorJSON", err == nil && strings.HasPrefix(waitForLogLine(t, ag, lines), "{"), err)
		close(stop)
	})
}

// waitForLogLine reloads the agent repeatedly until a log line arrives, and returns
// that line.
func waitForLogLine(t *testing.T, ag *api.Agent, lines chan string) (line string) {
	eventually(t, "a log line", func() error {
		if err := ag.Reload(); err != nil {
			return err
		}
		select {
		case line = <-lines:
			return nil
		default:
			return errors.New("no line received")
		}
	})
	return line
}

func TestAgentServicesAndChecks(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		ag, id, service := c.Agent(), "web-"+a.name, "web"+a.name
		expect(t, "ServiceRegister", true, ag.ServiceRegister(&api.AgentServiceRegistration{
			ID: id, Name: service, Tags: []string{"v1", "primary"}, Port: 80, Address: "10.0.0.9", Meta: map[string]string{"os": "linux"},
			TaggedAddresses: map[string]api.ServiceAddress{"lan": {Address: "10.0.0.9", Port: 80}},
			Weights:         &api.AgentWeights{Passing: 2, Warning: 1},
			Check:           &api.AgentServiceCheck{TTL: "30s", Status: "passing", DeregisterCriticalServiceAfter: "90m"},
			Checks: api.AgentServiceChecks{{CheckID: "tcp-" + a.name, TCP: a.ip + ":8500", Interval: "10s", Timeout: "1s"},
				{CheckID: "h2-" + a.name, H2PING: a.ip + ":8500", Interval: "10s", Status: "passing", FailuresBeforeCritical: 1 << 20}},
		}))
		expect(t, "ServiceRegisterOpts", true, ag.ServiceRegisterOpts(&api.AgentServiceRegistration{Name: "plain"},
			api.ServiceRegisterOpts{ReplaceExistingChecks: true}.WithContext(context.Background())))
		services, err := ag.Services()
		expect(t, "Services", services[id] != nil && services[id].Port == 80 && services[id].Weights.Passing == 2, err)
		services, err = ag.ServicesWithFilter(`"v1" in Tags`)
		expect(t, "ServicesWithFilter", len(services) == 1, err)
		s, meta, err := ag.Service(id, nil)
		if expect(t, "Service", s != nil && s.Meta["os"] == "linux" && s.ContentHash != "", err) {
			expect(t, "Service hash", meta.LastContentHash == s.ContentHash, nil)
			again, _, err := ag.Service(id, &api.QueryOptions{WaitHash: s.ContentHash, WaitTime: 100 * time.Millisecond})
			expect(t, "blocking Service", again != nil && again.ContentHash == s.ContentHash, err)
		}
		expect(t, "CheckRegister", true, ag.CheckRegister(&api.AgentCheckRegistration{
			ID: "mem", Name: "memory", Notes: "n", AgentServiceCheck: api.AgentServiceCheck{TTL: "60s"},
		}))
		expect(t, "PassTTL", true, ag.PassTTL("service:"+id+":1", "fine"))
		expect(t, "WarnTTL", true, ag.WarnTTL("mem", "so so"))
		expect(t, "FailTTL", true, ag.FailTTL("mem", "bad"))
		expect(t, "UpdateTTL", true, ag.UpdateTTL("mem", "out", "warning"))
		checks, err := ag.Checks()
		expect(t, "Checks", checks["mem"] != nil && checks["mem"].Status == "warning" &&
			checks["mem"].Output == "out" && checks["mem"].Notes == "n", err)
		checks, err = ag.ChecksWithFilter(`Status == "warning"`)
		expect(t, "ChecksWithFilter", len(checks) == 1, err)

		expect(t, "EnableServiceMaintenance", true, ag.EnableServiceMaintenance(id, "why"))
		status, info, err := ag.AgentHealthServiceByID(id)
		expect(t, "AgentHealthServiceByID", status == api.HealthCritical && info != nil &&
			info.AggregatedStatus == api.HealthMaint && info.Service.ID == id, err)
		expect(t, "DisableServiceMaintenance", true, ag.DisableServiceMaintenance(id))
		status, infos, err := ag.AgentHealthServiceByName(service)
		expect(t, "AgentHealthServiceByName "+status, len(infos) == 1, err)
		expect(t, "EnableNodeMaintenance", true, ag.EnableNodeMaintenance("why"))
		expect(t, "DisableNodeMaintenance", true, ag.DisableNodeMaintenance())

		eventually(t, "the service in the catalog", func() error {
			list, _, err := c.Health().Service(service, "v1", false, nil)
			if err == nil && len(list) != 1 {
				err = fmt.Errorf("%d instances", len(list))
			}
			return err
		})
		expect(t, "CheckDeregister", true, ag.CheckDeregister("mem"))
		expect(t, "ServiceDeregister", true, ag.ServiceDeregister(id))
		expect(t, "ServiceDeregister", true, ag.ServiceDeregister("plain"))
		expect(t, "ServiceDeregister of an unknown service", ag.ServiceDeregister("nothing") != nil, nil)
	})
}

func TestEvents(t *testing.T) {
	t.Parallel()
	startCluster(t).forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		id, _, err := c.Event().Fire(&api.UserEvent{Name: "conf-" + a.name, Payload: []byte("x"), NodeFilter: a.name}, nil)
		expect(t, "Fire", id != "", err)
		eventually(t, "List", func() error {
			list, meta, err := c.Event().List("conf-"+a.name, nil)
			if err == nil && (len(list) != 1 || list[0].ID != id || string(list[0].Payload) != "x" ||
				meta.LastIndex != c.Event().IDToIndex(id)) {
				err = fmt.Errorf("%d events, index %d, want %d", len(list), meta.LastIndex, c.Event().IDToIndex(id))
			}
			return err
		})
	})
}

func TestOperatorSnapshotAndStatus(t *testing.T) {
	t.Parallel()
	agents := startCluster(t)
	agents.forEach(t, func(t *testing.T, a *agent, c *api.Client) {
		op := c.Operator()
		leader, err := c.Status().Leader()
		expect(t, "Leader", strings.HasSuffix(leader, ":8300"), err)
		peers, err := c.Status().Peers()
		expect(t, "Peers", len(peers) == 3, err)
		_, _, err = c.ACL().TokenReadSelf(nil)
		expect(t, "TokenReadSelf with ACLs disabled", err != nil && strings.Contains(err.Error(), "401 (ACL support disabled)"), nil)
		raft, err := op.RaftGetConfiguration(nil)
		expect(t, "RaftGetConfiguration", raft != nil && len(raft.Servers) == 3 &&
			slices.ContainsFunc(raft.Servers, func(s *api.RaftServer) bool { return s.Leader && s.Voter && s.Node != "" }), err)
		expect(t, "RaftRemovePeerByAddress of an unknown server", op.RaftRemovePeerByAddress("10.9.9.9:8300", nil) != nil, nil)
		expect(t, "RaftRemovePeerByID of an unknown server", op.RaftRemovePeerByID("nobody", nil) != nil, nil)
		autopilot, err := op.AutopilotGetConfiguration(nil)
		if expect(t, "AutopilotGetConfiguration", autopilot != nil && autopilot.LastContactThreshold != nil, err) {
			autopilot.MaxTrailingLogs++
			ok, err := op.AutopilotCASConfiguration(autopilot, nil)
			expect(t, "AutopilotCASConfiguration", ok, err)
			expect(t, "AutopilotSetConfiguration", true, op.AutopilotSetConfiguration(autopilot, nil))
		}
		eventually(t, "AutopilotServerHealth", func() error {
			h, err := op.AutopilotServerHealth(nil)
			if err == nil && (!h.Healthy || h.FailureTolerance != 1 || len(h.Servers) != 3) {
				err = fmt.Errorf("%+v", h)
			}
			return err
		})
		state, err := op.AutopilotState(nil)
		expect(t, "AutopilotState", state != nil && len(state.Servers) == 3 && state.Leader != "" && len(state.Voters) == 3, err)
		_, err = op.KeyringList(nil)
		expect(t, "KeyringList without encryption: "+fmt.Sprint(err), err == nil ||
			errContains(err, "encrypt") || errContains(err, "eyring"), nil)
		usage, _, err := op.Usage(nil)
		expect(t, "Usage", usage != nil, err)

		key := "snap/" + a.name
		_, err = c.KV().Put(&api.KVPair{Key: key}, nil)
		expect(t, "Put", true, err)
		r, meta, err := c.Snapshot().Save(nil)
		if !expect(t, "Save", r != nil && meta.LastIndex > 0, err) {
			return
		}
		defer r.Close()
		saved, err := io.ReadAll(r)
		expect(t, "Save", len(saved) > 0, err)
		_, err = c.KV().Delete(key, nil)
		expect(t, "Delete", true, err)
		expect(t, "Restore", true, c.Snapshot().Restore(nil, strings.NewReader(string(saved))))
		pair, _, err := c.KV().Get(key, nil)
		expect(t, "Restore brought the key back", pair != nil, err)
		if a == agents[2] {
			lt, err := op.RaftLeaderTransfer("", nil)
			expect(t, "RaftLeaderTransfer", lt != nil && lt.Success, err)
			// The transfer does not wait for the third server to learn of the new leader.
			eventually(t, "the cluster after the transfer", agents.checkReady)
		}
	})
}
