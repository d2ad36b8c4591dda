// Package limit protects an agent from overload. It limits the connections that clients
// and peers can open, the work they can request and the warnings they can trigger.
package limit
