package localcatalog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/dev/script"
)

// TestScripts runs an agent against a catalog in virtual time. Each command prints the
// agent's resulting actions with timestamps. The main verbs are:
//
//	start [delay=D most=N discard=yes]   start or restart the agent with no definitions
//	service ID [port= tags= override= from=]   add a service; the input is its checks, as in "check"
//	check ID KIND [service= every= ttl= of= warn= crit= pass= reap= status= from=]
//	replace-checks ID               like "service", but remove its other checks
//	files                           a reload; the input is services and checks, "ID port" or "check ..."
//	remove-service ID, remove-check ID
//	result ID STATUS [OUTPUT]       the result of a run
//	report ID STATUS [OUTPUT]       a report over HTTP
//	maintenance on|off [SERVICE] [reason=]
//	run D                           advance time
//	fail N                          the next N calls fail
//	hold, answer, release           withhold responses; deliver one; resume delivery
//	plant ...                       write to the catalog as another client
//	catalog, agent                  print the catalog's or the agent's state
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		h := newHarness(Config{})
		return func(c script.Command) string {
			if verb, ok := verbs[c.Verb]; ok {
				if err := verb(h, c); err != nil {
					return h.output() + "error: " + err.Error()
				}
				if err := h.state.checkInvariants(); err != nil {
					t.Errorf("%s: %v", c.Pos, err)
				}
				return h.output()
			}
			t.Fatalf("%s: unknown verb %q", c.Pos, c.Verb)
			return ""
		}
	})
}

var verbs = map[string]func(*harness, script.Command) error{
	"start": func(h *harness, c script.Command) error {
		h.start(Config{OutputDelay: c.Duration("delay", 0), OutputMax: c.Int("most", 0), DiscardOutput: c.Has("discard")})
		return nil
	},
	"service":        func(h *harness, c script.Command) error { return addService(h, c, false) },
	"replace-checks": func(h *harness, c script.Command) error { return addService(h, c, true) },
	"check": func(h *harness, c script.Command) error {
		err := h.state.AddCheck(h.now, parseCheck(c))
		h.applyEffects()
		return err
	},
	"files": func(h *harness, c script.Command) error { return reload(h, c) },
	"remove-service": func(h *harness, c script.Command) error {
		defer h.applyEffects()
		return h.state.RemoveService(h.now, c.Arg(0))
	},
	"remove-check": func(h *harness, c script.Command) error {
		defer h.applyEffects()
		return h.state.RemoveCheck(h.now, c.Arg(0))
	},
	"result": func(h *harness, c script.Command) error {
		defer h.applyEffects()
		return h.state.SetCheck(h.now, c.Arg(0), c.Arg(1), c.Arg(2))
	},
	"report": func(h *harness, c script.Command) error {
		defer h.applyEffects()
		return h.state.ReportTTL(h.now, c.Arg(0), c.Arg(1), c.Arg(2))
	},
	"maintenance": func(h *harness, c script.Command) error {
		defer h.applyEffects()
		return h.state.SetMaintenance(h.now, c.Arg(1), c.Arg(0) == "on", c.Named["reason"])
	},
	"run": func(h *harness, c script.Command) error {
		d, err := time.ParseDuration(c.Arg(0))
		h.run(h.now + d)
		return err
	},
	"fail": func(h *harness, c script.Command) error {
		n := 0
		fmt.Sscan(c.Arg(0), &n)
		h.shouldFail = func() bool { n--; return n >= 0 }
		return nil
	},
	"hold":    func(h *harness, c script.Command) error { h.holdResponses = true; return nil },
	"release": func(h *harness, c script.Command) error { h.holdResponses = false; h.applyEffects(); return nil },
	"answer": func(h *harness, c script.Command) error {
		h.completeCall()
		h.applyEffects()
		return nil
	},
	"sync":         func(h *harness, c script.Command) error { h.state.SyncSoon(h.now, 0); h.applyEffects(); return nil },
	"cluster-size": func(h *harness, c script.Command) error { h.state.SetClusterSize(c.Int("nodes", 0)); return nil },
	"wipe":         func(h *harness, c script.Command) error { h.catalog.wipe(); return nil },
	"plant":        writeCatalog,
	"node": func(h *harness, c script.Command) error {
		n := h.state.cfg.Node
		n.Meta = map[string]string{"rack": c.Named["rack"]}
		h.state.SetNode(n)
		h.applyEffects()
		return nil
	},
	"catalog": func(h *harness, c script.Command) error {
		for _, id := range sortedKeys(h.catalog.services) {
			fmt.Fprintf(&h.log, "service %s\n", describeService(h.catalog.services[id]))
		}
		for _, id := range sortedKeys(h.catalog.checks) {
			fmt.Fprintf(&h.log, "check %s\n", describeCheck(h.catalog.checks[id]))
		}
		if d := h.diff(); d != "" {
			fmt.Fprintln(&h.log, "the catalog differs from the agent's state")
		}
		return nil
	},
	"agent": func(h *harness, c script.Command) error {
		for _, s := range h.state.Services() {
			fmt.Fprintf(&h.log, "service %s (%v, %s)%s\n",
				describeService(s.Service), s.Source, h.state.Health(s.Service.ID), syncSuffix(s.Synced))
		}
		for _, k := range h.state.Checks() {
			fmt.Fprintf(&h.log, "check %s (%v)%s\n", describeCheck(k.Check), k.Definition.Source, syncSuffix(k.Synced))
		}
		return nil
	},
}

func syncSuffix(synced bool) string {
	if synced {
		return ""
	}
	return " not synced"
}

func parseService(c script.Command) Service {
	def := Service{Spec: catalog.Service{ID: c.Arg(0), Service: c.Arg(0), Port: c.Int("port", 80), EnableTagOverride: c.Has("override")}}
	if c.Has("tags") {
		def.Spec.Tags = strings.Split(c.Named["tags"], ",")
	}
	for line := range strings.SplitSeq(c.Input, "\n") {
		if line != "" {
			def.Checks = append(def.Checks, parseCheck(parseInputLine(line)))
		}
	}
	if c.Named["from"] == "file" {
		def.Source = FromFile
	}
	return def
}

func addService(h *harness, c script.Command, replace bool) error {
	defer h.applyEffects()
	return h.state.AddService(h.now, parseService(c), replace)
}

// parseInputLine parses an input line as the arguments of a "check" or "service"
// command.
func parseInputLine(line string) script.Command {
	c := script.Command{Named: map[string]string{}}
	for _, word := range strings.Fields(line) {
		if k, v, ok := strings.Cut(word, "="); ok {
			c.Named[k] = v
		} else {
			c.Args = append(c.Args, word)
		}
	}
	return c
}

func parseCheck(c script.Command) Check {
	def := Check{
		ID: c.Arg(0), ServiceID: c.Named["service"], Status: c.Named["status"],
		Probe: Probe{Kind: Kind(c.Arg(1)), Target: c.Named["of"], TTL: c.Duration("ttl", 0), Interval: c.Duration("every", 0)},
		Policy: Policy{
			SuccessBeforePassing: c.Int("pass", 0), FailuresBeforeWarning: c.Int("warn", 0), FailuresBeforeCritical: c.Int("crit", 0),
			DeregisterAfter: c.Duration("reap", 0), OutputMax: c.Int("output", 0),
		},
	}
	switch {
	case def.Probe.Kind == KindTCP:
		def.Probe.Target = "localhost:80"
	case def.Probe.Kind == KindScript:
		def.Probe.Args = []string{"true"}
	}
	if c.Named["from"] == "file" {
		def.Source = FromFile
	}
	return def
}

func reload(h *harness, c script.Command) error {
	var services []Service
	var checks []Check
	for line := range strings.SplitSeq(c.Input, "\n") {
		if rest, ok := strings.CutPrefix(line, "check "); ok {
			checks = append(checks, parseCheck(parseInputLine(rest)))
		} else if line != "" {
			services = append(services, parseService(parseInputLine(line)))
		}
	}
	for _, err := range h.state.ReplaceFileDefinitions(h.now, services, checks) {
		h.logf("%v", err)
	}
	h.applyEffects()
	return nil
}

// writeCatalog implements the plant verb, which writes to the catalog directly,
// bypassing the agent. It accepts "service ID port= tags=", "check ID status=
// service=", "node id=" and "no-service ID", which removes a service.
func writeCatalog(h *harness, c script.Command) error {
	if h.catalog.node == nil {
		h.catalog.node = &h.state.cfg.Node
	}
	id := c.Arg(1)
	switch c.Arg(0) {
	case "service":
		s := h.catalog.services[id]
		if s.ID == "" {
			s = catalog.Service{ID: id, Service: id, Port: c.Int("port", 80), Weights: catalog.Weights{Passing: 1, Warning: 1}}
		}
		if c.Has("tags") {
			s.Tags = strings.Split(c.Named["tags"], ",")
		}
		h.catalog.services[id] = s
	case "check":
		k := h.catalog.checks[id]
		k.Node, k.CheckID, k.Status, k.ServiceID = "n1", id, c.Named["status"], c.Named["service"]
		h.catalog.checks[id] = k
	case "node":
		h.catalog.node = &catalog.Node{Node: "n1", ID: c.Named["id"], Address: "10.9.9.9"}
	case "no-service":
		h.catalog.deregister(catalog.Deregistration{ServiceID: id})
	}
	return nil
}
