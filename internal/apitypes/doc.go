// Package apitypes defines the JSON types of the HTTP API that both the server
// (package api) and the Go client (package api/client) use. It imports no server
// code, so a program that uses the client does not link Raft or gossip.
//
// Users do not import this package: package api has an alias for each type. The
// exported fields and methods of those types are therefore public API.
//
// [DecodeFields] decodes request bodies. It accepts the same field spellings as Consul
// and rejects unknown fields.
package apitypes
