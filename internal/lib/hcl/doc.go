// Package hcl reads HCL, the configuration language of Consul and its sisters,
// into the same tree of values that the JSON form of a text gives.
//
//	v, err := hcl.Parse([]byte(`
//		service {
//		  name = "web"
//		  port = 80
//		}`))
//	v.Members[0].Key                      // "service"
//	v.Members[0].Value.Members[1].Value   // the number 80
//
// Every value remembers where it stands, so that whoever judges it can point at
// the place.
//
// # The language
//
//	# a comment        // another        /* and a third */
//	name  = "web"                     text; \n, \t, \", \\, \u00e4; ${...} stays as it is
//	port  = 80                        also -1, 1.5, 1e3, 0x1F
//	on    = true
//	tags  = ["a", "b",]               a last comma does no harm
//	meta  = { zone = "a" }            or meta { zone = "a" }
//	args  = <<EOF                     lines up to EOF; <<-EOF takes their indentation away
//	text
//	EOF
//	key "config/" { policy = "read" } a block with a label
//
// # Blocks
//
// JSON has no blocks, so they become what a person would write there:
//
//	check { a = 1 }                   {"check": {"a": 1}}
//	check { a = 1 }  check { a = 2 }  {"check": [{"a": 1}, {"a": 2}]}
//	key "x" { a = 1 }                 {"key": {"x": {"a": 1}}}
//	key "x" { a = 1 }  key "y" {}     {"key": {"x": {"a": 1}, "y": {}}}
//
// A single block may stand for a list of one ([Value.Block]), since only the
// reader knows where a list belongs. A key that is set twice with "=" is there
// twice, as in JSON: the reader has to complain.
//
// # Bounds
//
// Values nest at most [MaxDepth] levels. No input panics, and no input takes more
// than a few times its own size in memory.
//
// Source: what Consul 1.x accepts, which is the first version of the language
// (github.com/hashicorp/hcl), with the colons and the null of the second.
package hcl
