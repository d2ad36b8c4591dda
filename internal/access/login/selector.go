package login

import (
	"fmt"
	"strings"

	"praetor/api/filter"
)

// MatchesSelector reports whether the claims that m returned match the selector of a binding
// rule. An empty selector matches all claims.
//
//	value.team == ops           a missing claim is treated as empty
//	"nomad_service" in value    the token has that claim
//	value.taem == ops           an error: m does not map any claim to that name
func MatchesSelector(m Method, selector string, claims Claims) (bool, error) {
	if selector == "" {
		return true, nil
	}
	schema := filter.Schema[Claims]{}
	if _, ok := m.(*kubernetes); ok {
		addGroup(schema, "serviceaccount", m.Example().Values, values, filter.Text(filter.Itself))
	} else {
		addGroup(schema, "value", m.Example().Values, values, filter.Text(filter.Itself))
		addGroup(schema, "list", m.Example().Lists, lists, filter.Texts(func(l []string) []string { return l }))
	}
	matches, err := filter.New(selector, schema)
	if err != nil {
		return false, fmt.Errorf("Selector %w", err)
	}
	return matches(claims), nil
}

func values(c Claims) map[string]string  { return c.Values }
func lists(c Claims) map[string][]string { return c.Lists }

// addGroup adds the claims named "group.KEY" to a schema, as a map with the keys of example.
func addGroup[V any](schema filter.Schema[Claims], group string, example map[string]V,
	get func(Claims) map[string]V, value filter.Field[V]) {
	var keys []string
	for name := range example {
		keys = append(keys, strings.TrimPrefix(name, group+"."))
	}
	schema[group] = filter.Sparse(func(c Claims) map[string]V {
		byKey := map[string]V{}
		for name, v := range get(c) {
			byKey[strings.TrimPrefix(name, group+".")] = v
		}
		return byKey
	}, keys, value)
}
