package catalog

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"praetor/internal/dev/script"
	"praetor/internal/dev/snapshottest"
	"praetor/internal/lib/radix"
	"praetor/swim/coordinate"
)

func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		r := &scriptRunner{t: t, state: New()}
		return r.run
	})
}

// A scriptRunner runs script commands against a catalog. Each write is one log entry,
// with indexes counting up from 1.
type scriptRunner struct {
	t       *testing.T
	state   *State
	index   uint64
	waiters []namedWaiter
}

// A namedWaiter is a waiter registered by the script that has not fired yet.
type namedWaiter struct {
	name string
	w    *radix.Waiter
}

func (r *scriptRunner) run(c script.Command) string {
	switch c.Verb {
	case "register":
		return r.write(Command{Op: OpRegister, Registration: scriptRegistration(c)})
	case "deregister":
		return r.write(Command{Op: OpDeregister, Deregistration: Deregistration{
			Node: c.Arg(0), ServiceID: c.Named["service"], CheckID: c.Named["check"],
		}})
	case "locate":
		coord := coordinate.Origin()
		coord.Height = float64(c.Int("ms", 0)) / 1000
		return r.write(Command{Op: OpUpdateCoordinates, Coordinates: []Coordinate{{c.Arg(0), coord}}})
	case "reap":
		return r.write(Command{Op: OpReap, UpTo: uint64(c.Int("index", 0))})
	case "create-query", "update-query", "delete-query", "end-session", "queries", "query", "resolve", "execute":
		return r.runQuery(c)
	case "restore":
		loaded := snapshottest.Reload(r.t, r.state, Load)
		same := loaded.Hash() == r.state.Hash()
		r.state = loaded
		return fmt.Sprintf("same hash: %v", same)
	}
	return r.read(c)
}

// scriptRegistration builds a Registration from a script command: a node with its addr
// and id; a service with its sid, tags and port; and a check written as ID:status,
// whose service is given by "of".
func scriptRegistration(c script.Command) Registration {
	r := Registration{Node: Node{Node: c.Arg(0), ID: c.Named["id"], Address: c.Named["addr"]}}
	r.SkipNodeUpdate = r.Node.Address == ""
	if c.Has("service") {
		r.Service = &Service{Service: c.Named["service"], ID: c.Named["sid"], Port: c.Int("port", 0)}
		if tags := c.Named["tags"]; tags != "" {
			r.Service.Tags = strings.Split(tags, ",")
		}
	}
	if c.Has("check") {
		id, status, _ := strings.Cut(c.Named["check"], ":")
		r.Checks = []Check{{CheckID: id, Status: status, ServiceID: c.Named["of"], Output: c.Named["output"]}}
	}
	return r
}

// write applies one command and returns the script output for it.
func (r *scriptRunner) write(c Command) string {
	return r.applyEntry(func(txn *Txn) error { return txn.Apply(r.index, c) })
}

// applyEntry runs apply as the next log entry. It returns the script output: the result
// and the waiters that fired.
func (r *scriptRunner) applyEntry(apply func(*Txn) error) string {
	r.index++
	txn := r.state.Txn()
	err := apply(txn)
	r.state = txn.Commit()
	txn.Notify()
	out := fmt.Sprintf("%d: ok", r.index)
	if err != nil {
		out = fmt.Sprintf("%d: %v", r.index, err)
	}
	var pending []namedWaiter
	for _, n := range r.waiters {
		if n.w.Fired() {
			out += fmt.Sprintf("\nwakes %s", n.name)
			n.w.Stop()
		} else {
			pending = append(pending, n)
		}
	}
	r.waiters = pending
	return out
}

// read runs a read verb. If the last argument is "wait", it also registers a waiter.
func (r *scriptRunner) read(c script.Command) string {
	var w *radix.Waiter
	name := c.Arg(0)
	if last := len(c.Args) - 1; last >= 0 && c.Args[last] == "wait" {
		w = radix.NewWaiter(nil)
		r.waiters = append(r.waiters, namedWaiter{strings.Join(append([]string{c.Verb}, c.Args[:last]...), " "), w})
	}
	var lines []string
	var index uint64
	switch c.Verb {
	case "nodes":
		lines, index = renderEach(renderNode)(r.state.Nodes(w))
	case "node":
		n, i := r.state.Node(name, w)
		lines, index = renderOptionalNode(n), i
	case "node-by-id":
		n, i := r.state.NodeByID(name, w)
		lines, index = renderOptionalNode(n), i
	case "nodes-by-address":
		lines, index = renderEach(renderNode)(r.state.NodesByAddress(netip.MustParseAddr(name), w))
	case "node-services":
		n, services, i := r.state.NodeServices(name, w)
		lines, index = renderEach(renderService)(services, i)
		lines = append(renderOptionalNode(n), lines...)
	case "services":
		services, i := r.state.Services(w)
		for _, name := range sortedKeys(services) {
			lines = append(lines, fmt.Sprintf("%s %q", name, services[name]))
		}
		index = i
	case "instances":
		lines, index = renderEach(renderInstance)(r.state.Instances(name, w))
	case "node-checks":
		lines, index = renderEach(renderCheck)(r.state.NodeChecks(name, w))
	case "service-checks":
		lines, index = renderEach(renderCheck)(r.state.ServiceChecks(name, w))
	case "coordinates":
		lines, index = renderEach(renderCoordinate)(r.state.Coordinates(w))
	case "coordinate":
		coord, i := r.state.Coordinate(name, w)
		if index = i; coord != nil {
			lines = []string{renderCoordinate(coord)}
		}
	case "state":
		lines, index = renderEach(renderCheck)(r.state.ChecksInState(name, w))
	default:
		return "unknown verb " + c.Verb
	}
	return strings.Join(append(lines, fmt.Sprintf("index %d", index)), "\n")
}

// renderEach returns a function that renders each value of a result and passes its
// index through.
func renderEach[V any](render func(V) string) func([]V, uint64) ([]string, uint64) {
	return func(values []V, index uint64) (lines []string, _ uint64) {
		for _, v := range values {
			lines = append(lines, render(v))
		}
		return lines, index
	}
}

func renderOptionalNode(n *Node) []string {
	if n == nil {
		return []string{"none"}
	}
	return []string{renderNode(n)}
}

func renderNode(n *Node) string {
	s := fmt.Sprintf("node %s at %s", n.Node, n.Address)
	if n.ID != "" {
		s += " id " + n.ID
	}
	return s + fmt.Sprintf(" (%d, %d)", n.CreateIndex, n.ModifyIndex)
}

func renderCoordinate(c *Coordinate) string {
	return fmt.Sprintf("%s has height %.0f ms", c.Node, 1000*c.Coord.Height)
}

func renderService(s *Service) string {
	return fmt.Sprintf("service %s id %s port %d tags %q (%d, %d)", s.Service, s.ID, s.Port, s.Tags, s.CreateIndex, s.ModifyIndex)
}

func renderCheck(c *Check) string {
	s := fmt.Sprintf("check %s on %s is %s", c.CheckID, c.Node, c.Status)
	if c.ServiceID != "" {
		s += fmt.Sprintf(" of %s (%s, %q)", c.ServiceID, c.ServiceName, c.ServiceTags)
	}
	return s + fmt.Sprintf(" (%d, %d)", c.CreateIndex, c.ModifyIndex)
}

func renderInstance(i Instance) string {
	s := fmt.Sprintf("%s at %s:%d", i.Service.ID, i.Node.Address, i.Service.Port)
	for _, c := range i.Checks {
		s += fmt.Sprintf(", %s %s", c.CheckID, c.Status)
	}
	return s
}
