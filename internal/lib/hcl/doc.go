// Package hcl parses HCL, the configuration language of Consul and related tools, into
// the same tree of values as the equivalent JSON.
//
//	v, err := hcl.Parse([]byte(`
//		service {
//		  name = "web"
//		  port = 80
//		}`))
//	v.Members[0].Key                      // "service"
//	v.Members[0].Value.Members[1].Value   // the number 80
//
// Every value records its offset in the input, so that callers can report errors with a
// position.
//
// # The language
//
//	# a comment        // another        /* and a third */
//	name  = "web"                     string; \n, \t, \", \\, \u00e4; ${...} is kept verbatim
//	port  = 80                        also -1, 1.5, 1e3, 0x1F
//	on    = true
//	tags  = ["a", "b",]               a trailing comma is allowed
//	meta  = { zone = "a" }            or meta { zone = "a" }
//	args  = <<EOF                     lines up to EOF; <<-EOF strips their indentation
//	text
//	EOF
//	key "config/" { policy = "read" } a block with a label
//
// # Blocks
//
// JSON has no blocks, so blocks are converted to their natural JSON equivalent:
//
//	check { a = 1 }                   {"check": {"a": 1}}
//	check { a = 1 }  check { a = 2 }  {"check": [{"a": 1}, {"a": 2}]}
//	key "x" { a = 1 }                 {"key": {"x": {"a": 1}}}
//	key "x" { a = 1 }  key "y" {}     {"key": {"x": {"a": 1}, "y": {}}}
//
// A single block may represent a one-element list ([Value.Block]), because only the
// caller knows where a list is expected. A key assigned twice with "=" appears twice,
// as in JSON, and the caller is responsible for rejecting it.
//
// # Limits
//
// Values nest at most [MaxDepth] levels deep. The parser never panics, and its memory
// use is a small multiple of the input size.
//
// The grammar is the one that Consul 1.x accepts: HCL version 1
// (github.com/hashicorp/hcl), plus the colons and null of version 2.
package hcl
