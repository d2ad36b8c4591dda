package main

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"
)

// defaultRoles lists the agents of a started cluster that are measured by default.
var defaultRoles = []string{"leader", "follower", "client"}

// target is an agent to measure.
type target struct {
	name string // its role, plus its address if the role is not unique
	role string // "leader", "follower", "client", "cached" or "bare"
	http string // host:port
	dns  string // host:port, or "" if unknown
	pids []int  // the processes that serve its requests, if known

	kind     kind
	program  string // "" with -addr
	baseline bool   // the program under test is compared with it
	token    string // sent with measured requests, if not empty
	etcdLoad string // the load generator, for etcd
}

func (t target) String() string {
	if t.program == "" || t.kind == kindBare {
		return t.name
	}
	return t.program + " " + t.name
}

// cpu returns the CPU time that the target's processes have used so far.
func (t target) cpu() time.Duration {
	var sum time.Duration
	for _, pid := range t.pids {
		sum += cpuTime(pid)
	}
	return sum
}

// queryRole returns the role of the agent at addr.
func queryRole(k kind, addr string) (string, error) {
	if k == kindEtcd {
		return queryEtcdRole(addr)
	}
	resp, err := requestOnce(addr, "GET", "/v1/agent/self", nil)
	if err != nil {
		return "", err
	}
	var self struct {
		Config struct{ Server bool }
		Stats  map[string]map[string]string
	}
	if err := json.Unmarshal(resp.body, &self); err != nil {
		return "", fmt.Errorf("%s: /v1/agent/self: %w", addr, err)
	}
	switch {
	case !self.Config.Server:
		return "client", nil
	case self.Stats["consul"]["leader"] == "true":
		return "leader", nil
	}
	return "follower", nil
}

// checkRoles returns an error if an election has changed the role of a server, which
// would put its results in the wrong row.
func checkRoles(ts []target) error {
	for _, t := range ts {
		if t.role != "leader" && t.role != "follower" {
			continue
		}
		if role, err := queryRole(t.kind, t.http); err != nil {
			return fmt.Errorf("%s: %w", t, err)
		} else if role != t.role {
			return fmt.Errorf("%s has become a %s; run again with less background load", t, role)
		}
	}
	return nil
}

// resolveTargets returns a target for each address in http, named after its role. dns
// may be shorter than http.
func resolveTargets(k kind, http, dns []string) ([]target, error) {
	count := map[string]int{}
	var ts []target
	for i, addr := range http {
		role, err := queryRole(k, addr)
		if err != nil {
			return nil, err
		}
		t := target{name: role, role: role, kind: k, http: addr}
		if i < len(dns) {
			t.dns = dns[i]
		}
		count[role]++
		ts = append(ts, t)
	}
	for i := range ts {
		if count[ts[i].role] > 1 {
			ts[i].name += " " + ts[i].http
		}
	}
	return ts, nil
}

// addPIDs sets the process IDs of the targets.
func addPIDs(ts []target, pids []string) error {
	for i, text := range pids[:min(len(pids), len(ts))] {
		pid, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("-pids: %q is not a process ID", text)
		}
		ts[i].pids = []int{pid}
	}
	return nil
}
