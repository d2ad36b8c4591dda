// Package localcatalog holds an agent's desired state for its node: the services, their
// checks, and the checks' statuses. It keeps the catalog consistent with that state
// through anti-entropy. The package is a pure core: callers pass in the time and
// results, and actions are returned as [Effects].
//
// The agent is the source of truth and the catalog is a copy. If the servers lose data,
// each running agent restores its own entries.
//
//	check results, TTL reports       definitions (files, HTTP)
//	            |                               |
//	            v                               v
//	+-----------------------------------------------------+
//	| State: services, checks; each with a generation and |
//	| a flag for whether the catalog matches (synced)     |
//	+-----------------------------------------------------+
//	     |   items that are not in sync  ^  results: FetchDone, WriteDone
//	     v                               |
//	  Register, Deregister, Fetch  ->  a server
//
// # A worked example
//
//	s := localcatalog.New(now, localcatalog.Config{Node: node, Rand: rng})
//	s.AddService(now, web, false)
//	for _, call := range s.Effects(now).Calls {
//		go send(call) // initially a Fetch; pass its result to s.FetchDone
//	}
//	s.SetCheck(now, "service:web", catalog.Passing, "HTTP GET ...: 200 OK")
//	// ... Effects now has a Register that carries web and its check.
//	// Call Tick when Deadline is reached.
//
// # Anti-entropy
//
// Changes are written immediately. In addition, a full sync compares the catalog's
// entries for this node with the desired state, at startup and then about once a
// minute, or less often in a large cluster. Up to 16 services are registered
// concurrently, one per call. A failed call is retried after a new full sync, with a
// jittered backoff of 1 s, 2 s and so on up to 15 s. A failed write may still be in
// flight and overwrite later writes, so another full sync runs 20 s after the failure.
//
// Nothing is written before the first full sync, so a restarted agent adopts the
// existing entries instead of rewriting them. Checks that have no result yet keep their
// previous status, and tags that others may change (with EnableTagOverride) are not
// reset.
//
// Catalog entries for this node that the agent does not know about are removed and
// reported in an [Event]. To register something permanently, register it with the
// agent. The "consul" service and the serfHealth check belong to the leader and are
// never modified.
//
// # Invariants
//
//   - Each call gets exactly one result. Calls run concurrently only if each registers
//     a single service; all other calls run alone.
//   - An item is synced only if the catalog has returned or acknowledged its current
//     generation.
//   - A removed item is retained, marked as removed, until the catalog has removed it
//     too.
//   - A service check exists only while its service does.
//   - If there are no further changes or failures, everything is synced after two calls
//     per unsynced group. A group is the node with its checks, or a service with its
//     checks.
//
// Source: Consul's documentation of anti-entropy and of check definitions.
package localcatalog
