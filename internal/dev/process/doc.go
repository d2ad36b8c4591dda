// Package process runs real agents as separate processes, for tests and benchmarks.
//
//	func TestMain(m *testing.M) { process.Main(m, 12) }
//
//	func TestWriteSurvivesLeader(t *testing.T) {
//		t.Parallel()
//		process.ExpectElections(t, "kills the leader")
//		servers := process.StartCluster(t, 3)
//		client := process.StartAgent(t, "-retry-join="+servers[0].IP).AwaitReady()
//		client.MustDo(200, "PUT", "/v1/kv/a", "1")
//		servers.AwaitLeader().Kill()
//		client.AwaitResponse(200, "1", "GET", "/v1/kv/a?raw", "")
//	}
//
// Each [Agent] has its own loopback address and the default ports, so tests can run in
// parallel. It runs the code in the working tree, unless its Binary is a [Release] or
// [Consul]. It is killed when the test ends, and a failed test logs its output.
//
// No wait asserts a speed: each ends with its condition, or fails after [Timeout].
//
// Functions that take no test, such as [Start] and [Poll], return errors instead.
package process
