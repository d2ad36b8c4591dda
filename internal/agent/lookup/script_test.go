package lookup

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	mdns "github.com/miekg/dns"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/agent/transport"
	"praetor/internal/dev/script"
	"praetor/internal/lib/entropy"
	"praetor/internal/wan"
)

// TestScripts runs testdata/*.txt on three datacenters, each with one server. The
// commands:
//
//	PUT DC PATH, POST DC PATH   sends a request to a datacenter's server
//	link DC up|down|silent      sets the state of the link from dc1 to a datacenter
//	dig NAME [TYPE]             queries DNS on dc1's server and on a client agent in dc1
//	execute QUERY               executes a prepared query over HTTP on both agents
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string { return newFixture(t).run })
}

// fixture models three datacenters from the point of view of dc1.
type fixture struct {
	t       *testing.T
	servers map[string]*api.API
	links   map[string]string
	dns     []*dns.Handler // for dc1's server and client agent
	client  *api.API
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, servers: map[string]*api.API{}, links: map[string]string{}}
	for _, dc := range []string{"dc2", "dc3"} {
		f.servers[dc] = api.New(api.Config{Datacenter: dc, Agent: &apitest.Agent{}, Store: apitest.NewStore()})
	}
	replica := apitest.NewStore()
	store := &Store{Datacenter: "dc1", Replica: replica, Others: f}
	remote := func(ctx context.Context) catalog.RemoteDatacenters {
		return store.FailoverTargets(ctx, access.FromContext(ctx))
	}
	f.servers["dc1"] = api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: replica, Datacenters: f, Elsewhere: remote})
	f.client = api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Forward: f.servers["dc1"]})
	port := transport.Handler(f.servers["dc1"], nil, Handler(store, "dc1", entropy.Source{}))
	for _, finder := range []Finder{store, Client{"dc1", server{port}}} {
		// Without a cache, every query shows the current state of the links.
		h, err := dns.NewHandler(dns.DefaultConfig(),
			source(NewCache(t.Context(), Config{}, CacheOptions{Datacenter: "dc1", Next: finder}), ""))
		if err != nil {
			t.Fatal(err)
		}
		f.dns = append(f.dns, h)
	}
	return f
}

// Names implements api.Datacenters.
func (f *fixture) Names() []string { return []string{"dc1", "dc3", "dc2"} }

// AwaitNames implements OtherDatacenters.
func (f *fixture) AwaitNames(context.Context) error { return nil }

// OthersByDistance implements OtherDatacenters.
func (f *fixture) OthersByDistance() ([]string, bool) { return f.Names()[1:], false }

// Do implements OtherDatacenters.
func (f *fixture) Do(dc string, r *http.Request) (*http.Response, error) {
	h, err := f.Forward(dc)
	if err != nil {
		return nil, err
	}
	return server{h}.RoundTrip(r)
}

// Coordinates implements api.Datacenters.
func (f *fixture) Coordinates() []api.DatacenterCoordinates { return nil }

// Check implements api.Datacenters.
func (f *fixture) Check(context.Context) ([]api.ServerReach, error) { return nil, nil }

// Forward implements api.Datacenters.
func (f *fixture) Forward(dc string) (http.Handler, error) {
	if !slices.Contains(f.Names(), dc) {
		return nil, &wan.NoPathError{Datacenter: dc}
	}
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		switch f.links[dc] {
		case "down":
			http.Error(out, "Remote DC has no server currently reachable", http.StatusInternalServerError)
		case "silent":
			<-r.Context().Done()
			http.Error(out, "timeout", http.StatusInternalServerError)
		default:
			f.servers[dc].ServeHTTP(out, r)
		}
	}), nil
}

func (f *fixture) run(c script.Command) string {
	switch c.Verb {
	case "PUT", "POST":
		out := httptest.NewRecorder()
		f.servers[c.Arg(0)].ServeHTTP(out, httptest.NewRequest(c.Verb, c.Arg(1), strings.NewReader(c.Input)))
		if out.Code == http.StatusOK {
			return ""
		}
		return out.Body.String()
	case "link":
		f.links[c.Arg(0)] = c.Arg(1)
		return ""
	case "dig", "execute":
		var server, client string
		synctest.Test(f.t, func(t *testing.T) { // timeouts elapse in virtual time
			if c.Verb == "dig" {
				server, client = dig(t, f.dns[0], c), dig(t, f.dns[1], c)
			} else {
				server, client = execute(f.servers["dc1"], c), execute(f.client, c)
			}
		})
		if server != client {
			f.t.Errorf("%s: the client agent returned\n%s\nbut the server returned\n%s", c.Pos, client, server)
		}
		return server
	}
	f.t.Fatalf("%s: unknown command %s", c.Pos, c.Verb)
	return ""
}

func dig(t *testing.T, h *dns.Handler, c script.Command) string {
	qtype := mdns.TypeA
	if name := c.Arg(1); name != "" {
		qtype = mdns.StringToType[name]
	}
	q := new(mdns.Msg).SetQuestion(mdns.Fqdn(c.Arg(0)), qtype)
	ctx, cancel := context.WithTimeout(t.Context(), dns.DefaultLimits().Time)
	defer cancel()
	r := h.Reply(ctx, rand.New(rand.NewPCG(1, 1)), q, dns.TCP)
	lines := []string{mdns.RcodeToString[r.Rcode]}
	for _, rr := range slices.Concat(r.Answer, r.Extra) {
		lines = append(lines, strings.ReplaceAll(rr.String(), "\t", " "))
	}
	return strings.Join(lines, "\n")
}

func execute(h http.Handler, c script.Command) string {
	out := httptest.NewRecorder()
	h.ServeHTTP(out, httptest.NewRequest("GET", "/v1/query/"+c.Arg(0)+"/execute", nil))
	var e api.QueryExecution
	if err := json.Unmarshal(out.Body.Bytes(), &e); err != nil {
		return out.Body.String()
	}
	var nodes []string
	for _, n := range e.Nodes {
		nodes = append(nodes, n.Node.Node)
	}
	slices.Sort(nodes)
	return fmt.Sprintf("%v in %s, %d failovers", nodes, e.Datacenter, e.Failovers)
}
