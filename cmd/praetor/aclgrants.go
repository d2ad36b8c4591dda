package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"praetor/api/client"
)

// listOption collects the flags that modify one list in a token or role.
type listOption[T any] struct {
	values   []T  // from -NAME; they replace the list
	appended []T  // from -append-NAME; they are added to the list
	merge    bool // from a -merge- flag; values are added instead of replacing the list
}

// define defines a repeatable flag. If withAppend is true, it also defines
// -append-NAME.
func (l *listOption[T]) define(fs *flag.FlagSet, withAppend bool, name, usage string, parse func(string) (T, error)) {
	appendTo := func(list *[]T) func(string) error {
		return func(s string) error {
			if s == "" {
				return errors.New("the value is empty")
			}
			v, err := parse(s)
			*list = append(*list, v)
			return err
		}
	}
	fs.Func(name, usage, appendTo(&l.values))
	if withAppend {
		fs.Func("append-"+name, "", appendTo(&l.appended))
	}
}

// apply updates list from the flags. If none were set, list is unchanged. If
// alwaysMerge is true, apply behaves as if the -merge- flag were set.
func (l *listOption[T]) apply(list *[]T, alwaysMerge bool) error {
	if l.values != nil && l.appended != nil {
		return usageError("cannot combine an option that replaces a list with its -append- form")
	}
	if l.values != nil && !alwaysMerge && !l.merge {
		*list = nil
	}
	for _, v := range slices.Concat(l.values, l.appended) {
		if !slices.ContainsFunc(*list, func(old T) bool { return reflect.DeepEqual(old, v) }) {
			*list = append(*list, v)
		}
	}
	return nil
}

// linkFlags defines the flags that attach policies or roles.
func linkFlags[T any](fs *flag.FlagSet, k aclKind[T], withAppend bool, l *listOption[client.Link]) {
	l.define(fs, withAppend, k.subcommand+"-id", "`ID` or unique ID prefix of a "+k.subcommand+
		" to attach", func(s string) (client.Link, error) { return client.Link{ID: s}, nil })
	l.define(fs, withAppend, k.subcommand+"-name", "`name` of a "+k.subcommand+
		" to attach", func(s string) (client.Link, error) { return client.Link{Name: s}, nil })
}

// resolveLinks expands the ID prefixes in links to full IDs.
func (k aclKind[T]) resolveLinks(ctx context.Context, c *invocation, links []client.Link) (err error) {
	for i := 0; i < len(links) && err == nil; i++ {
		if links[i].ID != "" {
			links[i].ID, err = k.resolveID(ctx, c, links[i].ID)
		}
	}
	return err
}

// grantOptions holds the flags that tokens and roles have in common.
type grantOptions struct {
	policies  listOption[client.Link]
	services  listOption[client.ServiceIdentity]
	nodes     listOption[client.NodeIdentity]
	templates listOption[client.TemplatedPolicy]
	variables client.TemplateVariables
}

func grantFlags(fs *flag.FlagSet, withAppend bool) *grantOptions {
	o := new(grantOptions)
	linkFlags(fs, policyKind, withAppend, &o.policies)
	o.services.define(fs, withAppend, "service-identity", "grant the permissions of a service, as `NAME[:DC,DC]`",
		parseServiceIdentity)
	o.nodes.define(fs, withAppend, "node-identity", "grant the permissions of an agent, as `NODE:DC`",
		parseNodeIdentity)
	o.templates.define(fs, withAppend, "templated-policy", "`name` of a policy template to attach, such as builtin/dns",
		func(s string) (client.TemplatedPolicy, error) {
			return client.TemplatedPolicy{TemplateName: s}, nil
		})
	variableFlag(fs, "var", ":", &o.variables)
	return o
}

func (o *grantOptions) apply(ctx context.Context, c *invocation, g *client.Grants, alwaysMerge bool) error {
	if t := &o.templates; o.variables.Name != "" {
		switch {
		case len(t.values)+len(t.appended) != 1:
			return usageError("-var requires exactly one -templated-policy")
		case t.values != nil:
			t.values[0].TemplateVariables = o.variables
		default:
			t.appended[0].TemplateVariables = o.variables
		}
	}
	err := cmp.Or(
		o.policies.apply(&g.Policies, alwaysMerge), o.services.apply(&g.ServiceIdentities, alwaysMerge),
		o.nodes.apply(&g.NodeIdentities, alwaysMerge), o.templates.apply(&g.TemplatedPolicies, alwaysMerge),
	)
	if err != nil {
		return err
	}
	return policyKind.resolveLinks(ctx, c, g.Policies)
}

func parseServiceIdentity(s string) (client.ServiceIdentity, error) {
	name, list, hasDatacenters := strings.Cut(s, ":")
	i := client.ServiceIdentity{ServiceName: name}
	if hasDatacenters {
		i.Datacenters = strings.Split(list, ",")
	}
	if strings.Contains(list, ":") || slices.Contains(i.Datacenters, "") {
		return i, errors.New("expected NAME or NAME:DC,DC")
	}
	return i, nil
}

func parseNodeIdentity(s string) (client.NodeIdentity, error) {
	name, dc, _ := strings.Cut(s, ":")
	if dc == "" || strings.ContainsAny(dc, ":,") {
		return client.NodeIdentity{}, errors.New("expected NODE:DC")
	}
	return client.NodeIdentity{NodeName: name, Datacenter: dc}, nil
}

// variableFlag defines the flag that sets "name", the only template variable.
func variableFlag(fs *flag.FlagSet, flagName, separator string, v *client.TemplateVariables) {
	fs.Func(flagName, "template variable, as `name"+separator+"VALUE`", func(s string) error {
		key, value, _ := strings.Cut(s, separator)
		if !strings.EqualFold(key, "name") || value == "" || v.Name != "" {
			return fmt.Errorf("expected name%sVALUE, at most once", separator)
		}
		v.Name = value
		return nil
	})
}

// addGrants adds the policies, roles, identities and templates of a token or role.
func (b *textBlock) addGrants(g client.Grants, roles []client.Link) {
	link := func(l client.Link) string { return l.ID + " - " + l.Name }
	scope := func(datacenters []string) string {
		return " (Datacenters: " + cmp.Or(strings.Join(datacenters, ", "), "all") + ")"
	}
	b.addList("Policies", mapToStrings(g.Policies, link))
	b.addList("Roles", mapToStrings(roles, link))
	b.addList("Service Identities", mapToStrings(g.ServiceIdentities, func(i client.ServiceIdentity) string {
		return i.ServiceName + scope(i.Datacenters)
	}))
	b.addList("Node Identities", mapToStrings(g.NodeIdentities, func(i client.NodeIdentity) string {
		return i.NodeName + " (Datacenter: " + i.Datacenter + ")"
	}))
	b.addList("Templated Policies", mapToStrings(g.TemplatedPolicies, func(t client.TemplatedPolicy) string {
		return strings.TrimSpace(t.TemplateName+" "+t.TemplateVariables.Name) + scope(t.Datacenters)
	}))
}
