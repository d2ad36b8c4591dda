package apitypes

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/lib/redact"
)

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
	err := DecodeFields(b, r, Fields{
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
	return DecodeFields(b, s, keptFieldTargets(&s.Meta), Fields{
		"CreateIndex": nil, "ContentHash": nil, "Datacenter": nil,
	})
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (c *CatalogCheckBody) UnmarshalJSON(b []byte) error {
	return DecodeFields(b, c, Fields{
		"Definition":  (*externalDefinition)(&c.Definition),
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
	return DecodeFields(b, d, Fields{"Address": nil})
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
	err := DecodeFields(b, d, keptFieldTargets(&d.Meta), Fields{
		"Check": (*checkList)(&first), "Checks": (*checkList)(&d.Checks),
		"Port": &lenientValue{&d.Port}, "Meta": &lenientValue{&d.Meta}, "TaggedAddresses": &lenientValue{&d.TaggedAddresses},
		"Weights":        &lenientValue{&d.Weights},
		"ServiceWeights": &lenientValue{&d.Weights}, // the spelling of Java clients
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
	return DecodeFields(b, d, Fields{
		"CheckID": &d.ID, "ScriptArgs": &d.Args,
		"Header": &lenientValue{&d.Header}, "OutputMaxSize": &lenientValue{&d.OutputMaxSize},
		"SuccessBeforePassing":   &lenientValue{&d.SuccessBeforePassing},
		"FailuresBeforeWarning":  &lenientValue{&d.FailuresBeforeWarning},
		"FailuresBeforeCritical": &lenientValue{&d.FailuresBeforeCritical},
		"OSService":              Absent,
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

// lenientValue reads a value into target, also in the forms that templates and
// converters from HCL write: 80.0 for 80, and a list of one object for the object.
type lenientValue struct{ target any }

func (l *lenientValue) UnmarshalJSON(b []byte) error {
	var v any
	if err := json.Unmarshal(b, &v); err != nil {
		return err
	}
	b, err := json.Marshal(unwrapSingletons(v))
	if err != nil {
		return err
	}
	return decodeValue(b, l.target)
}

// unwrapSingletons replaces each list of one object by that object.
func unwrapSingletons(v any) any {
	switch v := v.(type) {
	case []any:
		if len(v) == 1 && reflect.ValueOf(v[0]).Kind() == reflect.Map {
			return unwrapSingletons(v[0])
		}
	case map[string]any:
		for key := range v {
			v[key] = unwrapSingletons(v[key])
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

// CheckUpdate is the body of PUT /v1/agent/check/update.
type CheckUpdate struct{ Status, Output string }

// UnmarshalJSON accepts every spelling that Consul accepts.
func (u *CheckUpdate) UnmarshalJSON(b []byte) error {
	return DecodeFields(b, u)
}

// externalDefinition is the definition of a check that a monitor outside of the cluster
// runs, as a JSON object. An empty object is "". It is stored for the monitor,
// but one that Consul's Go client could not read would hide every answer that
// it is in. So the fields that Consul has must have Consul's types, and are
// written as Consul writes them. Others are kept as they are.
type externalDefinition string

// externalFields are the fields that Consul has.
type externalFields struct {
	Probe
	Schedule
	OSService   string `json:",omitempty"`
	SessionName string `json:",omitempty"`
}

// UnmarshalJSON reads an object or null.
func (d *externalDefinition) UnmarshalJSON(b []byte) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(b, &fields); err != nil {
		return fmt.Errorf("expected an object, got %.40s", redact.Strict(string(b)))
	}
	var typed externalFields
	o := object{v: reflect.ValueOf(&typed).Elem()}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		target, known := o.find(strings.TrimSuffix(name, "Duration")) // "IntervalDuration" is "Interval"
		if !known {
			continue
		}
		if err := json.Unmarshal(fields[name], target); err != nil && target != nil {
			return wrapFieldError(name, err)
		}
		delete(fields, name)
	}
	known, err := json.Marshal(typed)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(known, &fields); err != nil {
		return err
	}
	if len(fields) == 0 {
		return nil
	}
	encoded, err := json.Marshal(fields)
	*d = externalDefinition(encoded)
	return err
}

// CheckType returns the Type of a check with this definition, or "".
func CheckType(definition string) string {
	var f externalFields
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
