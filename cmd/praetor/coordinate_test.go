package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/dev/process"
)

// Every agent reports its coordinate, which rtt and ?near use. A node's coordinate is
// deleted when it leaves.
func TestRTTEstimatesFromCoordinates(t *testing.T) {
	t.Parallel()
	servers := process.StartCluster(t, 3)
	file := filepath.Join(t.TempDir(), "blind.json")
	if err := os.WriteFile(file, []byte(`{"disable_coordinates": true}`), 0o600); err != nil {
		t.Fatal(err)
	}
	client := startClient(t, servers[0].IP).AwaitReady()
	noCoords := startClient(t, servers[0].IP, "-node=blind", "-config-file="+file).AwaitReady()
	var list []api.Coordinate
	process.Eventually(t, func() string {
		list = process.GetJSON[[]api.Coordinate](client, "/v1/coordinate/nodes")
		if len(list) != 4 {
			return fmt.Sprintf("got %d coordinates, want 4", len(list))
		}
		return ""
	})
	for _, c := range list {
		// A coordinate moves away from the origin after the first round trip. Its error
		// estimate is not checked, because round-trip times on a busy machine can vary
		// by a factor of 100.
		if c.Coord.Vec == (api.Coordinate{}).Coord.Vec || c.Node == "blind" {
			t.Errorf("unexpected coordinate for %s: %+v", c.Node, c.Coord)
		}
	}
	wantOutput := regexp.MustCompile(`^Estimated s1 <-> client rtt: \d+\.\d{3} ms \(using LAN coordinates\)\n$`)
	for _, args := range [][]string{{"s1", "client"}, {"s1"}} {
		if out, stderr, code := runCLI(t, append([]string{"rtt", client.AddrFlag()}, args...)...); code != 0 ||
			!wantOutput.MatchString(out) {
			t.Errorf("rtt %v: exit %d: %s%s", args, code, out, stderr)
		}
	}
	mustFail(t, `Could not find a coordinate for node "blind"`, "rtt", client.AddrFlag(), "s1", "blind")
	process.Eventually(t, func() string { // servers join the WAN pool automatically
		if out, stderr, code := runCLI(t, "rtt", "-wan", client.AddrFlag(), "s1.dc1", "s2.dc1"); code != 0 ||
			!strings.Contains(out, "WAN coordinates") {
			return fmt.Sprintf("rtt -wan: exit %d: %s%s", code, out, stderr)
		}
		return ""
	})
	// The agent that receives the request sorts first, even though a server handles the
	// query.
	process.Eventually(t, func() string {
		near := process.GetJSON[[]api.Node](client, "/v1/catalog/nodes?near=_agent")
		if len(near) != 5 || near[0].Node != "client" || near[4].Node != "blind" {
			return fmt.Sprintf("nodes sorted by distance from the client: %v", near)
		}
		return ""
	})
	noCoords.Kill()
	client.Signal(os.Interrupt) // SIGINT, which makes a client leave
	client.Wait(t)
	process.Eventually(t, func() string {
		if resp := servers[1].MustDo(200, "GET", "/v1/coordinate/nodes", ""); strings.Contains(resp.Body, `"client"`) {
			return "the client has left but still has a coordinate"
		}
		return ""
	})
}
