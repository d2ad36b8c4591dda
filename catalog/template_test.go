package catalog

import (
	"errors"
	"reflect"
	"strings"
	"testing"
)

func TestResolveRejectsNameOverLimit(t *testing.T) {
	txn := New().Txn()
	if err := txn.Apply(1, Command{Op: OpCreateQuery, Query: &Query{ID: "t", Template: QueryTemplate{Type: NamePrefixMatch},
		// "${name.full}" is 12 bytes long, so the template just fits in MaxName.
		Service: ServiceQuery{Service: strings.Repeat("${name.full}", MaxName/12)}}}); err != nil {
		t.Fatal(err)
	}
	s := txn.Commit()
	// The expansion stops once it is too long to be any service's name.
	if q, _, err := s.Resolve(strings.Repeat("n", MaxName), nil); err != nil || len(q.Service.Service) != 2*MaxName {
		t.Errorf("Resolve(name of MaxName bytes): wrong result, error %v", err)
	}
	if _, _, err := s.Resolve(strings.Repeat("n", MaxName+1), nil); !errors.Is(err, ErrNoQuery) {
		t.Errorf("Resolve(name of MaxName+1 bytes) = %v, want ErrNoQuery", err)
	}
}

// Whether a regular expression compiles may depend on the release, so Apply accepts an
// invalid one, and Resolve treats it as matching no groups.
func TestInvalidRegexpIsStored(t *testing.T) {
	if _, err := CompileRegexp("("); !errors.Is(err, ErrInvalid) {
		t.Errorf("CompileRegexp() = %v, want ErrInvalid", err)
	}
	txn := New().Txn()
	if err := txn.Apply(1, Command{Op: OpCreateQuery, Query: &Query{ID: "t", Template: QueryTemplate{Type: NamePrefixMatch, Regexp: "("},
		Service: ServiceQuery{Service: "web${match(0)}"}}}); err != nil {
		t.Fatal(err)
	}
	if q, _, err := txn.Commit().Resolve("x", nil); err != nil || q.Service.Service != "web" {
		t.Errorf("Resolve() = %+v, %v, want service web", q, err)
	}
}

// FuzzTemplate stores an arbitrary template and resolves an arbitrary name with it.
func FuzzTemplate(f *testing.F) {
	f.Add("geo-", "^geo-(.*)$", "${match(1)}-${name.suffix}$${", "geo-db")
	f.Add("", "", "${name.full", "x")
	f.Add("İ", "(?i)i", "${ match( 2 ) }${agent.segment}", "i̇x")
	f.Fuzz(func(t *testing.T, name, re, service, requested string) {
		q := &Query{ID: "t", Name: name, Template: QueryTemplate{Type: NamePrefixMatch, Regexp: re},
			Service: ServiceQuery{Service: service, Tags: []string{service}, NodeMeta: map[string]string{"k": service}}}
		txn := New().Txn()
		if txn.Apply(1, Command{Op: OpCreateQuery, Query: q}) != nil {
			return
		}
		got, _, err := txn.Commit().Resolve(requested, nil)
		switch {
		case errors.Is(err, ErrNoQuery), errors.Is(err, ErrTemplateByID):
		case err != nil:
			t.Fatalf("expanding an accepted template: %v", err)
		case !strings.Contains(service, "${") && got.Service.Service != service:
			t.Fatalf("%q has no variables but expanded to %q", service, got.Service.Service)
		case q.Service.Service != service || q.Service.NodeMeta["k"] != service:
			t.Fatal("expansion modified the stored query")
		}
	})
}

// Expanding a template rewrites each of its strings, and leaves the stored query unchanged.
func TestExpansionCoversEveryString(t *testing.T) {
	fill := func(s string) ServiceQuery {
		return ServiceQuery{
			Service: s, Near: s, IgnoreCheckIDs: []string{"c", s}, Tags: []string{"t", s},
			NodeMeta: map[string]string{"a": s, "b": s}, ServiceMeta: map[string]string{"a": s, "b": s},
			Failover: QueryFailover{Datacenters: []string{"d", s}, Targets: []QueryTarget{{s, s}, {s, s}}},
		}
	}
	const text = "${name.prefix}|${name.suffix}|${match(1)}${match(2)}"
	stored := newTemplate(&Query{Name: "Geo", Template: QueryTemplate{Regexp: "-(.)"}, Service: fill(text)})
	for requested, want := range map[string]string{"gEO-Db": "Geo|-Db|D", "geo": "Geo||", "geo-\u212a": "Geo|-k|\u212a"} {
		q, err := stored.instantiate(requested)
		if err != nil || !reflect.DeepEqual(q.Service, fill(want)) || !reflect.DeepEqual(stored.query.Service, fill(text)) {
			t.Errorf("%q expands to %+v, %v, and leaves %+v; want %q in every string",
				requested, q.Service, err, stored.query.Service, want)
		}
	}
}
