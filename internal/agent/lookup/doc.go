// Package lookup finds nodes, services and prepared queries for DNS.
//
// Every layer has one method, [Finder.Lookup], which takes a [Request] and returns an
// [Answer]:
//
//	client agent                                server
//
//	dns.Server                                  dns.Server
//	    |                                           |
//	DNSSource   adds the DNS token              DNSSource
//	    |                                           |
//	Cache       falls back during an outage     Cache   (only for other datacenters)
//	    |                                           |
//	Client ------- server port ---> Handler --> Store   checks staleness and permissions
//	                                                |
//	                                            catalog, or another datacenter
//
// The servers of another datacenter serve only the HTTP API, and so do the local ones for
// blocking queries. Such lookups become API requests (remote.go):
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
// Every answer that comes from another agent is cached. By default, the cache is only a
// fallback for when no server responds promptly (fallback.go). Once an outage is confirmed,
// lookups stop waiting, and a single probe watches for its end (outage.go). With
// [Config.UseCache], lookups are served from the cache first, and blocking queries keep
// services and nodes current.
package lookup
