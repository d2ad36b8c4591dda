package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"praetor/api"
)

// Every agent reports its coordinate, which rtt and ?near use. A node's coordinate is
// deleted when it leaves.
func TestRTTEstimatesFromCoordinates(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	file := filepath.Join(t.TempDir(), "blind.json")
	if err := os.WriteFile(file, []byte(`{"disable_coordinates": true}`), 0o600); err != nil {
		t.Fatal(err)
	}
	client := startClient(t, servers[0].ip).awaitReady()
	noCoords := startClient(t, servers[0].ip, "-node=blind", "-config-file="+file).awaitReady()
	var list []api.Coordinate
	eventually(t, func() string {
		list = getJSON[[]api.Coordinate](client, "/v1/coordinate/nodes")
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
		if out, stderr, code := runCLI(t, append([]string{"rtt", "-http-addr=" + client.ip + ":8500"}, args...)...); code != 0 || !wantOutput.MatchString(out) {
			t.Errorf("rtt %v: exit %d: %s%s", args, code, out, stderr)
		}
	}
	if out, stderr, code := runCLI(t, "rtt", "-http-addr="+client.ip+":8500", "s1", "blind"); code != 1 || !strings.Contains(stderr, `Could not find a coordinate for node "blind"`) {
		t.Errorf("rtt for a node with coordinates disabled: exit %d: %s%s", code, out, stderr)
	}
	eventually(t, func() string { // servers join the WAN pool automatically
		if out, stderr, code := runCLI(t, "rtt", "-wan", "-http-addr="+client.ip+":8500", "s1.dc1", "s2.dc1"); code != 0 || !strings.Contains(out, "WAN coordinates") {
			return fmt.Sprintf("rtt -wan: exit %d: %s%s", code, out, stderr)
		}
		return ""
	})
	// The agent that receives the request sorts first, even though a server handles the
	// query.
	eventually(t, func() string {
		if near := getJSON[[]api.Node](client, "/v1/catalog/nodes?near=_agent"); len(near) != 5 || near[0].Node != "client" || near[4].Node != "blind" {
			return fmt.Sprintf("nodes sorted by distance from the client: %v", near)
		}
		return ""
	})
	noCoords.kill()
	client.signal(2) // SIGINT, which makes a client leave
	client.wait()
	eventually(t, func() string {
		if resp := servers[1].mustDo(200, "GET", "/v1/coordinate/nodes", ""); strings.Contains(resp.body, `"client"`) {
			return "the client has left but still has a coordinate"
		}
		return ""
	})
}
