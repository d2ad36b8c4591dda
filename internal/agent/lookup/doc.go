// Package lookup finds nodes, services and prepared queries in any datacenter, for DNS
// and for prepared query failover.
//
// A [Source] passes lookups in the local datacenter to the source that it wraps. It
// turns lookups in other datacenters into requests to the agent's own HTTP API, which
// can route them:
//
//	web.service.dc2.consul    GET /v1/health/service/web?dc=dc2&max_stale=...
//	n1.node.dc2.consul        GET /v1/catalog/node/n1?dc=dc2&max_stale=...
//	geo.query.dc2.consul      GET /v1/query/geo/execute?dc=dc2&max_stale=...
//
// When a local query fails over, it reads the service from the other datacenter and
// filters the instances locally, so the query need not be defined there.
//
// A slow link delays only the lookups that use it. The number of pending lookups for
// each datacenter is limited, and lookups beyond the limit fail immediately.
//
// # The cache
//
// Every result that comes from another agent is cached. By default, the cache is only a
// fallback for when no server responds promptly (cached.go). Once an outage is confirmed,
// lookups stop waiting, and a single probe watches for its end (outage.go). With
// [Config.UseCache], lookups are served from the cache first, and blocking queries keep
// services and nodes current.
package lookup
