package config

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/lib/hcl"
	"praetor/internal/lib/redact"
	"praetor/internal/lib/spelling"
	"praetor/internal/lib/textfile"
)

// Package api parses the fields of services and checks, both in files and in requests.
// The code in this file passes the fields to package api one at a time, so that each
// error has a position.

// parsedService is a service definition as read from a file.
type parsedService struct {
	def         api.ServiceDefinition
	token       string
	checks      []parsedCheck // parallel to def.Checks
	extraChecks []parsedCheck // from "checks"; appended after those from "check"
}

// parsedCheck is a check definition as read from a file.
type parsedCheck struct {
	def   api.CheckDefinition
	token string
	err   error // why the check is unusable
}

// withKeys adds the space-separated keys to t, all with setting s, and returns t. Keys
// without a setter are parsed by package api, and are listed only for the manual,
// spelling suggestions and secret masking.
func (t table) withKeys(s Setting, keys string) table {
	for key := range strings.FieldsSeq(keys) {
		t[key] = s
	}
	return t
}

func serviceKeys(service *parsedService) table {
	appendTo := func(list *[]parsedCheck) Setting {
		return Setting{Form: "object", set: func(d *decoder, v *hcl.Value) {
			if v.Kind == hcl.Object && isBlank(v) || isNull(v) {
				d.warn(v.Offset, "is empty, so no check is defined")
			} else if c, ok := readCheck(d, v); ok {
				*list = append(*list, c)
			}
		}}
	}
	return table{
		"tags":                {Form: "list of strings"},
		"port":                {Form: "integer"},
		"meta":                {Form: "pairs of strings"},
		"weights":             {Form: "object", Keys: table{}.withKeys(Setting{Form: "integer"}, "passing warning")},
		"tagged_addresses":    {Form: "pairs of addresses"},
		"enable_tag_override": {Form: "boolean"},
		"check":               oneOrMore(appendTo(&service.checks)),
		"checks":              listOf(appendTo(&service.extraChecks)),
		"token":               secret(text(&service.token)),
		"socket_path":         unsupported("services support only an address and a port"),
		"ports":               unsupported("a service can have only one port"),
	}.withKeys(Setting{Form: "string"}, "id name address kind").
		withKeys(unsupported(noTenant), "namespace partition locality").
		withKeys(unsupported(noMesh), "connect proxy proxy_destination native")
}

func checkKeys(check *parsedCheck) table {
	const noOSService = "os_service checks are not supported: use args with a command that queries the service manager"
	return table{
		"header":     secret(Setting{Form: "pairs of lists"}),
		"token":      secret(text(&check.token)),
		"proxy_http": unsupported(noMesh),
		"os_service": {IgnoredBecause: noOSService, set: func(_ *decoder, v *hcl.Value) {
			if v.True || v.Kind != hcl.Bool && !isBlank(v) { // ignore a blank value: some clients send every key
				check.err = errors.New(noOSService)
			}
		}},
	}.withKeys(Setting{Form: "string"}, `id check_id name notes service_id status http tcp udp grpc h2ping
			alias_service alias_node method tls_server_name docker_container_id shell`).
		withKeys(secret(Setting{Form: "string"}), "script body").
		withKeys(secret(Setting{Form: "list of strings"}), "args script_args").
		withKeys(Setting{Form: "boolean"}, "tls_skip_verify grpc_use_tls h2ping_use_tls tcp_use_tls disable_redirects").
		withKeys(Setting{Form: "duration"}, "ttl interval timeout deregister_critical_service_after").
		withKeys(Setting{Form: "integer"},
			"success_before_passing failures_before_warning failures_before_critical output_max_size").
		withKeys(unsupported(noTenant), "namespace partition")
}

func readService(d *decoder, v *hcl.Value) (r parsedService, ok bool) {
	mergeCheckLists(mergeBlocks(v))
	if slices.ContainsFunc(mergeBlocks(v).Members, func(m hcl.Member) bool { return foldKey(m.Key) == "weights" }) {
		r.def.Weights = &catalog.Weights{Passing: 1, Warning: 1} // as in Consul, a file may set only one of them
	}
	ok = d.definition(v, &r.def, serviceKeys(&r))
	r.checks = append(r.checks, r.extraChecks...)
	for _, c := range r.checks {
		r.def.Checks = append(r.def.Checks, c.def)
	}
	return r, ok
}

// mergeCheckLists concatenates check lists that a service defines under the same key.
// If only the last list were used, the service could appear healthy while the other
// checks fail.
func mergeCheckLists(service *hcl.Value) {
	first := map[string]*hcl.Value{}
	service.Members = slices.DeleteFunc(service.Members, func(m hcl.Member) bool {
		key := foldKey(m.Key)
		if m.Value.Kind != hcl.List || key != "check" && key != "checks" {
			return false
		}
		list, seen := first[key]
		if seen {
			list.Items = append(list.Items, m.Value.Items...)
		} else {
			first[key] = m.Value
		}
		return seen
	})
}

func readCheck(d *decoder, v *hcl.Value) (r parsedCheck, ok bool) {
	ok = d.definition(v, &r.def, checkKeys(&r))
	return r, ok
}

// definition decodes the object v into def and reports whether it succeeded. A field
// that has a setter in t is stored by that setter. Any other field that def recognizes
// is stored by def.UnmarshalJSON.
func (d *decoder) definition(v *hcl.Value, def json.Unmarshaler, t table) bool {
	for _, m := range mergeBlocks(v).Members {
		key, listed := t.find(m.Key)
		if !listed && setField(def, m.Key, &hcl.Value{}) == nil {
			// test whether def knows the key; a null value changes nothing
			// The key is not in t, so assume that its value may be a secret.
			key, t[m.Key] = m.Key, Setting{secret: true}
		}
		if s, ok := t[key]; ok && (s.set == nil || d.forAPI && s.IgnoredBecause != "") {
			s.set = func(d *decoder, v *hcl.Value) {
				if s.Form == "object" || strings.HasPrefix(s.Form, "pairs") {
					if v = mergeBlocks(v); v.Kind == hcl.List && isBlank(v) { // an empty list means zero blocks
						return
					}
				}
				// A bare number is in nanoseconds. If it is below a millisecond, the
				// unit was probably forgotten.
				if n, _ := strconv.ParseFloat(v.Text, 64); s.Form == "duration" && v.Kind == hcl.Number &&
					n != 0 && n < 1e6 && !d.forAPI {
					d.fail(v.Offset, "expected a duration with a unit, such as \"%ss\", found %v", v.Text, v)
				} else if err := setField(def, key, v); err != nil {
					d.fail(v.Offset, "%s", strings.TrimPrefix(err.Error(), key+": "))
				}
			}
			t[key] = s
		}
	}
	before := len(d.errs)
	d.object(v, t)
	return len(d.errs) == before
}

func setField(def json.Unmarshaler, key string, v *hcl.Value) error {
	b, err := json.Marshal(map[string]*hcl.Value{key: v})
	if err != nil {
		return err
	}
	return def.UnmarshalJSON(b)
}

// ReadServices returns the services defined in a file, for sending to an agent, and
// reports whether the file also defines checks outside of services. It ignores all
// other settings.
func ReadServices(name string) (services []api.ServiceDefinition, hasChecks bool, warnings []string, err error) {
	text, err := textfile.Read(name)
	if err != nil {
		return nil, false, nil, err
	}
	d := &decoder{source: source{name, text}, forAPI: true}
	tree, err := d.parse(extension(name) == ".hcl")
	if err != nil {
		return nil, false, nil, err
	}
	read := oneOrMore(Setting{Form: "object", set: func(d *decoder, v *hcl.Value) {
		r, _ := readService(d, v)
		services = append(services, r.def)
	}})
	for _, m := range mergeBlocks(tree).Members {
		key := foldKey(m.Key)
		// Suggest a key only if it is at most 2 edits away.
		switch suggestion := spelling.NearestWithin(2, key, []string{"service", "services"}, nil); {
		case isNull(m.Value):
		case key == "service" || key == "services":
			d.withKey(m.Key, func() { read.set(d, m.Value) })
		case key == "check" || key == "checks":
			hasChecks = true
		case suggestion != "":
			d.fail(m.Offset, "unknown key %q, did you mean %q?", m.Key, suggestion)
		}
	}
	for _, w := range d.warnings {
		warnings = append(warnings, redact.Text(w))
	}
	return services, hasChecks, warnings, errors.Join(d.errs...)
}
