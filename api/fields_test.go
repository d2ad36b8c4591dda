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

// refExpr is a reference implementation of a filter expression. It is evaluated
// directly on the JSON of a response element, following the table in the documentation.
type refExpr interface {
	eval(element any) bool
	source() string
}

type (
	andExpr   struct{ a, b refExpr }
	orExpr    struct{ a, b refExpr }
	notExpr   struct{ a refExpr }
	matchExpr struct {
		path  []string
		op    string
		not   bool
		value string
	}
	quantifierExpr struct {
		all   bool
		path  []string
		names []string // variables for the element, or for its key and value
		inner refExpr
	}
)

func (e andExpr) eval(v any) bool   { return e.a.eval(v) && e.b.eval(v) }
func (e orExpr) eval(v any) bool    { return e.a.eval(v) || e.b.eval(v) }
func (e notExpr) eval(v any) bool   { return !e.a.eval(v) }
func (e matchExpr) eval(v any) bool { return e.evalPath(v, e.path) }

func (e andExpr) source() string { return "(" + e.a.source() + " and " + e.b.source() + ")" }
func (e orExpr) source() string  { return "(" + e.a.source() + " or " + e.b.source() + ")" }
func (e notExpr) source() string { return "not " + e.a.source() }

func (e quantifierExpr) source() string {
	word := "any "
	if e.all {
		word = "all "
	}
	return word + strings.Join(e.path, ".") + " as " + strings.Join(e.names, ", ") + " { " + e.inner.source() + " }"
}

// eval evaluates the inner expression for each element, binding the variables as if
// they were fields of v.
func (e quantifierExpr) eval(v any) bool {
	collection := v
	for _, name := range e.path {
		collection = collection.(map[string]any)[name]
	}
	evalInner := func(values ...any) bool {
		scope := maps.Clone(v.(map[string]any))
		for i, name := range e.names {
			scope[name] = values[i]
		}
		return e.inner.eval(scope)
	}
	switch collection := collection.(type) {
	case []any:
		for i, element := range collection {
			values := []any{float64(i), element}
			// With a single variable, bind only the element, not its index.
			if evalInner(values[2-len(e.names):]...) != e.all {
				return !e.all
			}
		}
	case map[string]any:
		for key, value := range collection {
			if evalInner(key, value) != e.all {
				return !e.all
			}
		}
	}
	return e.all
}

func (e matchExpr) source() string {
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

func (e matchExpr) evalPath(v any, path []string) bool {
	switch v := v.(type) {
	case []any:
		if len(path) > 0 {
			for _, element := range v {
				if e.evalPath(element, path) {
					return true
				}
			}
			return false
		}
	case map[string]any:
		if len(path) > 0 {
			child, ok := v[path[0]]
			if !ok {
				return (e.op == "empty") != e.not
			}
			return e.evalPath(child, path[1:])
		}
	}
	return e.evalOp(v) != e.not
}

// evalOp applies the operator to v.
func (e matchExpr) evalOp(v any) bool {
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
		_, hasKey := v[e.value]
		return e.op != "empty" && hasKey || e.op == "empty" && len(v) == 0
	}
	panic(fmt.Sprintf("unexpected type %T in a response", v))
}

// Selectors for random filters, grouped by the operators that they support.
var (
	textPaths = []string{"Node.Node", "Node.Address", "Node.Meta.k1", "Node.Meta.k2", "Service.ID", "Service.Kind", "Service.Meta.k1",
		"Service.TaggedAddresses.k1.Address", "Checks.Status", "Checks.Output", "Checks.Name"}
	collectionPaths = []string{"Node.Meta", "Service.Meta", "Service.TaggedAddresses", "Service.Tags", "Checks.ServiceTags"}
	numberPaths     = []string{"Service.Port", "Service.Weights.Passing", "Service.TaggedAddresses.k2.Port"}
)

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func randomFilter(r *rand.Rand, depth int) refExpr {
	if depth > 0 {
		switch r.IntN(6) {
		case 5:
			if depth > 1 { // allow one level of nested any and all
				return randomQuantifier(r, depth)
			}
		case 0:
			return andExpr{randomFilter(r, depth-1), randomFilter(r, depth-1)}
		case 1:
			return orExpr{randomFilter(r, depth-1), randomFilter(r, depth-1)}
		case 2:
			return notExpr{randomFilter(r, depth-1)}
		}
	}
	match := matchExpr{not: r.IntN(2) == 0, value: randomText(r)}
	path := ""
	switch r.IntN(8) {
	case 0, 1, 2, 3:
		path, match.op = pick(r, textPaths...), pick(r, "==", "in", "contains", "matches", "empty")
	case 4, 5:
		path, match.op = pick(r, collectionPaths...), pick(r, "in", "contains", "empty")
	case 6:
		path, match.op, match.value = pick(r, numberPaths...), "==", strconv.Itoa(r.IntN(3))
	case 7:
		path, match.op, match.value = "Service.EnableTagOverride", "==", pick(r, "true", "false")
	}
	match.path = strings.Split(path, ".")
	return match
}

func randomQuantifier(r *rand.Rand, depth int) refExpr {
	e := quantifierExpr{all: r.IntN(2) == 0}
	path := ""
	varMatch := matchExpr{not: r.IntN(2) == 0, value: randomText(r), op: pick(r, "==", "in", "contains", "matches", "empty")}
	switch r.IntN(5) {
	case 0:
		path, e.names, varMatch.path = "Checks", []string{"c"}, []string{"c", pick(r, "Status", "Output", "Name")}
	case 1:
		path, e.names, varMatch.path = "Checks", []string{"i", "c"}, []string{"i"}
		varMatch.op, varMatch.value = "==", strconv.Itoa(r.IntN(3))
	case 2:
		path, e.names, varMatch.path = "Service.Tags", []string{"t"}, []string{"t"}
	case 3:
		path, e.names, varMatch.path = "Service.Meta", []string{"k"}, []string{"k"}
	case 4:
		path, e.names, varMatch.path = "Service.Meta", []string{"k", "v"}, []string{pick(r, "k", "v")}
	}
	e.path = strings.Split(path, ".")
	e.inner = andExpr{varMatch, randomFilter(r, depth-1)}
	if r.IntN(2) == 0 {
		e.inner = orExpr{varMatch, randomFilter(r, depth-1)}
	}
	if varMatch.path[0] == "c" && depth > 2 && r.IntN(2) == 0 {
		nested := quantifierExpr{all: r.IntN(2) == 0, path: []string{"c", "ServiceTags"}, names: []string{"t"},
			inner: matchExpr{path: []string{"t"}, op: "==", value: randomText(r)}}
		e.inner = orExpr{varMatch, nested}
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
			TaggedAddresses: randomMap(r, func() catalog.ServiceAddress {
				return catalog.ServiceAddress{Address: text(), Port: r.IntN(3)}
			}),
		},
	}
	for range r.IntN(3) {
		i.Checks = append(i.Checks, &catalog.Check{Name: text(), Status: text(), Output: text(), ServiceTags: texts()})
	}
	return i
}

// A compiled filter matches exactly the elements whose JSON satisfies the reference
// implementation.
func TestFilterMatchesReferenceImplementation(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	matched := 0
	rounds := testdepth.Pick(500, 4000, 20000)
	for range rounds {
		f, i := randomFilter(r, 3), randomInstance(r)
		matches, err := filter.New(f.source(), entryFields)
		if err != nil {
			t.Fatalf("%s: %v", f.source(), err)
		}
		b, err := json.Marshal(toServiceEntry(i))
		if err != nil {
			t.Fatal(err)
		}
		var element map[string]any
		if err := json.Unmarshal(b, &element); err != nil {
			t.Fatal(err)
		}
		for field, zero := range map[string]any{"Kind": "", "TaggedAddresses": map[string]any{}} {
			if service := element["Service"].(map[string]any); service[field] == nil {
				service[field] = zero // empty fields are omitted from the JSON
			}
		}
		want := f.eval(element)
		if got := matches(i); got != want {
			t.Fatalf("filter %s\n= %v for %s\nwant %v", f.source(), got, b, want)
		}
		if want {
			matched++
		}
	}
	if matched < rounds/4 || matched > rounds*3/4 {
		t.Errorf("%d of %d filters matched, want between 25%% and 75%% for a meaningful test", matched, rounds)
	}
}

// The flat CatalogService has the same fields as the nested ServiceEntry, under
// different names.
func TestFlatAndNestedFiltersAgree(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	toFlatNames := strings.NewReplacer("Node.Node", "Node", "Node.Address", "Address", "Node.Meta", "NodeMeta", "Service.", "Service")
	for tried := 0; tried < testdepth.Pick(300, 3000, 3000); {
		f, i := randomFilter(r, 2), randomInstance(r)
		if strings.Contains(f.source(), "Checks") {
			continue
		}
		tried++
		nested, err := filter.New(f.source(), entryFields)
		if err != nil {
			t.Fatal(err)
		}
		flatFilter, err := filter.New(toFlatNames.Replace(f.source()), catalogServiceFields)
		if err != nil {
			t.Fatalf("%s: %v", toFlatNames.Replace(f.source()), err)
		}
		if nested(i) != flatFilter(new(toCatalogService(i))) {
			t.Fatalf("filter %s = %v, but %s = %v",
				f.source(), nested(i), toFlatNames.Replace(f.source()), flatFilter(new(toCatalogService(i))))
		}
	}
}
