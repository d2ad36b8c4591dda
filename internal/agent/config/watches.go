package config

import (
	"net/http"
	"slices"
	"time"

	"praetor/internal/lib/hcl"
)

// A Watch runs a command or sends an HTTP request whenever the watched data changes.
// Its fields match the options of the watch command.
type Watch struct {
	Type        string // key, keyprefix, services, nodes, service, checks or event
	Key, Prefix string
	Service     string
	Tags        []string // an instance must have all of these
	PassingOnly bool
	State       string
	Event       string
	Filter      string
	Stale       bool
	Token       string
	Datacenter  string

	Args  []string // the command
	Shell string   // a shell command line, instead of Args
	HTTP  WatchRequest
}

// WatchRequest describes the HTTP request that a watch sends.
type WatchRequest struct {
	URL        string
	Method     string
	Header     http.Header
	Timeout    time.Duration
	SkipVerify bool // accept any certificate
}

// meshWatchTypes lists the Consul watch types that Praetor does not support.
var meshWatchTypes = []string{"connect_roots", "connect_leaf", "agent_service"}

func newWatch() Watch {
	return Watch{HTTP: WatchRequest{Method: "POST", Timeout: 10 * time.Second, Header: http.Header{}}}
}

// watch decodes one element of "watches".
func (b *builder) watch(d *decoder, v *hcl.Value) {
	w := newWatch()
	before := len(d.errs)
	d.object(v, watchKeys(&w))
	// "-" marks the types that require no argument.
	requiredArg := map[string]string{
		"key": w.Key, "keyprefix": w.Prefix, "service": w.Service, "services": "-",
		"nodes": "-", "checks": "-", "event": "-",
	}
	value, known := requiredArg[w.Type]
	switch {
	case len(d.errs) > before:
	case slices.Contains(meshWatchTypes, w.Type):
		d.warn(v.Offset, "has no effect: watch type %q is not supported", w.Type)
	case !known:
		d.warn(v.Offset, "has no effect: type %q is not one of key, keyprefix, services, nodes, service, checks or event", w.Type)
	case value == "":
		d.warn(v.Offset, "has no effect: a watch of type %q must specify what to watch", w.Type)
	case w.Type == "checks" && w.Service != "" && w.State != "":
		d.warn(v.Offset, "has no effect: a checks watch accepts service or state, not both; use service with a filter on Status")
	case len(w.Args) == 0 && w.Shell == "" && w.HTTP.URL == "":
		d.warn(v.Offset, "has no effect: a watch requires args (the command to run) or http_handler_config")
	default:
		b.Watches = append(b.Watches, w)
	}
}

// stringOrList returns a setting that uses the list setting if the value is a list, and
// the single setting otherwise.
func stringOrList(single, list Setting) Setting {
	return Setting{Form: "string or list of strings", set: func(d *decoder, v *hcl.Value) {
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
	command := secret(stringOrList(text(&w.Shell), Setting{set: func(d *decoder, v *hcl.Value) {
		w.Args = nil // args and handler replace each other
		stringList(&w.Args).set(d, v)
	}}))
	header := func(d *decoder, key string, v *hcl.Value) {
		var values []string
		stringList(&values).set(d, v)
		w.HTTP.Header[http.CanonicalHeaderKey(key)] = values
	}
	handlerType := "" // ignored: the other keys imply it
	return table{
		"type": text(&w.Type), "key": text(&w.Key), "prefix": text(&w.Prefix), "service": text(&w.Service),
		"tag":         stringOrList(tag, listOf(tag)),
		"passingonly": boolean(&w.PassingOnly), "state": text(&w.State),
		"name": text(&w.Event), "filter": text(&w.Filter),
		"stale": boolean(&w.Stale), "token": secret(text(&w.Token)), "datacenter": text(&w.Datacenter),
		"args": command, "handler": command, "handler_type": text(&handlerType),
		"http_handler_config": object(table{
			"path": secret(text(&w.HTTP.URL)), "method": text(&w.HTTP.Method), "timeout": duration(&w.HTTP.Timeout),
			"tls_skip_verify": boolean(&w.HTTP.SkipVerify),
			"header":          secret(mapSetting("pairs of lists", header)),
		}),
	}
}
