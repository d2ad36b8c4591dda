package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"praetor/api"
)

// runStatusAgainst runs 'praetor status' against an agent that responds with s, or with
// 404 if s is nil.
func runStatusAgainst(t *testing.T, s *api.ClusterStatus, args ...string) (output string, code int) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s == nil {
			http.NotFound(w, r)
		} else {
			_ = json.NewEncoder(w).Encode(s)
		}
	}))
	defer agent.Close()
	var out strings.Builder
	code = run(t.Context(), append([]string{"status", "-http-addr=" + agent.URL}, args...), newStreams(nil, &out, &out))
	return out.String(), code
}

func TestStatusExitCodes(t *testing.T) {
	for want, level := range []string{"ok", "warning", "critical"} {
		for _, format := range []string{"-format=pretty", "-format=json"} {
			if out, code := runStatusAgainst(t, &api.ClusterStatus{Level: level}, format); code != want {
				t.Errorf("level %s, %s: exit code %d, want %d; output:\n%s", level, format, code, want, out)
			}
		}
	}
	for want, args := range map[string][]string{"older release": nil, "at most one": {""}, "not defined": {"-typo"}} {
		if out, code := runStatusAgainst(t, nil, args...); code != exitStatusUnknown || !strings.Contains(out, want) {
			t.Errorf("status %q: exit code %d and %q, want %d and %q", args, code, out, exitStatusUnknown, want)
		}
	}
}

func TestStatusWithoutPermissionIsUnknown(t *testing.T) {
	s := &api.ClusterStatus{Level: "ok", Filtered: true, Quorum: api.Quorum{OK: true}}
	if output, code := runStatusAgainst(t, s); code != exitStatusUnknown || strings.Contains(output, "OK") {
		t.Errorf("exit %d, want %d: %s", code, exitStatusUnknown, output)
	}
}

func TestStatusOfHiddenServiceIsUnknown(t *testing.T) {
	for _, test := range []struct {
		filtered, leader bool
		instances, want  int
	}{
		{true, true, 0, exitStatusUnknown},
		{false, true, 0, exitStatusCritical}, // the service does not exist
		{true, true, 1, exitStatusCritical},
		{true, false, 0, exitStatusCritical},
	} {
		s := &api.ClusterStatus{Level: "critical", Filtered: test.filtered, Quorum: api.Quorum{OK: test.leader},
			Services: []api.ServiceStatus{{Name: "web", Total: test.instances}}}
		if output, code := runStatusAgainst(t, s, "web"); code != test.want {
			t.Errorf("%+v: exit %d: %s", test, code, output)
		}
	}
}

func TestStatusFitsOneScreen(t *testing.T) {
	s := &api.ClusterStatus{Level: "critical", Time: time.Unix(1e9, 0), Stale: true, Filtered: true}
	for i := range 500 {
		s.FailedNodes = append(s.FailedNodes, api.Failure{Node: fmt.Sprint("node", i), Reason: "gone"})
		s.Services = append(s.Services, api.ServiceStatus{
			Name: fmt.Sprint("service", i), Reason: strings.Repeat("x", 200), Since: s.Time.Add(-75 * time.Minute),
		})
	}
	out, _ := runStatusAgainst(t, s)
	if strings.Count(out, "\n") > 24 || strings.Count(out, "use -all") != 2 ||
		!strings.Contains(out, "1h15m") || strings.Count(out, "For") != 1 {
		t.Errorf("want at most 24 lines, a hint after each table, and durations only for the services; got:\n%s", out)
	}
	if out, _ = runStatusAgainst(t, s, "-all"); !strings.Contains(out, "node499") || !strings.Contains(out, "service499") {
		t.Errorf("-all omits rows:\n%s", out)
	}
}
