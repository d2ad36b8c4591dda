package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"praetor/api/filter"
	"praetor/catalog"
	"praetor/internal/dev/testdepth"
)

// obvious is a filter that is evaluated over the JSON of an answer's element, as
// the table in the documentation says.
type obvious interface {
	holds(element any) bool
	text() string
}

type (
	both   struct{ a, b obvious }
	either struct{ a, b obvious }
	no     struct{ a obvious }
	claim  struct {
		path  []string
		op    string
		not   bool
		value string
	}
	each struct {
		all   bool
		path  []string
		names []string // of the element, or of its key and value
		inner obvious
	}
)

func (e both) holds(v any) bool   { return e.a.holds(v) && e.b.holds(v) }
func (e either) holds(v any) bool { return e.a.holds(v) || e.b.holds(v) }
func (e no) holds(v any) bool     { return !e.a.holds(v) }
func (e claim) holds(v any) bool  { return e.under(v, e.path) }

func (e both) text() string   { return "(" + e.a.text() + " and " + e.b.text() + ")" }
func (e either) text() string { return "(" + e.a.text() + " or " + e.b.text() + ")" }
func (e no) text() string     { return "not " + e.a.text() }

func (e each) text() string {
	word := "any "
	if e.all {
		word = "all "
	}
	return word + strings.Join(e.path, ".") + " as " + strings.Join(e.names, ", ") + " { " + e.inner.text() + " }"
}

// holds looks at each element as if it were a field of v, with its name.
func (e each) holds(v any) bool {
	at := v
	for _, name := range e.path {
		at = at.(map[string]any)[name]
	}
	holds := func(names ...any) bool {
		with := maps.Clone(v.(map[string]any))
		for i, name := range e.names {
			with[name] = names[i]
		}
		return e.inner.holds(with)
	}
	switch at := at.(type) {
	case []any:
		for i, element := range at {
			names := []any{float64(i), element}
			if holds(names[2-len(e.names):]...) != e.all {
				return !e.all
			}
		}
	case map[string]any:
		for key, value := range at {
			if holds(key, value) != e.all {
				return !e.all
			}
		}
	}
	return e.all
}

func (e claim) text() string {
	selector, value, not := strings.Join(e.path, "."), strconv.Quote(e.value), ""
	if e.not {
		not = "not "
	}
	switch {
	case e.op == "==" && e.not:
		return selector + " != " + value
	case e.op == "==":
		return selector + "==" + value
	case e.op == "in":
		return value + " " + not + "in " + selector
	case e.op == "empty":
		return selector + " is " + not + "empty"
	}
	return selector + " " + not + e.op + " " + value
}

func (e claim) under(v any, path []string) bool {
	switch v := v.(type) {
	case []any:
		if len(path) > 0 {
			for _, element := range v {
				if e.under(element, path) {
					return true
				}
			}
			return false
		}
	case map[string]any:
		if len(path) > 0 {
			below, there := v[path[0]]
			if !there {
				return (e.op == "empty") != e.not
			}
			return e.under(below, path[1:])
		}
	}
	return e.of(v) != e.not
}

// of is what the operator says of a value.
func (e claim) of(v any) bool {
	switch v := v.(type) {
	case string:
		return e.op == "==" && v == e.value || e.op == "empty" && v == "" ||
			(e.op == "in" || e.op == "contains") && strings.Contains(v, e.value) ||
			e.op == "matches" && regexp.MustCompile(e.value).MatchString(v)
	case float64, bool:
		return fmt.Sprint(v) == e.value
	case []any:
		for _, element := range v {
			if e.op != "empty" && element == e.value {
				return true
			}
		}
		return e.op == "empty" && len(v) == 0
	case map[string]any:
		_, there := v[e.value]
		return e.op != "empty" && there || e.op == "empty" && len(v) == 0
	}
	panic(fmt.Sprintf("no answer has a %T", v))
}

// What random filters are made of: selectors by the operators that they take.
var (
	textPaths = []string{"Node.Node", "Node.Address", "Node.Meta.k1", "Node.Meta.k2", "Service.ID", "Service.Kind", "Service.Meta.k1",
		"Service.TaggedAddresses.k1.Address", "Checks.Status", "Checks.Output", "Checks.Name"}
	groupPaths  = []string{"Node.Meta", "Service.Meta", "Service.TaggedAddresses", "Service.Tags", "Checks.ServiceTags"}
	numberPaths = []string{"Service.Port", "Service.Weights.Passing", "Service.TaggedAddresses.k2.Port"}
)

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func randomFilter(r *rand.Rand, depth int) obvious {
	if depth > 0 {
		switch r.IntN(6) {
		case 5:
			if depth > 1 { // any and all in each other, and no deeper
				return randomEach(r, depth)
			}
		case 0:
			return both{randomFilter(r, depth-1), randomFilter(r, depth-1)}
		case 1:
			return either{randomFilter(r, depth-1), randomFilter(r, depth-1)}
		case 2:
			return no{randomFilter(r, depth-1)}
		}
	}
	c := claim{not: r.IntN(2) == 0, value: randomText(r)}
	path := ""
	switch r.IntN(8) {
	case 0, 1, 2, 3:
		path, c.op = pick(r, textPaths...), pick(r, "==", "in", "contains", "matches", "empty")
	case 4, 5:
		path, c.op = pick(r, groupPaths...), pick(r, "in", "contains", "empty")
	case 6:
		path, c.op, c.value = pick(r, numberPaths...), "==", strconv.Itoa(r.IntN(3))
	case 7:
		path, c.op, c.value = "Service.EnableTagOverride", "==", pick(r, "true", "false")
	}
	c.path = strings.Split(path, ".")
	return c
}

func randomEach(r *rand.Rand, depth int) obvious {
	e := each{all: r.IntN(2) == 0}
	path := ""
	bound := claim{not: r.IntN(2) == 0, value: randomText(r), op: pick(r, "==", "in", "contains", "matches", "empty")}
	switch r.IntN(5) {
	case 0:
		path, e.names, bound.path = "Checks", []string{"c"}, []string{"c", pick(r, "Status", "Output", "Name")}
	case 1:
		path, e.names, bound.path = "Checks", []string{"i", "c"}, []string{"i"}
		bound.op, bound.value = "==", strconv.Itoa(r.IntN(3))
	case 2:
		path, e.names, bound.path = "Service.Tags", []string{"t"}, []string{"t"}
	case 3:
		path, e.names, bound.path = "Service.Meta", []string{"k"}, []string{"k"}
	case 4:
		path, e.names, bound.path = "Service.Meta", []string{"k", "v"}, []string{pick(r, "k", "v")}
	}
	e.path = strings.Split(path, ".")
	e.inner = both{bound, randomFilter(r, depth-1)}
	if r.IntN(2) == 0 {
		e.inner = either{bound, randomFilter(r, depth-1)}
	}
	if bound.path[0] == "c" && depth > 2 && r.IntN(2) == 0 {
		own := each{all: r.IntN(2) == 0, path: []string{"c", "ServiceTags"}, names: []string{"t"},
			inner: claim{path: []string{"t"}, op: "==", value: randomText(r)}}
		e.inner = either{bound, own}
	}
	return e
}

func randomText(r *rand.Rand) string { return pick(r, "", "a", "b", "ab", "k1", "k2", "passing", "^a") }

func randomMap[V any](r *rand.Rand, value func() V) map[string]V {
	m := map[string]V{}
	for range r.IntN(3) {
		m[pick(r, "k1", "k2", "k3")] = value()
	}
	return m
}

func randomInstance(r *rand.Rand) catalog.Instance {
	text := func() string { return randomText(r) }
	texts := func() (list []string) {
		for range r.IntN(3) {
			list = append(list, text())
		}
		return list
	}
	i := catalog.Instance{
		Node: &catalog.Node{Node: text(), Address: text(), Meta: randomMap(r, text)},
		Service: &catalog.Service{
			ID: text(), Kind: text(), Tags: texts(), Meta: randomMap(r, text), Port: r.IntN(3),
			Weights: catalog.Weights{Passing: r.IntN(3)}, EnableTagOverride: r.IntN(2) == 0,
			TaggedAddresses: randomMap(r, func() catalog.ServiceAddress { return catalog.ServiceAddress{Address: text(), Port: r.IntN(3)} }),
		},
	}
	for range r.IntN(3) {
		i.Checks = append(i.Checks, &catalog.Check{Name: text(), Status: text(), Output: text(), ServiceTags: texts()})
	}
	return i
}

// A filter keeps exactly the elements in whose JSON its words are true.
func TestFilterAgreesWithJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	held := 0
	rounds := testdepth.Pick(500, 4000, 20000)
	for range rounds {
		f, i := randomFilter(r, 3), randomInstance(r)
		keep, err := filter.New(f.text(), entryFields)
		if err != nil {
			t.Fatalf("%s: %v", f.text(), err)
		}
		b, err := json.Marshal(entryShape(i))
		if err != nil {
			t.Fatal(err)
		}
		var element map[string]any
		if err := json.Unmarshal(b, &element); err != nil {
			t.Fatal(err)
		}
		for field, none := range map[string]any{"Kind": "", "TaggedAddresses": map[string]any{}} {
			if service := element["Service"].(map[string]any); service[field] == nil {
				service[field] = none // it is left out when it is empty
			}
		}
		want := f.holds(element)
		if got := keep(i); got != want {
			t.Fatalf("%s\nis %v of %s\nwant %v", f.text(), got, b, want)
		}
		if want {
			held++
		}
	}
	if held < rounds/4 || held > rounds*3/4 {
		t.Errorf("%d of %d filters held: they tell nothing apart", held, rounds)
	}
}

// The flat answer has the fields of the nested one under other names.
func TestFlatAndNestedFiltersAgree(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	flat := strings.NewReplacer("Node.Node", "Node", "Node.Address", "Address", "Node.Meta", "NodeMeta", "Service.", "Service")
	for tried := 0; tried < testdepth.Pick(300, 3000, 3000); {
		f, i := randomFilter(r, 2), randomInstance(r)
		if strings.Contains(f.text(), "Checks") {
			continue
		}
		tried++
		nested, err := filter.New(f.text(), entryFields)
		if err != nil {
			t.Fatal(err)
		}
		other, err := filter.New(flat.Replace(f.text()), catalogServiceFields)
		if err != nil {
			t.Fatalf("%s: %v", flat.Replace(f.text()), err)
		}
		if nested(i) != other(catalogServiceShape(i)) {
			t.Fatalf("%s is %v, %s is %v", f.text(), nested(i), flat.Replace(f.text()), other(catalogServiceShape(i)))
		}
	}
}
