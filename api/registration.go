package api

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/apitypes"
)

// uuidPattern matches a UUID (RFC 9562 section 4).
var uuidPattern = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

// toRegistration converts a request body to a catalog registration and fills in
// defaults. It rejects input that the catalog would always reject, before it reaches
// the Raft log. It calls warn for input that has no effect.
func toRegistration(r *CatalogRegistration, datacenter string, warn func(...string)) (catalog.Registration, error) {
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
	if r.ID != "" && !uuidPattern.MatchString(r.ID) {
		return reg, Invalidf("Bad node ID %.40q: expected a UUID such as 2d9b3e6c-7a4f-4c1e-9d52-0b6f8e1a7c33, or no ID", r.ID)
	}
	if s := r.Service; s != nil && r.SkipNodeUpdate && r.Address == "" {
		reg.Node.Address = s.Address // used only for a new node; an existing node keeps its address
	}
	if r.Address == "" && !r.SkipNodeUpdate {
		return reg, Invalidf("Must provide address: the field Address is missing or empty, and SkipNodeUpdate is not set")
	}
	if err := cmp.Or(checkSingleLine("Address", r.Address), checkMeta(r.NodeMeta)); err != nil {
		return reg, err
	}
	if s := r.Service; s != nil {
		if s.Service == "" {
			return reg, Invalidf("Must provide service name: the field Service.Service is missing or empty")
		}
		if err := cmp.Or(checkPort(s.Port), checkAddresses(s.Address, s.TaggedAddresses),
			checkMeta(s.Meta)); err != nil {
			return reg, err
		}
		reg.Service = (*catalog.Service)(r.Service)
	}
	reg.Checks = slices.Grow(reg.Checks, len(r.Checks))
	for _, c := range r.Checks {
		if c.CheckID == "" && c.Name == "" {
			return reg, Invalidf("Must provide check ID: the fields CheckID and Name of a check are missing or empty")
		}
		if err := checkMultiline("Notes", c.Notes); err != nil {
			return reg, err
		}
		if err := normalizeStatus(&c.Status); err != nil {
			warn(err.Error() + "; treating it as critical")
			c.Status = catalog.Critical
		}
		c.Output, c.Type = truncateOutput(c.Output), cmp.Or(c.Type, apitypes.CheckType(c.Definition))
		reg.Checks = append(reg.Checks, catalog.Check(c))
	}
	reg = reg.Normalize()
	return reg, invalid(reg.Validate())
}

// validateServiceDefinition rejects a definition that no agent would accept. The agent
// performs the remaining checks.
func validateServiceDefinition(d *ServiceDefinition) error {
	if d.Name == "" {
		return Invalidf("Missing service name: the field Name is missing or empty")
	}
	err := cmp.Or(checkPort(d.Port), checkAddresses(d.Address, d.TaggedAddresses), checkMeta(d.Meta))
	for i := range d.Checks {
		err = cmp.Or(err, normalizeStatus(&d.Checks[i].Status), checkMultiline("Notes", d.Checks[i].Notes))
	}
	return err
}

func validateCheckDefinition(d *CheckDefinition) error {
	if d.Name == "" && d.ID == "" {
		return Invalidf("Missing check name: the field Name is missing or empty")
	}
	return cmp.Or(normalizeStatus(&d.Status), checkMultiline("Notes", d.Notes))
}

func checkPort(port int) error {
	if port < 0 || port > 65535 {
		return Invalidf("Invalid port %d: expected 0 to 65535", port)
	}
	return nil
}

// normalizeStatus converts *status to lowercase and rejects unknown values. An empty
// status selects the default.
func normalizeStatus(status *string) error {
	switch lower := strings.ToLower(*status); lower {
	case "", catalog.Passing, catalog.Warning, catalog.Critical:
		*status = lower
		return nil
	}
	return Invalidf("Invalid check status %.40q: expected passing, warning or critical", *status)
}
