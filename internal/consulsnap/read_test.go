package consulsnap

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"praetor/api/archive"
	"praetor/catalog"
	"praetor/internal/dev/testdepth"
	"praetor/kv"
)

// samplesDir holds snapshots of a real Consul cluster, and the responses of its HTTP
// API for the same state. testdata/README.md describes how they were made.
const samplesDir = "testdata"

// apiResponses holds the responses of Consul's HTTP API.
type apiResponses struct {
	KV       []*kv.Entry
	Nodes    []*catalog.Node
	Services map[string][]*catalog.Service
	Checks   []check
	Queries  []*catalog.Query
}

type check struct {
	Node, CheckID, Status, Output string
	Definition                    map[string]any
}

// loadSample returns the state in a sample snapshot and the API responses for it.
func loadSample(t testing.TB, name string) ([]byte, apiResponses) {
	t.Helper()
	file, err := os.Open(filepath.Join(samplesDir, name+".snap"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	_, state, err := archive.Read(file, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	var responses apiResponses
	decodeResponses(t, name, &responses)
	return state, responses
}

// decodeResponses decodes the recorded API responses of a sample into v.
func decodeResponses(t testing.TB, name string, v any) {
	t.Helper()
	file, err := os.Open(filepath.Join(samplesDir, name+".json.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	r, err := gzip.NewReader(file)
	if err == nil {
		err = json.NewDecoder(r).Decode(v)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestImportSamples(t *testing.T) {
	for _, name := range []string{"small", "acl", "many"} {
		t.Run(name, func(t *testing.T) {
			if name == "many" {
				testdepth.SkipIfShort(t, "compares 2,000 keys")
			}
			state, want := loadSample(t, name)
			s, err := Read(state)
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range s.Notes {
				t.Log(n)
			}
			compareKeys(t, s, want)
			compareCatalog(t, s, want)
		})
	}
}

var ignoreEntryIndexes = cmpopts.IgnoreFields(kv.Entry{}, "CreateIndex", "ModifyIndex", "Session")

func compareKeys(t *testing.T, s *State, want apiResponses) {
	for _, e := range want.KV {
		if strings.Contains(e.Key, "\ufffd") {
			continue // keys that are not valid UTF-8 are skipped
		}
		got, _ := s.KV.Get(e.Key, nil)
		if d := cmp.Diff(e, got, ignoreEntryIndexes, cmpopts.EquateEmpty()); d != "" {
			t.Errorf("%.40s: %s", e.Key, d)
		}
		if got != nil && got.Session != "" && got.Session != e.Session {
			t.Errorf("%s is locked by %q, want %q", e.Key, got.Session, e.Session)
		}
	}
}

// ignoreCatalogIndexes holds the options for comparing catalog rows.
var ignoreCatalogIndexes = cmp.Options{
	cmpopts.EquateEmpty(),
	cmpopts.IgnoreFields(catalog.Service{}, "CreateIndex", "ModifyIndex"),
	cmpopts.IgnoreFields(catalog.Query{}, "CreateIndex", "ModifyIndex", "Token"),
}

func compareCatalog(t *testing.T, s *State, want apiResponses) {
	agents := map[string]bool{}
	for _, c := range want.Checks {
		if c.CheckID == catalog.SerfHealth {
			agents[c.Node] = true
			continue
		}
		n, _ := s.Catalog.Node(c.Node, nil)
		got := s.Catalog.Check(n.Node, c.CheckID)
		var definition map[string]any
		if got.Definition != "" {
			if err := json.Unmarshal([]byte(got.Definition), &definition); err != nil {
				t.Error(err)
			}
		}
		if got.Status != c.Status || !strings.HasPrefix(c.Output, got.Output) ||
			!cmp.Equal(definition, c.Definition, cmpopts.EquateEmpty()) {
			t.Errorf("check %s on %s = %+v, want %+v", c.CheckID, c.Node, got, c)
		}
	}
	for _, n := range want.Nodes {
		got, services, _ := s.Catalog.NodeServices(n.Node, nil)
		if got == nil || got.Address != n.Address || got.ID != n.ID || agents[n.Node] != (got.Meta[ImportedMetaKey] != "") {
			t.Errorf("node %s = %+v, want Consul's ID and address and imported = %v", n.Node, got, agents[n.Node])
		}
		expected := slices.DeleteFunc(want.Services[n.Node], func(s *catalog.Service) bool { return s.ID == "consul" })
		for _, s := range expected {
			delete(s.TaggedAddresses, "consul-virtual") // a service mesh address
		}
		if d := cmp.Diff(expected, services, ignoreCatalogIndexes); d != "" {
			t.Errorf("services of %s: %s", n.Node, d)
		}
	}
	for _, q := range want.Queries {
		got, _ := s.Catalog.Query(q.ID, nil)
		if d := cmp.Diff(q, got, ignoreCatalogIndexes); d != "" && got != nil {
			t.Errorf("query %s: %s", q.Name, d)
		}
	}
}

func TestInvalidStateIsRejected(t *testing.T) {
	// The minimal state has LastIndex 7 and only the final record (kind 29), whose
	// value is nil (0xc0).
	state := append([]byte(magic), 7, 29, 0xc0)
	if _, err := Read(state); err != nil {
		t.Errorf("Read(minimal state) = %v, want nil", err)
	}
	for _, bad := range [][]byte{
		nil, []byte("praetor"), state[:len(state)-1], append(bytes.Clone(state), 2, 0xc0), append(bytes.Clone(state), 2, 0xc1),
		append(bytes.Clone(state), 2, 0xdb, 0xff),
	} {
		if _, err := Read(bad); err == nil {
			t.Errorf("Read(%q) succeeded, want an error", bad)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(magic + "\x07\x02\x82\xa3Key\xa1a\xa5Value\xc0\x1d\xc0"))
	f.Add([]byte(magic + "\x07\x00\x83\xa4Node\xa1n\xa7Address\xa1a\xa5Check\x81\xa7CheckID\xaaserfHealth\x1d\xc0"))
	f.Fuzz(func(t *testing.T, state []byte) {
		if s, err := Read(state); err == nil && (s.KV == nil || s.Catalog == nil) {
			t.Error("Read returned neither an error nor a complete state")
		}
	})
}
