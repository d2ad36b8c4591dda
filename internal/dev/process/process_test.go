package process

import "testing"

func TestMain(m *testing.M) { Main(m, 2) }

// The tests of cmd/praetor cover the rest of this package.
func TestConsulClusterRunsUntilTestEnds(t *testing.T) {
	binary := Consul(t)
	var servers Cluster
	t.Run("cluster", func(t *testing.T) {
		servers = NewCluster(t, binary, 3).Start()
		servers.AwaitLeader().AwaitResponse(200, "true", "PUT", "/v1/kv/a", "1")
	})
	for _, a := range servers {
		if !a.Exited() {
			t.Errorf("%s outlived its test", a.IP)
		}
	}
}
