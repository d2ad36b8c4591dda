// Package agenttags defines the tags that every agent gossips about itself.
//
//	a server   role=consul  dc=dc1  port=8300  build=1.2.0  level=2  cluster=9f3c0a
//	a client   role=node    dc=dc1             build=1.2.0
//
// [ParseAgent] parses them.
package agenttags
