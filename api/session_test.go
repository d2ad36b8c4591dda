package api_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

// A session belongs to the node of the agent that received the request, even if that
// agent is a client and forwards the request to a server.
func TestSessionBelongsToOriginatingAgent(t *testing.T) {
	w := newWorld()
	for _, node := range []string{"n1", "n3"} {
		_, err := w.store.Write(t.Context(), state.RegisterCommand(catalog.Registration{
			Node:   catalog.Node{Node: node, Address: "10.0.0.1"},
			Checks: []catalog.Check{{CheckID: catalog.SerfHealth, Status: catalog.Passing}},
		}))
		if err != nil {
			t.Fatal(err)
		}
	}
	client := api.New(api.Config{Datacenter: "dc1", Agent: namedAgent{&apitest.Agent{}, "n3"}, Forward: w.api})
	for _, tc := range []struct {
		via  *api.API
		body string
		node string
	}{
		{w.api, "", "n1"}, {client, "", "n3"}, {client, `{"Node": "n1"}`, "n1"},
	} {
		rec := httptest.NewRecorder()
		r := httptest.NewRequest("PUT", "/v1/session/create", strings.NewReader(tc.body))
		r.ContentLength = -1 // chunked encoding
		tc.via.ServeHTTP(rec, r)
		if rec.Code != 200 {
			t.Fatalf("%d: %s", rec.Code, rec.Body)
		}
		// The body is {"ID":"..."}, so the ID follows the third quote.
		id := strings.Split(rec.Body.String(), `"`)[3]
		if session, _ := w.store.View().KV.Session(id, nil); session == nil || session.Node != tc.node {
			t.Errorf("body %q: session = %+v, want node %s", tc.body, session, tc.node)
		}
	}
}

// A session created from another datacenter must not depend on the health of the server
// that handles the request. That server enforces this itself, because a datacenter that
// runs an older release forwards the request unchanged.
func TestRemoteSessionIsIndependentOfServerHealth(t *testing.T) {
	for _, tc := range []struct {
		body         string
		hasOldServer bool // a local server runs an older release
		status       int
		node         string
		checks       int
	}{
		{body: "", status: 400},
		{body: `{"NodeChecks": []}`, status: 400},
		{body: `{"TTL": "1m", "Checks": ["serfHealth"]}`, status: 400},
		{body: `{"TTL": "1m", "ServiceChecks": [{"ID": "web"}]}`, status: 400},
		{body: `{"TTL": "1m"}`, status: 200, node: kv.NoNode},
		{body: `{"TTL": "1m"}`, hasOldServer: true, status: 200, node: "n1"},
		{body: `{"Node": "n1"}`, status: 200, node: "n1", checks: 1},
	} {
		w := newWorld()
		_, err := w.store.Write(t.Context(), state.RegisterCommand(catalog.Registration{
			Node:   catalog.Node{Node: "n1", Address: "10.0.0.1"},
			Checks: []catalog.Check{{CheckID: catalog.SerfHealth, Status: catalog.Passing}},
		}))
		if err != nil {
			t.Fatal(err)
		}
		w.store.Old = tc.hasOldServer
		rec, r := httptest.NewRecorder(), httptest.NewRequest("PUT", "/v1/session/create?dc=dc1", strings.NewReader(tc.body))
		r.Header.Set("X-Praetor-Datacenter", "dc2")
		if w.api.ServeHTTP(rec, r); rec.Code != tc.status {
			t.Errorf("%+v: got %d %s", tc, rec.Code, rec.Body)
		}
		if rec.Code != 200 {
			continue
		}
		v := w.store.View()
		session, _ := v.KV.Session(strings.Split(rec.Body.String(), `"`)[3], nil)
		if session.Node != tc.node || len(session.Checks()) != tc.checks || (v.Level == state.NodelessLevel) != (tc.node == kv.NoNode) {
			t.Errorf("%+v: got %+v at level %d", tc, session, v.Level)
		}
	}
}
