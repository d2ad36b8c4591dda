package catalog

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"praetor/internal/dev/snapshottest"
	"praetor/internal/lib/wire"
	"praetor/swim/coordinate"
)

// sampleRegisterCommand returns a registration with a value in every encoded field.
func sampleRegisterCommand() Command {
	return Command{Op: OpRegister, Registration: Registration{
		Node: Node{
			ID: "id", Node: "n1", Address: "10.0.0.1", Datacenter: "dc1",
			TaggedAddresses: map[string]string{"lan": "10.0.0.1", "wan": "1.2.3.4"},
			Meta:            map[string]string{"os": "linux"},
		},
		SkipNodeUpdate: true,
		Service: &Service{
			Kind: "kind", ID: "web-1", Service: "web", Tags: []string{"b", "a"}, Address: "10.0.0.2",
			TaggedAddresses: map[string]ServiceAddress{"wan": {"1.2.3.5", 8080}, "lan": {"10.0.0.2", 80}},
			Meta:            map[string]string{"k": "v"},
			Port:            80, Weights: Weights{Passing: 3, Warning: 2}, EnableTagOverride: true,
		},
		Checks: []Check{{
			Node: "n1", CheckID: "c", Name: "name", Status: Warning, Notes: "notes", Output: "output",
			ServiceID: "web-1", Type: "http", Interval: "10s", Timeout: "1s", Definition: `{"HTTP":"http://web"}`,
		}},
	}}
}

// sampleQuery returns a query with a value in every encoded field.
func sampleQuery() *Query {
	return &Query{
		ID: "5e1c1f7a-0000-4000-8000-000000000001", Name: "geo", Session: "session", Token: "token",
		Template: QueryTemplate{Type: NamePrefixMatch, Regexp: "^geo-(.*)$", RemoveEmptyTags: true},
		Service: ServiceQuery{
			Service:     "${match(1)}",
			Failover:    QueryFailover{NearestN: 2, Datacenters: []string{"dc2", "dc3"}},
			OnlyPassing: true, IgnoreCheckIDs: []string{"c1"}, Near: NearAgent, Tags: []string{"a", "!b"},
			NodeMeta: map[string]string{"os": "linux"}, ServiceMeta: map[string]string{"env": "${name.suffix}"},
		},
		DNS: QueryDNS{TTL: "10s"},
	}
}

func TestCommandsRoundTrip(t *testing.T) {
	for _, c := range []Command{
		sampleRegisterCommand(),
		{Op: OpRegister, Registration: Registration{Node: Node{Node: "n", Address: "a"}}},
		{Op: OpDeregister, Deregistration: Deregistration{Node: "n", ServiceID: "s", CheckID: "c"}},
		{Op: OpRegister, Registration: Registration{Checks: []Check{{CheckID: "a"}, {CheckID: "b", Definition: "{}"}, {CheckID: "c"}}}},
		{Op: OpReap, UpTo: 1 << 40},
		{Op: OpCreateQuery, Query: sampleQuery()},
		{Op: OpUpdateQuery, Query: &Query{ID: "i", Service: ServiceQuery{
			Service: "s", Failover: QueryFailover{Targets: []QueryTarget{{Peer: "p"}, {Datacenter: "d"}}},
		}}},
		{Op: OpDeleteQuery, QueryID: "i"},
		{
			Op: OpUpdateCoordinates, Coordinates: []Coordinate{
				{"n1", coordinate.Origin()}, {"n2", coordinate.Coordinate{Error: 1, Height: 2, Adjustment: -3}},
			},
		},
	} {
		b := AppendCommand(nil, c)
		got, err := DecodeCommand(b)
		if d := cmp.Diff(c, got, cmpopts.EquateEmpty()); err != nil || d != "" {
			t.Errorf("%v\n%s", err, d)
		}
		for n := range b {
			if _, err := DecodeCommand(b[:n]); !errors.Is(err, wire.ErrShort) && !errors.Is(err, wire.ErrValue) {
				t.Fatalf("truncated to %d bytes: got %v, want ErrShort or ErrValue", n, err)
			}
		}
	}
}

func TestDecodeCommandRejectsInvalidInput(t *testing.T) {
	register := func(change func(*Registration)) []byte {
		c := sampleRegisterCommand()
		change(&c.Registration)
		return AppendCommand(nil, c)
	}
	tooMuchMeta := map[string]string{}
	for i := range MaxMeta + 1 {
		tooMuchMeta[strings.Repeat("k", i+1)] = ""
	}
	swapped := bytes.Replace(AppendCommand(nil, sampleRegisterCommand()), []byte("\x03lan\x0810.0.0.1\x03wan\x071.2.3.4"),
		[]byte("\x03wan\x071.2.3.4\x03lan\x0810.0.0.1"), 1)
	for _, tc := range []struct {
		name string
		in   []byte
		want error
	}{
		{"an unknown version", []byte{3, 0}, wire.ErrNewer},
		{"an unknown operation", []byte{1, 99}, wire.ErrNewer},
		{"an operation that has no second version", []byte{2, byte(OpReap), 1}, wire.ErrNewer},
		{"trailing bytes", append(AppendCommand(nil, sampleRegisterCommand()), 0), wire.ErrTrailing},
		{"a long name", register(func(r *Registration) { r.Node.Node = strings.Repeat("n", MaxName+1) }), wire.ErrTooLong},
		{"a long output", register(func(r *Registration) { r.Checks[0].Output = strings.Repeat("n", MaxOutput+1) }), wire.ErrTooLong},
		{"too much meta", register(func(r *Registration) { r.Node.Meta = tooMuchMeta }), wire.ErrTooLong},
		{"too many tags", register(func(r *Registration) { r.Service.Tags = make([]string, MaxTags+1) }), wire.ErrTooLong},
		{"too many checks", register(func(r *Registration) { r.Checks = make([]Check, MaxChecks+1) }), wire.ErrTooLong},
		{"unsorted map keys", swapped, wire.ErrValue},
		{
			"a NaN coordinate", AppendCommand(nil, Command{
				Op: OpUpdateCoordinates, Coordinates: []Coordinate{{"n", coordinate.Coordinate{Height: math.NaN()}}},
			}), wire.ErrValue,
		},
		{
			"a long regular expression", AppendCommand(nil, Command{
				Op: OpCreateQuery, Query: &Query{Template: QueryTemplate{Regexp: strings.Repeat("a", MaxRegexp+1)}},
			}), wire.ErrTooLong,
		},
		{"too many targets", AppendCommand(nil, Command{Op: OpCreateQuery, Query: &Query{Service: ServiceQuery{
			Failover: QueryFailover{Targets: make([]QueryTarget, MaxTags+1)}}}}), wire.ErrTooLong},
		{
			"too many coordinates", AppendCommand(nil, Command{Op: OpUpdateCoordinates, Coordinates: make([]Coordinate, MaxCoordinates+1)}),
			wire.ErrTooLong,
		},
	} {
		if _, err := DecodeCommand(tc.in); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}
}

func TestApplyRejectsInvalidCommands(t *testing.T) {
	for name, mutate := range map[string]func(*Registration){
		"no node name":               func(r *Registration) { r.Node.Node = "" },
		"a separator in a node name": func(r *Registration) { r.Node.Node = "n\x00x" },
		"a non-UTF-8 node name":      func(r *Registration) { r.Node.Node = "\xff" },
		"no address":                 func(r *Registration) { r.Node.Address = "" },
		"an ID without a name":       func(r *Registration) { r.Service.Service = "" },
		"a newline in a service":     func(r *Registration) { r.Service.Service = "a\nb" },
		"a long service name":        func(r *Registration) { r.Service.Service = strings.Repeat("s", MaxName+1) },
		"a separator in a tag":       func(r *Registration) { r.Service.Tags = []string{"a\x00"} },
		"too many tags":              func(r *Registration) { r.Service.Tags = make([]string, MaxTags+1) },
		"a negative port":            func(r *Registration) { r.Service.Port = -1 },
		"a large tagged port":        func(r *Registration) { r.Service.TaggedAddresses["lan"] = ServiceAddress{Port: 65536} },
		"a weight of zero":           func(r *Registration) { r.Service.Weights.Passing = 0 },
		"an empty meta key":          func(r *Registration) { r.Service.Meta[""] = "v" },
		"a check without an ID":      func(r *Registration) { r.Checks[0].CheckID, r.Checks[0].Name = "", "" },
		"an unknown status":          func(r *Registration) { r.Checks[0].Status = "maintenance" },
		"a check on another node":    func(r *Registration) { r.Checks[0].Node = "n2" },
		"a large output":             func(r *Registration) { r.Checks[0].Output = strings.Repeat("o", MaxOutput+1) },
		"too many checks":            func(r *Registration) { r.Checks = make([]Check, MaxChecks+1) },
	} {
		c := sampleRegisterCommand()
		c.Registration.SkipNodeUpdate = false
		mutate(&c.Registration)
		txn := New().Txn()
		if err := txn.Apply(1, c); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
		if s := txn.Commit(); s.Hash() != New().Hash() {
			t.Errorf("%s: the rejected command changed the state", name)
		}
	}
	if err := New().Txn().Apply(1, Command{Op: 99}); !errors.Is(err, ErrInvalid) {
		t.Errorf("an unknown operation: got %v, want ErrInvalid", err)
	}
	for _, op := range []Op{OpCreateQuery, OpUpdateQuery} {
		if err := New().Txn().Apply(1, Command{Op: op}); !errors.Is(err, ErrInvalid) {
			t.Errorf("operation %d with a nil query: got %v, want ErrInvalid", op, err)
		}
	}
}

func TestNormalizeDoesNotModifyRegistration(t *testing.T) {
	r := Registration{
		Node:    Node{Node: "n1"},
		Service: &Service{Service: "web"},
		Checks:  []Check{{Name: "c"}, {CheckID: "d", Status: Passing}, {CheckID: "c", Name: "last"}},
	}
	got := r.Normalize()
	want := Registration{
		Node:    Node{Node: "n1"},
		Service: &Service{ID: "web", Service: "web", Weights: Weights{1, 1}},
		Checks: []Check{
			{Node: "n1", CheckID: "d", Status: Passing},
			{Node: "n1", CheckID: "c", Name: "last", Status: Critical},
		},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if r.Service.ID != "" || r.Checks[0].CheckID != "" || len(r.Checks) != 3 {
		t.Errorf("Normalize modified its receiver: %+v", r)
	}
}

// populatedState returns a state with at least one row in every table.
func populatedState(t *testing.T) *State {
	t.Helper()
	rng := rand.New(rand.NewPCG(5, 7))
	txn := New().Txn()
	for index := uint64(1); index < 80; index++ {
		txn.Apply(index, randomCommand(rng, index))
	}
	txn.Apply(80, sampleRegisterCommand())
	txn.Apply(80, Command{Op: OpCreateQuery, Query: sampleQuery()})
	s := txn.Commit()
	txn = s.Txn()
	nodes, _ := s.Nodes(nil)
	txn.Apply(81, Command{Op: OpUpdateCoordinates, Coordinates: []Coordinate{{nodes[0].Node, coordinate.Origin()}}})
	txn.Apply(82, Command{Op: OpReap, UpTo: 70})
	s = txn.Commit()
	if s.queries.Len() == 0 || s.coordinates.Len() == 0 || s.nodes.Len() == 0 || s.services.Len() == 0 || s.checks.Len() == 0 ||
		s.marks.tombs.Len() == 0 || s.marks.floor == 0 {
		t.Fatal("a table is empty")
	}
	return s
}

func TestLoadRejectsCorruptSnapshot(t *testing.T) {
	var b bytes.Buffer
	if err := populatedState(t).Save(&b); err != nil {
		t.Fatal(err)
	}
	for n := range b.Len() {
		if _, err := Load(bytes.NewReader(b.Bytes()[:n])); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("truncated to %d bytes: got %v, want io.ErrUnexpectedEOF", n, err)
		}
	}
	node := string(wire.AppendUvarints(appendNode(nil, &Node{Node: "n", Address: "a", ID: "i"}), 1, 1))
	sameID := string(wire.AppendUvarints(appendNode(nil, &Node{Node: "m", Address: "a", ID: "i"}), 1, 1))
	service := func(node string) string {
		s := Service{ID: "s", Service: "s", Weights: Weights{1, 1}}
		return string(wire.AppendUvarints(appendService(wire.AppendString(nil, node), &s), 1, 1))
	}
	check := func(node, service string) string {
		c := Check{Node: node, CheckID: "c", Status: Passing, ServiceID: service}
		return string(wire.AppendUvarints(appendCheck(nil, &c), 1, 1)) // no definition: it was added in version 4
	}
	coord := string(appendCoordinate(nil, &Coordinate{"n", coordinate.Origin()}))
	query := func(id, name string) string {
		q := Query{ID: id, Name: name, Service: ServiceQuery{Service: "s"}}
		return string(wire.AppendUvarints(appendQuery(nil, &q), 1, 1))
	}
	loadFrames := func(payloads ...string) error {
		var b []byte
		for _, p := range payloads {
			b = wire.AppendFrame(b, []byte(p))
		}
		_, err := Load(bytes.NewReader(b))
		return err
	}
	for name, err := range map[string]error{
		"another kind of snapshot":  loadFrames("logcata\x01\x00\x00\x00\x00\x00\x00"),
		"a duplicate node":          loadFrames("catalog\x01\x00\x02\x00\x00\x00\x00", node, node),
		"a duplicate node ID":       loadFrames("catalog\x01\x00\x02\x00\x00\x00\x00", node, sameID),
		"an orphaned service":       loadFrames("catalog\x01\x00\x01\x01\x00\x00\x00", node, service("x")),
		"a duplicate service":       loadFrames("catalog\x01\x00\x01\x02\x00\x00\x00", node, service("n"), service("n")),
		"a check without a service": loadFrames("catalog\x01\x00\x01\x00\x01\x00\x00", node, check("n", "s")),
		"a check without a node":    loadFrames("catalog\x01\x00\x00\x00\x01\x00\x00", check("n", "")),
		"a node name case mismatch": loadFrames("catalog\x01\x00\x01\x00\x01\x00\x00", node, check("N", "")),
		"a duplicate check":         loadFrames("catalog\x01\x00\x01\x00\x02\x00\x00", node, check("n", ""), check("n", "")),
		"an orphaned coordinate":    loadFrames("catalog\x02\x00\x00\x00\x00\x00\x00\x01", coord),
		"a duplicate coordinate":    loadFrames("catalog\x02\x00\x01\x00\x00\x00\x00\x02", node, coord, coord),
		"a duplicate query":         loadFrames("catalog\x04\x00\x00\x00\x00\x00\x00\x00\x02", query("i", "a"), query("i", "b")),
		"a mark without a topic":    loadFrames("catalog\x01\x00\x00\x00\x00\x01\x00", "\x00\x01"),
	} {
		if !errors.Is(err, wire.ErrValue) {
			t.Errorf("%s: got %v, want ErrValue", name, err)
		}
	}
	if err := loadFrames("catalog\x05\x00\x00\x00\x00\x00\x00\x00\x00"); !errors.Is(err, wire.ErrNewer) {
		t.Errorf("a newer version: got %v, want ErrNewer", err)
	}
	if err := loadFrames("catalog\x04\x00\x00\x00\x00\x00\x00\x00\x02", query("i", "a"), query("j", "A")); !errors.Is(err, ErrConflict) {
		t.Errorf("two queries with the same name: got %v, want ErrConflict", err)
	}
	if err := loadFrames("catalog\x01\x00\x01\x01\x01\x00\x00", node, service("n"), check("n", "s")); err != nil {
		t.Errorf("loading a valid snapshot: %v", err)
	}
	if err := errors.Join(
		loadFrames("catalog\x02\x00\x01\x00\x01\x00\x00\x01", node, check("n", ""), coord),
		loadFrames("catalog\x03\x00\x01\x00\x01\x00\x00\x01\x01", node, check("n", ""), coord, query("i", "a")),
	); err != nil {
		t.Errorf("loading snapshots of versions 2 and 3: %v", err)
	}
}

func FuzzDecodeCommand(f *testing.F) {
	f.Add(AppendCommand(nil, sampleRegisterCommand()))
	f.Add(AppendCommand(nil, Command{Op: OpDeregister, Deregistration: Deregistration{Node: "n"}}))
	f.Add(AppendCommand(nil, Command{Op: OpReap, UpTo: 3}))
	f.Add(AppendCommand(nil, Command{Op: OpCreateQuery, Query: sampleQuery()}))
	f.Add(AppendCommand(nil, Command{Op: OpDeleteQuery, QueryID: "i"}))
	f.Add(AppendCommand(nil, Command{Op: OpUpdateCoordinates, Coordinates: []Coordinate{{"n1", coordinate.Origin()}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCommand(b)
		if err != nil {
			return
		}
		decoded, err := DecodeCommand(AppendCommand(nil, c))
		if d := cmp.Diff(c, decoded, cmpopts.EquateEmpty()); err != nil || d != "" {
			t.Fatalf("round trip: %v\n%s", err, d)
		}
		txn := New().Txn()
		txn.Apply(1, c)
		snapshottest.Reload(t, txn.Commit(), Load)
	})
}

func FuzzLoad(f *testing.F) {
	rng := rand.New(rand.NewPCG(5, 5))
	txn := New().Txn()
	for index := uint64(1); index < 30; index++ {
		txn.Apply(index, randomCommand(rng, index))
	}
	var b bytes.Buffer
	txn.Commit().Save(&b)
	f.Add(b.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := Load(bytes.NewReader(b))
		if err != nil {
			return
		}
		if loaded := snapshottest.Reload(t, s, Load); loaded.Hash() != s.Hash() {
			t.Fatal("hash changed after Save and Load")
		}
		for _, q := range newTrackedReads() {
			q.run(s, nil)
		}
		txn := s.Txn()
		for _, n := range nodeNames {
			txn.Apply(1<<60, Command{Op: OpDeregister, Deregistration: Deregistration{Node: n}})
		}
	})
}
