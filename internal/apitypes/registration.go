package apitypes

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"praetor/catalog"
)

// CatalogRegistration is the body of PUT /v1/catalog/register.
type CatalogRegistration struct {
	ID              string `json:",omitempty"` // node ID, a UUID
	Node            string
	Address         string
	Datacenter      string            `json:",omitempty"` // defaults to the agent's datacenter
	TaggedAddresses map[string]string `json:",omitempty"`
	NodeMeta        map[string]string `json:",omitempty"`
	SkipNodeUpdate  bool              `json:",omitempty"`
	Service         *CatalogServiceBody
	Checks          []CatalogCheckBody `json:",omitempty"` // combines the body's Check and Checks
}

// CatalogServiceBody is the Service of a CatalogRegistration.
type CatalogServiceBody catalog.Service

// CatalogCheckBody is a check in a CatalogRegistration. It records a check's result
// rather than defining one, so no agent runs it.
type CatalogCheckBody catalog.Check

// CatalogDeregistration is the body of PUT /v1/catalog/deregister. If neither
// ServiceID nor CheckID is set, it removes the whole node.
type CatalogDeregistration struct {
	Node       string
	Datacenter string `json:",omitempty"`
	ServiceID  string `json:",omitempty"`
	CheckID    string `json:",omitempty"`
}

// UnmarshalJSON accepts the same field spellings as Consul.
func (r *CatalogRegistration) UnmarshalJSON(b []byte) error {
	var check *CatalogCheckBody
	err := DecodeFields(b, r, Fields{
		"Check":    &check,
		"Locality": nil, "CreateIndex": nil, "ModifyIndex": nil,
	})
	if check != nil {
		r.Checks = append([]CatalogCheckBody{*check}, r.Checks...)
	}
	return err
}

// UnmarshalJSON accepts the same field spellings as Consul.
func (s *CatalogServiceBody) UnmarshalJSON(b []byte) error {
	return DecodeFields(b, s, keptFieldTargets(&s.Meta), Fields{
		"CreateIndex": nil, "ContentHash": nil, "Datacenter": nil,
	})
}

// UnmarshalJSON accepts the same field spellings as Consul.
func (c *CatalogCheckBody) UnmarshalJSON(b []byte) error {
	return DecodeFields(b, c, Fields{"Definition": (*externalDefinition)(&c.Definition)}, unusedCatalogCheckFields)
}

var unusedCatalogCheckFields = Fields{
	"CreateIndex": nil, "ServiceName": nil, "ServiceTags": nil, "ExposedPort": nil,
	// One Java client also sends the fields of an agent check definition.
	"ID": nil, "Script": nil, "HTTP": nil, "TCP": nil, "TTL": nil, "DeregisterCriticalServiceAfter": nil,
}

// MarshalJSON encodes Definition as a JSON object rather than as a string.
func (c CatalogCheckBody) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		catalog.Check
		Definition json.RawMessage `json:",omitempty"`
	}{catalog.Check(c), json.RawMessage(c.Definition)})
}

// UnmarshalJSON accepts the same field spellings as Consul.
func (d *CatalogDeregistration) UnmarshalJSON(b []byte) error {
	return DecodeFields(b, d, Fields{"Address": nil})
}

// ServiceDefinition describes a service to register with an agent. It is the body of
// PUT /v1/agent/service/register.
type ServiceDefinition struct {
	Kind              string `json:",omitempty"`
	ID                string `json:",omitempty"` // defaults to Name
	Name              string
	Tags              []string                          `json:",omitempty"`
	Address           string                            `json:",omitempty"` // defaults to the node's address
	TaggedAddresses   map[string]catalog.ServiceAddress `json:",omitempty"`
	Meta              map[string]string                 `json:",omitempty"`
	Port              int                               `json:",omitempty"`
	Weights           *catalog.Weights                  `json:",omitempty"` // nil means both weights are 1
	EnableTagOverride bool                              `json:",omitempty"`
	Checks            []CheckDefinition                 `json:",omitempty"` // combines the body's Check and Checks
}

// CheckDefinition describes a health check to register with an agent. It is the body of
// PUT /v1/agent/check/register.
type CheckDefinition struct {
	ID        string `json:",omitempty"` // defaults to Name, or is derived from the service ID
	Name      string `json:",omitempty"`
	Notes     string `json:",omitempty"`
	ServiceID string `json:",omitempty"` // empty for a node check
	Status    string `json:",omitempty"` // initial status; defaults to critical
	Probe
	Schedule
	Thresholds
	OutputMaxSize int `json:",omitempty"` // bytes of output to store; 0 means the default
}

// Probe specifies how a check determines its status. Exactly one of TTL (in Schedule),
// Script, Args, HTTP, TCP, UDP, GRPC, H2PING and AliasService must be set. AliasNode
// may be used with or instead of AliasService.
type Probe struct {
	// a shell command line, as in early Consul versions
	Script    string   `json:",omitempty"`
	Args      []string `json:",omitempty"`                  // a command, run without a shell
	Container string   `json:"DockerContainerID,omitempty"` // the container in which Args or Script run
	// shell for a Script in a container; defaults to /bin/sh
	Shell  string              `json:",omitempty"`
	HTTP   string              `json:",omitempty"` // a URL
	Method string              `json:",omitempty"`
	Header map[string][]string `json:",omitempty"`
	Body   string              `json:",omitempty"`
	// treat a redirect as the result instead of following it
	NoRedirect    bool   `json:"DisableRedirects,omitempty"`
	TCP           string `json:",omitempty"` // host:port
	TCPUseTLS     bool   `json:",omitempty"`
	UDP           string `json:",omitempty"` // host:port
	GRPC          string `json:",omitempty"` // host:port[/service]
	GRPCUseTLS    bool   `json:",omitempty"`
	H2PING        string `json:",omitempty"` // host:port
	H2PingUseTLS  *bool  `json:",omitempty"` // nil means true
	TLSServerName string `json:",omitempty"`
	TLSSkipVerify bool   `json:",omitempty"`
	AliasNode     string `json:",omitempty"`
	AliasService  string `json:",omitempty"`
}

// Schedule specifies when a check runs or, for a TTL check, when an update is due.
type Schedule struct {
	Interval                       Duration `json:",omitzero"`
	Timeout                        Duration `json:",omitzero"`
	TTL                            Duration `json:",omitzero"`
	DeregisterCriticalServiceAfter Duration `json:",omitzero"`
}

// Thresholds specifies how many consecutive identical results are needed to change a
// check's status.
type Thresholds struct {
	SuccessBeforePassing   int `json:",omitempty"`
	FailuresBeforeWarning  int `json:",omitempty"`
	FailuresBeforeCritical int `json:",omitempty"`
}

// UnmarshalJSON accepts the same field spellings as Consul. It leaves fields that are
// missing from b unchanged, because services in configuration files are decoded one
// field at a time.
func (d *ServiceDefinition) UnmarshalJSON(b []byte) error {
	var singleCheck []CheckDefinition
	err := DecodeFields(b, d, keptFieldTargets(&d.Meta), Fields{
		"Check": (*checkList)(&singleCheck), "Checks": (*checkList)(&d.Checks),
		"ServiceWeights": &d.Weights, // the spelling that Java clients use
		// Clients send these back with a service that they have read.
		"Service": nil, "Datacenter": nil, "ContentHash": nil, "CreateIndex": nil, "ModifyIndex": nil,
		"ProxyDestination": nil, "Native": nil, // from early versions of the service mesh
	})
	// Some clients send an empty check for a service without checks.
	d.Checks = slices.DeleteFunc(slices.Insert(d.Checks, 0, singleCheck...), func(c CheckDefinition) bool {
		return reflect.ValueOf(&c).Elem().IsZero()
	})
	if len(d.Checks) == 0 {
		d.Checks = nil
	}
	return err
}

// UnmarshalJSON behaves like [ServiceDefinition.UnmarshalJSON].
func (d *CheckDefinition) UnmarshalJSON(b []byte) error {
	return DecodeFields(b, d, Fields{"CheckID": &d.ID, "ScriptArgs": &d.Args}, unusedCheckFields)
}

var unusedCheckFields = Fields{
	"OSService": Unsupported,
	// Clients send these back with a check that they have read.
	"Node": nil, "Output": nil, "ServiceName": nil, "ServiceTags": nil, "Type": nil, "ExposedPort": nil,
	"Definition": nil, "CreateIndex": nil, "ModifyIndex": nil, "ProxyHTTP": nil,
}

// checkList decodes either a list of checks or a single check.
type checkList []CheckDefinition

func (l *checkList) UnmarshalJSON(b []byte) error {
	if b[0] != '[' {
		b = slices.Concat([]byte("["), b, []byte("]"))
	}
	return decodeList(b, reflect.ValueOf(l).Elem())
}

// Spec converts the definition to a catalog service. The weights are zero if the
// definition has none.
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

// CheckUpdate is the body of PUT /v1/agent/check/update.
type CheckUpdate struct{ Status, Output string }

// UnmarshalJSON accepts the same field spellings as Consul.
func (u *CheckUpdate) UnmarshalJSON(b []byte) error {
	return DecodeFields(b, u)
}

// externalDefinition is the JSON definition of a check that an external monitor runs.
// An empty object is represented as "". Only the monitor uses the definition, but it
// appears in responses, and Consul's Go client rejects a whole response if it cannot
// decode one definition. Fields that Consul knows must therefore have Consul's types,
// and are rewritten in Consul's format. Other fields are stored unchanged.
type externalDefinition string

// externalFields holds the fields of an externalDefinition that Consul knows.
type externalFields struct {
	Probe
	Schedule
	OSService   string `json:",omitempty"`
	SessionName string `json:",omitempty"`
}

// UnmarshalJSON decodes an object or null.
func (d *externalDefinition) UnmarshalJSON(b []byte) error {
	if b[0] != '{' {
		return fmt.Errorf("expected an object, got %.40s", excerpt(b))
	}
	n, err := Count(b, MaxElements)
	if err != nil || n == 0 {
		return err
	}
	var typed externalFields
	dst, fields := decodeTarget{v: reflect.ValueOf(&typed).Elem()}, make([]rawField, 0, n)
	for quoted, value := range Elements(b) {
		name := unquote(quoted)
		key, target := dst.find(strings.TrimSuffix(name, "Duration")) // "IntervalDuration" is "Interval"
		if key == "" {
			fields = append(fields, rawField{quoted, value})
		} else if target != nil {
			if err := decodeValue(value, reflect.ValueOf(target).Elem()); err != nil {
				return wrapFieldError(name, err)
			}
		}
	}
	typedJSON, err := json.Marshal(&typed)
	if err != nil {
		return err
	}
	for quoted, value := range Elements(typedJSON) {
		fields = append(fields, rawField{quoted, value})
	}
	if len(fields) == 0 {
		return nil
	}
	slices.SortStableFunc(fields, func(f, g rawField) int { return bytes.Compare(f.name, g.name) })
	object := append(make([]byte, 0, len(b)+len(typedJSON)), '{')
	for i, f := range fields {
		if i+1 == len(fields) || !bytes.Equal(f.name, fields[i+1].name) { // the last value wins
			object = append(append(append(append(object, f.name...), ':'), f.value...), ',')
		}
	}
	object[len(object)-1] = '}'
	compact, err := json.Marshal(json.RawMessage(object))
	*d = externalDefinition(compact)
	return err
}

// A rawField is a field of a JSON object, with the name still quoted.
type rawField struct{ name, value []byte }

// CheckType returns the Type of a check with the given definition, or "" if it cannot
// be determined.
func CheckType(definition string) string {
	var f struct{ HTTP, TCP, UDP, GRPC string }
	switch {
	case definition == "" || json.Unmarshal([]byte(definition), &f) != nil:
	case f.HTTP != "":
		return "http"
	case f.TCP != "":
		return "tcp"
	case f.UDP != "":
		return "udp"
	case f.GRPC != "":
		return "grpc"
	}
	return ""
}
