// Package services manages the services and checks of one agent.
//
//	files, HTTP API --> Registry --> local: decides each check's status
//	                     |     ^            and the desired catalog state
//	                     v     |
//	                    probe: runs the checks
//
// Start with [Registry]. Its event loop owns the pure core in package localcatalog, which
// determines the status of each check (see checkstatus.go there). The loop also starts
// and stops checks in package probe, and sends registrations to the servers.
//
// The data directory stores the registrations received over HTTP (definitionfiles.go)
// and the state of TTL checks (ttlreports.go).
package services
