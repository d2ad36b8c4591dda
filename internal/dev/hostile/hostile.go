// Package hostile is a fake agent whose responses have the same text in every string. It
// fills the API's types by reflection, so the tests of the command line and the web UI
// cover a new field as soon as it exists.
package hostile

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"time"

	"praetor/api"
	"praetor/api/client"
	"praetor/internal/apitypes"
	"praetor/kv"
)

// Agent is an http.Handler that answers like an agent. It responds to a read that is not
// in its table with status 501.
type Agent struct {
	Text  string            // every string, byte slice, map key and warning
	Bool  bool              // every boolean
	Fixed map[string]string // strings that differ from Text, by field name
	Fail  bool              // respond with status 500 and Text
}

// responses holds a value of each response's type, by method and path prefix. The longest
// prefix applies. Other writes return true.
var responses = map[string]any{
	"GET acl/auth-method": client.AuthMethod{}, "GET acl/auth-methods": []client.AuthMethod{},
	"GET acl/binding-rule": client.BindingRule{}, "GET acl/binding-rules": []client.BindingRule{},
	"GET acl/policy": client.Policy{}, "GET acl/policies": []client.Policy{},
	"GET acl/role": client.Role{}, "GET acl/roles": []client.Role{},
	"GET acl/token": client.ExpandedToken{}, "GET acl/tokens": []client.Token{},
	"GET acl/explain": api.Explanation{}, "GET acl/templated-policies": map[string]client.PolicyTemplate{},
	"PUT acl/auth-method": client.AuthMethod{}, "PUT acl/binding-rule": client.BindingRule{},
	"PUT acl/policy": client.Policy{}, "PUT acl/role": client.Role{}, "PUT acl/token": client.Token{},
	"PUT acl/bootstrap": client.Token{}, "POST acl/login": client.Token{}, "POST acl/templated-policy": client.Policy{},

	"GET agent/checks": map[string]api.Check{}, "GET agent/members": []api.Member{},
	"GET agent/self": apitypes.Self{}, "GET agent/status": api.ClusterStatus{}, "GET status/leader": "",
	"GET event/list": []api.UserEvent{}, "PUT event/fire/": api.UserEvent{},
	"GET coordinate/nodes": []apitypes.Coordinate{}, "GET coordinate/datacenters": []apitypes.DatacenterCoordinates{},

	"GET catalog/datacenters": []string{}, "GET catalog/nodes": []api.Node{},
	"GET catalog/node/":    apitypes.NodeServices{},
	"GET catalog/services": map[string][]string{}, "GET catalog/service/": []api.CatalogService{},
	"GET catalog/node-services/": api.NodeServiceList{},
	"GET health/":                []api.Check{}, "GET health/service/": []api.ServiceEntry{},
	"GET internal/ui/services": []api.ServiceOverview{}, "GET internal/ui/nodes": []api.NodeOverview{},
	"GET internal/ui/gossip": []api.GossipMember{},

	"GET kv/": []kv.Entry{}, "GET session/": []client.SessionEntry{}, "PUT session/create": struct{ ID string }{},
	"GET history/": client.HealthHistory{}, "GET history/kv/": client.KeyHistory{},
	"GET history/tracked": []client.TrackedPrefix{}, "PUT history/revert/": client.Revert{},

	"GET operator/autopilot/configuration": struct{}{}, // its decoder rejects text
	"GET operator/autopilot/health":        api.OperatorHealth{}, "GET operator/autopilot/state": api.AutopilotState{},
	"GET operator/datacenters": []apitypes.DatacenterBinding{}, "PUT operator/datacenter/": apitypes.AcceptResult{},
	"GET operator/keyring": []api.Keyring{}, "GET operator/raft/configuration": apitypes.RaftConfiguration{},
	"GET operator/usage": apitypes.Usage{}, "GET operator/wan": []api.ServerReach{},
	"GET snapshot": "",
}

// ServeHTTP implements http.Handler. A blocking query never returns.
func (a Agent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request, query := r.Method+" "+strings.TrimPrefix(r.URL.Path, "/v1/"), r.URL.Query()
	var response any
	for end := len(request); end > 0 && response == nil; end-- {
		response = responses[request[:end]]
	}
	switch {
	case a.Fail:
		http.Error(w, a.Text, http.StatusInternalServerError)
		return
	case query.Has("index"):
		<-r.Context().Done()
		return
	case request == "GET agent/monitor":
		fmt.Fprintln(w, strings.ReplaceAll(a.Text, "\n", " "))
		return
	case query.Has("keys"):
		response = []string{}
	case response == nil && r.Method == http.MethodGet:
		http.Error(w, "the hostile agent has no response to "+request, http.StatusNotImplemented)
		return
	case response == nil:
		response, a.Bool = true, true
	}
	v := reflect.New(reflect.TypeOf(response))
	a.fill(v.Elem(), "")
	w.Header().Set("X-Consul-Index", "7")
	w.Header().Set("Warning", "299 praetor "+strconv.Quote(a.Text))
	if err := json.NewEncoder(w).Encode(v.Interface()); err != nil {
		http.Error(w, "the hostile agent cannot encode its response: "+err.Error(), http.StatusNotImplemented)
	}
}

// fill sets v, which is or belongs to the named field. Lists and maps get one element.
func (a Agent) fill(v reflect.Value, field string) {
	text, isFixed := a.Fixed[field]
	if !isFixed {
		text = a.Text
	}
	switch t := v.Type(); {
	case t == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)))
	case t == reflect.TypeFor[json.RawMessage]():
		b, _ := json.Marshal(map[string]string{text: text}) // cannot fail
		v.SetBytes(b)
	case t.Kind() == reflect.String, t == reflect.TypeFor[[]byte](), t == reflect.TypeFor[any]():
		v.Set(reflect.ValueOf(text).Convert(t))
	case t.Kind() == reflect.Bool:
		v.SetBool(a.Bool)
	case v.CanInt(), v.CanUint(), v.CanFloat():
		v.Set(reflect.ValueOf(2).Convert(t))
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		a.fill(v.Elem(), field)
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		a.fill(v.Index(0), field)
	case t.Kind() == reflect.Map:
		key, element := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		a.fill(key, field)
		a.fill(element, field)
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(key, element)
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct {
				a.fill(v.Field(i), f.Name)
			}
		}
	}
}
