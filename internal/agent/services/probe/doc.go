// Package probe runs health checks. It performs only the I/O; package localcatalog decides
// what the results mean for a service.
//
// A [Runner] has one goroutine per check. The first run starts at a random time within
// one second, to spread out an agent's checks. Later runs start once per interval,
// measured from start to start. Runs never overlap: if one takes longer than the
// interval, the next starts as soon as it ends.
//
//	r := probe.New(probe.Options{Network: network.System, Report: report})
//	r.Start(def)  // calls report("service:web", "passing", "HTTP GET ...: 200 OK") after each run
//	r.Stop(def.ID)
//	r.Close()     // stops all checks and waits for them
//
// Results map to statuses as documented by Consul:
//
//	        passing                        warning  critical
//	script  exit code 0                    1        other codes, signal, timeout
//	docker  exit code 0                    1        other codes, timeout
//	http    status 2xx                     429      other statuses, timeout
//	tcp     connects                                error, timeout
//	udp     responds to an empty datagram           error, timeout
//	grpc    SERVING                                 other states, timeout
//	h2ping  echoes an HTTP/2 PING                   error, timeout
//
// A check's output is limited to the size in its policy, and no more than that is
// buffered. For a script, the end of the output is kept, because errors appear there.
// For an HTTP response, the beginning is kept. A script runs in its own process group.
// The whole group is killed on timeout, on Stop and Close, and when the script exits,
// so that background processes do not accumulate.
//
// Anyone who can define a script check can run programs. Script checks are therefore
// disabled unless [Options] enables them. A disabled check never passes, and its output
// explains why.
package probe
