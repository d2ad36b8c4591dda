package api

import (
	"cmp"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"praetor/catalog"
)

// uuidForm matches a UUID (RFC 9562 section 4).
var uuidForm = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

// CatalogRegistration is the body of PUT /v1/catalog/register.
type CatalogRegistration struct {
	ID              string `json:",omitempty"` // of the node, a UUID
	Node            string
	Address         string
	Datacenter      string            `json:",omitempty"` // "" means the agent's
	TaggedAddresses map[string]string `json:",omitempty"`
	NodeMeta        map[string]string `json:",omitempty"`
	SkipNodeUpdate  bool              `json:",omitempty"`
	Service         *CatalogServiceBody
	Checks          []CatalogCheckBody `json:",omitempty"` // Check and Checks of the body
}

// CatalogServiceBody is the Service of a CatalogRegistration.
type CatalogServiceBody catalog.Service

// CatalogCheckBody is a check of a CatalogRegistration. It is the result of a
// check, not a definition: no agent runs it.
type CatalogCheckBody catalog.Check

// CatalogDeregistration is the body of PUT /v1/catalog/deregister. If neither
// ServiceID nor CheckID is set, it removes the whole node.
type CatalogDeregistration struct {
	Node       string
	Datacenter string `json:",omitempty"`
	ServiceID  string `json:",omitempty"`
	CheckID    string `json:",omitempty"`
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (r *CatalogRegistration) UnmarshalJSON(b []byte) error {
	var check *CatalogCheckBody
	err := decodeFields(b, r, fields{
		"Check":    &check,
		"Locality": nil, "CreateIndex": nil, "ModifyIndex": nil,
	})
	if check != nil {
		r.Checks = append([]CatalogCheckBody{*check}, r.Checks...)
	}
	return err
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (s *CatalogServiceBody) UnmarshalJSON(b []byte) error {
	return decodeFields(b, s, intoMeta(&s.Meta), fields{
		"CreateIndex": nil, "ContentHash": nil, "Datacenter": nil,
	})
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (c *CatalogCheckBody) UnmarshalJSON(b []byte) error {
	return decodeFields(b, c, fields{
		"Definition":  (*monitored)(&c.Definition),
		"CreateIndex": nil, "ServiceName": nil, "ServiceTags": nil, "ExposedPort": nil,
		// A Java client also sends the fields of a definition for an agent.
		"ID": nil, "Script": nil, "HTTP": nil, "TCP": nil, "TTL": nil, "DeregisterCriticalServiceAfter": nil,
	})
}

// MarshalJSON writes Definition as the JSON object that it contains.
func (c CatalogCheckBody) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		catalog.Check
		Definition json.RawMessage `json:",omitempty"`
	}{catalog.Check(c), json.RawMessage(c.Definition)})
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (d *CatalogDeregistration) UnmarshalJSON(b []byte) error {
	return decodeFields(b, d, fields{"Address": nil})
}

// registration returns the registration for the catalog, with defaults for what
// was left out. What the catalog would refuse in every state is refused here,
// before it gets into the log.
//
// warn is told what has no effect.
func (r *CatalogRegistration) registration(datacenter string, warn func(string)) (catalog.Registration, error) {
	reg := catalog.Registration{
		Node: catalog.Node{
			ID: r.ID, Node: r.Node, Address: r.Address, Datacenter: datacenter,
			TaggedAddresses: r.TaggedAddresses, Meta: r.NodeMeta,
		},
		SkipNodeUpdate: r.SkipNodeUpdate,
	}
	if r.Node == "" {
		return reg, Invalidf("Must provide node: the field Node is missing or empty")
	}
	if r.ID != "" && !uuidForm.MatchString(r.ID) {
		return reg, Invalidf("Bad node ID %.40q: expected a UUID such as 2d9b3e6c-7a4f-4c1e-9d52-0b6f8e1a7c33, or none", r.ID)
	}
	if s := r.Service; s != nil && r.SkipNodeUpdate && r.Address == "" {
		reg.Node.Address = s.Address // for a node that is not registered yet; another one keeps its own
	}
	if r.Address == "" && !r.SkipNodeUpdate {
		return reg, Invalidf("Must provide address: the field Address is missing or empty, and SkipNodeUpdate is not set")
	}
	if err := cmp.Or(checkLine("Address", r.Address), checkMeta(r.NodeMeta)); err != nil {
		return reg, err
	}
	if s := r.Service; s != nil {
		if s.Service == "" {
			return reg, Invalidf("Must provide service name: the field Service.Service is missing or empty")
		}
		if err := cmp.Or(checkPort(s.Port), checkAddresses(s.Address, s.TaggedAddresses), checkMeta(s.Meta)); err != nil {
			return reg, err
		}
		reg.Service = (*catalog.Service)(r.Service)
	}
	for _, c := range r.Checks {
		if c.CheckID == "" && c.Name == "" {
			return reg, Invalidf("Must provide check ID: the fields CheckID and Name of a check are missing or empty")
		}
		if err := checkLines("Notes", c.Notes); err != nil {
			return reg, err
		}
		if err := checkStatus(&c.Status); err != nil {
			warn(err.Error() + "; it counts as critical")
			c.Status = catalog.Critical
		}
		c.Output, c.Type = clip(c.Output), cmp.Or(c.Type, monitored(c.Definition).kind())
		reg.Checks = append(reg.Checks, catalog.Check(c))
	}
	reg = reg.Normalize()
	if err := reg.Validate(); err != nil {
		return reg, Invalidf("%v", err)
	}
	return reg, nil
}

// ServiceDefinition is a service as it is registered with an agent: the body of
// PUT /v1/agent/service/register.
type ServiceDefinition struct {
	Kind              string `json:",omitempty"`
	ID                string `json:",omitempty"` // "" means Name
	Name              string
	Tags              []string                          `json:",omitempty"`
	Address           string                            `json:",omitempty"` // "" means the node's
	TaggedAddresses   map[string]catalog.ServiceAddress `json:",omitempty"`
	Meta              map[string]string                 `json:",omitempty"`
	Port              int                               `json:",omitempty"`
	Weights           *catalog.Weights                  `json:",omitempty"` // nil means 1 and 1
	EnableTagOverride bool                              `json:",omitempty"`
	Checks            []CheckDefinition                 `json:",omitempty"` // Check and Checks of the body
}

// CheckDefinition is a health check as it is registered with an agent: the body
// of PUT /v1/agent/check/register.
type CheckDefinition struct {
	ID        string `json:",omitempty"` // "" means Name, or an ID made from the service's
	Name      string `json:",omitempty"`
	Notes     string `json:",omitempty"`
	ServiceID string `json:",omitempty"` // "" for a check of the node
	Status    string `json:",omitempty"` // until the first result; "" means critical
	Probe
	Schedule
	Thresholds
	OutputMaxSize int `json:",omitempty"` // how many bytes of the output are kept; 0 means the default
}

// Probe is how a check finds out the status. Exactly one of TTL (in Schedule),
// Script, Args, HTTP, TCP, UDP, GRPC, H2PING and AliasService is set. AliasNode
// may stand beside AliasService, or in its place.
type Probe struct {
	Script        string              `json:",omitempty"`                  // a command line for the shell, as in Consul's first versions
	Args          []string            `json:",omitempty"`                  // a command, run without a shell
	Container     string              `json:"DockerContainerID,omitempty"` // the container in which Args or Script run
	Shell         string              `json:",omitempty"`                  // for a Script in a container; "" means /bin/sh
	HTTP          string              `json:",omitempty"`                  // a URL
	Method        string              `json:",omitempty"`
	Header        map[string][]string `json:",omitempty"`
	Body          string              `json:",omitempty"`
	NoRedirect    bool                `json:"DisableRedirects,omitempty"` // the redirect itself is the result; it is not followed
	TCP           string              `json:",omitempty"`                 // host:port
	TCPUseTLS     bool                `json:",omitempty"`
	UDP           string              `json:",omitempty"` // host:port
	GRPC          string              `json:",omitempty"` // host:port[/service]
	GRPCUseTLS    bool                `json:",omitempty"`
	H2PING        string              `json:",omitempty"` // host:port
	H2PingUseTLS  *bool               `json:",omitempty"` // nil means true
	TLSServerName string              `json:",omitempty"`
	TLSSkipVerify bool                `json:",omitempty"`
	AliasNode     string              `json:",omitempty"`
	AliasService  string              `json:",omitempty"`
}

// Schedule is when a check runs or, for a TTL check, when a report is due.
type Schedule struct {
	Interval                       Duration `json:",omitzero"`
	Timeout                        Duration `json:",omitzero"`
	TTL                            Duration `json:",omitzero"`
	DeregisterCriticalServiceAfter Duration `json:",omitzero"`
}

// Thresholds are how many equal results in a row change the status.
type Thresholds struct {
	SuccessBeforePassing   int `json:",omitempty"`
	FailuresBeforeWarning  int `json:",omitempty"`
	FailuresBeforeCritical int `json:",omitempty"`
}

// UnmarshalJSON accepts every spelling that Consul accepts. It also reads the
// services of configuration files, one field at a time, so it keeps the fields
// that b does not have.
func (d *ServiceDefinition) UnmarshalJSON(b []byte) error {
	var first []CheckDefinition
	err := decodeFields(b, d, intoMeta(&d.Meta), fields{
		"Check": (*checkList)(&first), "Checks": (*checkList)(&d.Checks),
		"Port": &generated{&d.Port}, "Meta": &generated{&d.Meta}, "TaggedAddresses": &generated{&d.TaggedAddresses},
		"Weights":        &generated{&d.Weights},
		"ServiceWeights": &generated{&d.Weights}, // the spelling of Java clients
		// Clients send these back with a service that they have read.
		"Service": nil, "Datacenter": nil, "ContentHash": nil, "CreateIndex": nil, "ModifyIndex": nil,
		"ProxyDestination": nil, "Native": nil, // from the first versions of the service mesh
	})
	// Some clients send an empty check with a service that has none.
	d.Checks = slices.DeleteFunc(append(first, d.Checks...), func(c CheckDefinition) bool { return reflect.ValueOf(c).IsZero() })
	return err
}

// UnmarshalJSON is like that of ServiceDefinition.
func (d *CheckDefinition) UnmarshalJSON(b []byte) error {
	return decodeFields(b, d, fields{
		"CheckID": &d.ID, "ScriptArgs": &d.Args,
		"Header": &generated{&d.Header}, "OutputMaxSize": &generated{&d.OutputMaxSize},
		"SuccessBeforePassing":   &generated{&d.SuccessBeforePassing},
		"FailuresBeforeWarning":  &generated{&d.FailuresBeforeWarning},
		"FailuresBeforeCritical": &generated{&d.FailuresBeforeCritical},
		"OSService":              absent,
		// Clients send these back with a check that they have read.
		"Node": nil, "Output": nil, "ServiceName": nil, "ServiceTags": nil, "Type": nil, "ExposedPort": nil,
		"Definition": nil, "CreateIndex": nil, "ModifyIndex": nil, "ProxyHTTP": nil,
	})
}

// checkList is a list of checks, or a single one.
type checkList []CheckDefinition

func (l *checkList) UnmarshalJSON(b []byte) error {
	if b[0] != '[' {
		b = slices.Concat([]byte("["), b, []byte("]"))
	}
	*l = nil
	return json.Unmarshal(b, (*[]CheckDefinition)(l))
}

// generated reads a value into target, also in the forms that templates and
// converters from HCL write: 80.0 for 80, and a list of one object for the object.
type generated struct{ target any }

func (g *generated) UnmarshalJSON(b []byte) error {
	var v any
	if err := json.Unmarshal(b, &v); err != nil {
		return err
	}
	b, err := json.Marshal(unwrapped(v))
	if err != nil {
		return err
	}
	return decodeValue(b, g.target)
}

// unwrapped replaces each list of one object by that object.
func unwrapped(v any) any {
	switch v := v.(type) {
	case []any:
		if len(v) == 1 && reflect.ValueOf(v[0]).Kind() == reflect.Map {
			return unwrapped(v[0])
		}
	case map[string]any:
		for key := range v {
			v[key] = unwrapped(v[key])
		}
	}
	return v
}

// Spec returns the service for the catalog. If the definition has no weights,
// they are zero.
func (d *ServiceDefinition) Spec() catalog.Service {
	s := catalog.Service{
		Kind: d.Kind, ID: d.ID, Service: d.Name, Tags: d.Tags, Address: d.Address,
		TaggedAddresses: d.TaggedAddresses, Meta: d.Meta, Port: d.Port, EnableTagOverride: d.EnableTagOverride,
	}
	if d.Weights != nil {
		s.Weights = *d.Weights
	}
	return s
}

// check refuses a definition that is wrong for every agent. The agent itself
// checks the rest.
func (d *ServiceDefinition) check() error {
	if d.Name == "" {
		return Invalidf("Missing service name: the field Name is missing or empty")
	}
	err := cmp.Or(checkPort(d.Port), checkAddresses(d.Address, d.TaggedAddresses), checkMeta(d.Meta))
	for i := range d.Checks {
		err = cmp.Or(err, checkStatus(&d.Checks[i].Status), checkLines("Notes", d.Checks[i].Notes))
	}
	return err
}

func (d *CheckDefinition) check() error {
	if d.Name == "" && d.ID == "" {
		return Invalidf("Missing check name: the field Name is missing or empty")
	}
	return cmp.Or(checkStatus(&d.Status), checkLines("Notes", d.Notes))
}

func checkPort(port int) error {
	if port < 0 || port > 65535 {
		return Invalidf("Invalid port %d: expected 0 to 65535", port)
	}
	return nil
}

// checkStatus turns a status to lower case, and refuses an unknown one. ""
// means the default.
func checkStatus(status *string) error {
	switch lower := strings.ToLower(*status); lower {
	case "", catalog.Passing, catalog.Warning, catalog.Critical:
		*status = lower
		return nil
	}
	return Invalidf("Invalid check status %.40q: expected passing, warning or critical", *status)
}
