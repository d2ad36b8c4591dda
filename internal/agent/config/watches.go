package config

import (
	"net/http"
	"slices"
	"time"

	"praetor/internal/lib/hcl"
)

// Watch runs a command, or sends an HTTP request, whenever something has
// changed. Its fields are the options of the watch command.
type Watch struct {
	Type        string // key, keyprefix, services, nodes, service, checks or event
	Key, Prefix string
	Service     string
	Tags        []string // an instance must have all
	PassingOnly bool
	State       string
	Event       string
	Filter      string
	Stale       bool
	Token       string
	Datacenter  string

	Args  []string // the command
	Shell string   // or a line for a shell
	HTTP  WatchRequest
}

// WatchRequest is the request of a watch.
type WatchRequest struct {
	URL        string
	Method     string
	Header     http.Header
	Timeout    time.Duration
	SkipVerify bool // accept any certificate
}

// meshWatches are types of Consul's watches that have nothing to watch here.
var meshWatches = []string{"connect_roots", "connect_leaf", "agent_service"}

func newWatch() Watch {
	return Watch{HTTP: WatchRequest{Method: "POST", Timeout: 10 * time.Second, Header: http.Header{}}}
}

// watch reads one of "watches".
func (c *builder) watch(d *decoder, v *hcl.Value) {
	w := newWatch()
	before := len(d.errs)
	d.object(v, watchKeys(&w))
	requiredArg := map[string]string{"key": w.Key, "keyprefix": w.Prefix, "service": w.Service, "services": "-", "nodes": "-", "checks": "-", "event": "-"}
	value, known := requiredArg[w.Type]
	switch {
	case len(d.errs) > before:
	case slices.Contains(meshWatches, w.Type):
		d.warn(v.Offset, "has no effect: there is nothing of type %q here", w.Type)
	case !known:
		d.warn(v.Offset, "has no effect: type %q is none of key, keyprefix, services, nodes, service, checks and event", w.Type)
	case value == "":
		d.warn(v.Offset, "has no effect: a watch of type %q needs to know which", w.Type)
	case w.Type == "checks" && w.Service != "" && w.State != "":
		d.warn(v.Offset, "has no effect: a watch of checks takes service or state, not both; use service with a filter on Status")
	case len(w.Args) == 0 && w.Shell == "" && w.HTTP.URL == "":
		d.warn(v.Offset, "has no effect: a watch needs args, the command to run, or http_handler_config")
	default:
		c.Watches = append(c.Watches, w)
	}
}

// stringOrList reads a list with list, and any other value with one.
func stringOrList(single, list setting) setting {
	return setting{form: "string or list of strings", set: func(d *decoder, v *hcl.Value) {
		if v.Kind == hcl.List {
			list.set(d, v)
		} else {
			single.set(d, v)
		}
	}}
}

func watchKeys(w *Watch) table {
	tag := parsed(nil, func(s string) error {
		if s != "" {
			w.Tags = append(w.Tags, s)
		}
		return nil
	})
	command := secret(stringOrList(text(&w.Shell), setting{set: func(d *decoder, v *hcl.Value) {
		w.Args = nil // args and handler do not add up
		stringList(&w.Args).set(d, v)
	}}))
	header := func(d *decoder, key string, v *hcl.Value) {
		var values []string
		stringList(&values).set(d, v)
		w.HTTP.Header[http.CanonicalHeaderKey(key)] = values
	}
	handlerType := "" // said by the other keys too
	return table{
		"type": text(&w.Type), "key": text(&w.Key), "prefix": text(&w.Prefix), "service": text(&w.Service), "tag": stringOrList(tag, listOf(tag)),
		"passingonly": boolean(&w.PassingOnly), "state": text(&w.State), "name": text(&w.Event), "filter": text(&w.Filter),
		"stale": boolean(&w.Stale), "token": secret(text(&w.Token)), "datacenter": text(&w.Datacenter),
		"args": command, "handler": command, "handler_type": text(&handlerType),
		"http_handler_config": object(table{
			"path": secret(text(&w.HTTP.URL)), "method": text(&w.HTTP.Method), "timeout": duration(&w.HTTP.Timeout),
			"tls_skip_verify": boolean(&w.HTTP.SkipVerify),
			"header":          secret(pairs("pairs of lists", header)),
		}),
	}
}
