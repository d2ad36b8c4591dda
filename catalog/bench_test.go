package catalog

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// newClusterState returns a catalog with the given number of live nodes, each running
// an instance of the service web with one check.
func newClusterState(nodes int) *State {
	txn := New().Txn()
	for i := range nodes {
		txn.Apply(uint64(i+1), registerWithStatus(i, Passing))
	}
	return txn.Commit()
}

// registerWithStatus returns a command that registers the given node and its service,
// and sets the status of the service's check.
func registerWithStatus(node int, status string) Command {
	return Command{Op: OpRegister, Registration: Registration{
		Node:    Node{Node: fmt.Sprintf("node-%06d", node), Address: fmt.Sprintf("10.%d.%d.%d", node>>16, node>>8&255, node&255)},
		Service: &Service{Service: "web", Tags: []string{"v1"}, Port: 80},
		Checks: []Check{
			{CheckID: SerfHealth, Status: Passing},
			{CheckID: "http", ServiceID: "web", Status: status},
		},
	}}
}

// BenchmarkCheckStatusChange toggles a check between critical and passing. The cost
// must not grow with the size of the cluster.
func BenchmarkCheckStatusChange(b *testing.B) {
	for _, nodes := range []int{100, 10_000} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			s := newClusterState(nodes)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				txn := s.Txn()
				// Each pass over the first 100 nodes sets the opposite status from the
				// previous pass.
				txn.Apply(uint64(nodes+i+1), registerWithStatus(i%100, []string{Critical, Passing}[i/100%2]))
				s = txn.Commit()
				txn.Notify()
			}
		})
	}
}

// BenchmarkRegisterOnLargeNode registers a service with a check on a node that already
// has many services. The cost must not grow with the number of services.
func BenchmarkRegisterOnLargeNode(b *testing.B) {
	register := func(s *State, index uint64, service, port int) *State {
		txn, id := s.Txn(), fmt.Sprint("service-", service)
		txn.Apply(index, Command{Op: OpRegister, Registration: Registration{
			Node:    Node{Node: "n", Address: "10.0.0.1"},
			Service: &Service{Service: id, Port: port},
			Checks:  []Check{{CheckID: "of-" + id, ServiceID: id, Status: Passing}},
		}})
		s = txn.Commit()
		txn.Notify()
		return s
	}
	for _, services := range []int{10, 8000} {
		b.Run(fmt.Sprintf("services=%d", services), func(b *testing.B) {
			s := New()
			for i := range services {
				s = register(s, uint64(i+1), i, 1)
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				s = register(s, uint64(services+i+1), i%services, i%1000+2)
			}
		})
	}
}

// BenchmarkRegisterUnchanged re-registers unchanged data, as anti-entropy does.
func BenchmarkRegisterUnchanged(b *testing.B) {
	s := newClusterState(10_000)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		txn := s.Txn()
		txn.Apply(uint64(10_001+i), registerWithStatus(i%10_000, Passing))
		s = txn.Commit()
		txn.Notify()
	}
}

// BenchmarkInstances measures the read that serves health queries and DNS responses.
func BenchmarkInstances(b *testing.B) {
	for _, nodes := range []int{3, 1000} {
		b.Run(fmt.Sprintf("instances=%d", nodes), func(b *testing.B) {
			s := newClusterState(nodes)
			b.ReportAllocs()
			for b.Loop() {
				if instances, _ := s.Instances("web", nil); len(instances) != nodes {
					b.Fatal(len(instances))
				}
			}
		})
	}
}

// BenchmarkQuery resolves a template and executes the resulting query for a service
// with five instances.
func BenchmarkQuery(b *testing.B) {
	txn := New().Txn()
	for i := range 5 {
		n := Node{Node: fmt.Sprint("n", i), Address: fmt.Sprint("10.0.0.", i)}
		txn.Apply(1, Command{Op: OpRegister, Registration: Registration{Node: n, Service: &Service{Service: "web", Tags: []string{"a"}}}})
	}
	txn.Apply(2, Command{Op: OpCreateQuery, Query: &Query{ID: "t", Name: "geo-",
		Template: QueryTemplate{Type: NamePrefixMatch, Regexp: "^geo-(.*?)-([^-]+?)$"},
		Service:  ServiceQuery{Service: "${match(1)}", Tags: []string{"${match(2)}"}}}})
	s, rng := txn.Commit(), rand.New(rand.NewPCG(1, 1))
	b.ReportAllocs()
	for b.Loop() {
		q, _, err := s.Resolve("geo-web-a", nil)
		if err != nil || len(s.Execute(q, QuerySource{}, RemoteDatacenters{}, rng).Instances) != 5 {
			b.Fatal(err)
		}
	}
}
