package api_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
)

// namedAgent is an agent with a custom node name.
type namedAgent struct {
	*apitest.Agent
	name string
}

func (n namedAgent) Self() api.Self {
	self := n.Agent.Self()
	self.Config.NodeName = n.name
	return self
}

// _agent refers to the client agent that received the request, not to the server that
// executes the query. _ip refers to the client's address.
func TestQueryNearUsesOriginatingAgentAndClient(t *testing.T) {
	server := newWorld()
	send := func(method, path, body string) {
		t.Helper()
		w := httptest.NewRecorder()
		server.api.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
		if w.Code != 200 {
			t.Fatalf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	for i := 1; i <= 3; i++ { // the coordinate of node n<i> has a height of i ms; n1 is the server
		send("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": "n%d", "Address": "10.0.0.%d", "Service": {"Service": "web"}}`, i, i))
		send("PUT", "/v1/coordinate/update",
			fmt.Sprintf(`{"Node": "n%d", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1.5, "Height": 0.00%d}}`, i, i))
	}
	send("POST", "/v1/query", `{"Name": "agent", "Service": {"Service": "web", "Near": "_agent"}}`)
	send("POST", "/v1/query", `{"Name": "ip", "Service": {"Service": "web", "Near": "_ip"}}`)
	client := api.New(api.Config{Datacenter: "dc1", Agent: namedAgent{&apitest.Agent{}, "n3"}, Forward: server.api})

	for _, test := range []struct {
		api           *api.API
		path          string
		remote, proxy string // the client's RemoteAddr and X-Forwarded-For
		want          string
	}{
		{server.api, "agent/execute", "", "", "n1 n2 n3"},
		{client, "agent/execute", "", "", "n3 n1 n2"},
		{client, "agent/execute?near=_agent", "", "", "n3 n1 n2"},
		{client, "agent/execute?near=n2", "", "", "n2 n1 n3"},
		{client, "ip/execute", "10.0.0.2:4711", "", "n2 n1 n3"},
		{client, "ip/execute", "10.0.0.2:4711", "10.0.0.3, 10.0.0.9", "n3 n1 n2"},
		{client, "agent/execute?near=_ip", "10.0.0.2:4711", "", "n2 n1 n3"},
		{server.api, "ip/execute", "[::ffff:10.0.0.3]:4711", "", "n3 n1 n2"},
	} {
		for range 3 { // repeat, so that a random order passes with a probability of only 1/216
			r := httptest.NewRequest("GET", "/v1/query/"+test.path, nil)
			r.RemoteAddr = test.remote
			if test.proxy != "" {
				r.Header.Set("X-Forwarded-For", test.proxy)
			}
			w := httptest.NewRecorder()
			test.api.ServeHTTP(w, r)
			var out api.QueryExecution
			if err := json.Unmarshal(w.Body.Bytes(), &out); err != nil {
				t.Fatalf("%s: %v in %s", test.path, err, w.Body)
			}
			var order []string
			for _, n := range out.Nodes {
				order = append(order, n.Node.Node)
			}
			if got := strings.Join(order, " "); got != test.want {
				t.Errorf("%s from %s %s: got %s, want %s", test.path, test.remote, test.proxy, got, test.want)
			}
		}
	}
}
