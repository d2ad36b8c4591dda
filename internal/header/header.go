// Package header lists the HTTP headers that Praetor adds to Consul's.
//
// Agents trust the request headers below, so an agent removes them from the requests of
// its users. A release that does not know a header ignores it and never sends it.
package header

import "strings"

// IsPrivate reports whether a canonical header name is one of Praetor's.
func IsPrivate(name string) bool { return strings.HasPrefix(name, "X-Praetor-") }

// The agent that receives a user's request adds these, for the server that serves it.
const (
	Agent       = "X-Praetor-Agent"        // its node name, for _agent and for new sessions
	Client      = "X-Praetor-Client"       // the user's address, by which a prepared query may sort
	TokenOrigin = "X-Praetor-Token-Origin" // where the token came from, for error messages
	Translate   = "X-Praetor-Translate"    // the user's datacenter, if other datacenters' addresses must be translated
)

// Each hop to the server port sets these anew.
const (
	// Cluster and Epoch hold the identity that the sender expects, in hexadecimal. A server
	// with another one responds with status 421 and its own, and the sender tries the next.
	Cluster  = "X-Praetor-Cluster"
	Epoch    = "X-Praetor-Epoch"
	NeedsACL = "X-Praetor-Needs-Acl" // the sender has default_policy deny
	NoHold   = "X-Praetor-No-Hold"   // reject the request at once if there is no leader
	MaxStale = "X-Praetor-Max-Stale" // the age that a lookup accepts
)

// A server adds these to a request for another datacenter.
const (
	FromDatacenter = "X-Praetor-Datacenter"
	FromCluster    = "X-Praetor-From-Cluster"    // in hexadecimal
	Primary        = "X-Praetor-Primary"         // sent to the primary datacenter, and never forwarded again
	KeyringRelayed = "X-Praetor-Keyring-Relayed" // the keyring operation applies only to the LAN pool
)

// A server adds these to its response to an agent.
const (
	Leaderless = "X-Praetor-Leaderless" // it had no leader and appended nothing to its log
	LeaderAge  = "X-Praetor-Leader-Age" // for a probe: how long it has known its leader
	NoPath     = "X-Praetor-No-Path"    // the requested datacenter does not exist
	Rejected   = "X-Praetor-Rejected"   // the reason for status 421
	Staleness  = "X-Praetor-Staleness"  // the age of a lookup's result
)

// Users see these.
const (
	// a prepared query found nothing, and a failover datacenter did not respond
	Incomplete   = "X-Praetor-Incomplete"
	More         = "X-Praetor-More"          // whether another page follows; if absent, the listing is whole
	RestoreNotes = "X-Praetor-Restore-Notes" // the number of notes in the response to a restore
	Page         = "X-Praetor-Page"          // in a request: the web UI sent this write
)
