// Package filter implements Consul's ?filter= expression language. An expression tests
// the fields of each element in a response and selects the elements to keep. The
// package is exported only for compatibility; applications should not import it.
//
//	keep, err := filter.New(`Service.Meta.env == "prod" and v1 in Service.Tags`, fields)
//	if err != nil {
//		return err // at position 30: expected ...
//	}
//	list = slices.DeleteFunc(list, func(i Instance) bool { return !keep(i) })
//
// # Grammar
//
//	or       = and { "or" and }
//	and      = not { "and" not }
//	not      = "not" not | "(" or ")" | quant | match
//	quant    = ( "any" | "all" ) selector "as" name [ "," name ] "{" or "}"
//	match    = selector ( "==" | "!=" ) value
//	         | selector "is" [ "not" ] "empty"
//	         | selector [ "not" ] ( "contains" | "matches" ) value
//	         | value [ "not" ] "in" selector
//	selector = word { "." ( word | digits ) | "[" string "]" }
//	         | string                       a JSON pointer: "/Service/Meta/env"
//	value    = selector | number | string   a selector is taken as a literal string
//	string   = `"` text with Go escapes `"` | "`" raw text "`"
//	number   = [ "-" ] digits [ "." digits ]
//	name     = word | "_"
//	word     = letter { letter | digit | "_" | "/" }
//
// Keywords are lowercase. The operators, from highest to lowest precedence, are:
//
//	( )
//	==  !=  in  contains  matches  is empty  (and their negations)
//	not
//	and
//	or
//
// So the filter
//
//	Node == n1 and not v1 in Tags or Port == 80
//
// is parsed as
//
//	((Node == "n1" and not ("v1" in Tags)) or Port == "80")
//
// which is also what (*Expression).String returns.
//
// # Semantics
//
// A [Schema] maps names to the fields that can be selected. An unknown name is an
// error, so that a misspelled filter does not appear to work. The meaning of an
// operator depends on the field's type:
//
//	field            ==       in, contains   matches   is empty
//	string           equal    substring      RE2       ""
//	number, boolean  equal    -              -         -
//	list of strings  -        element        -         no element
//	map              -        key            -         no key
//	list of structs  -        -              -         no element
//
// Map values are selected by key: Meta.env, or Meta["a key"] if the key is not a word.
// A missing key is not an error. For a missing key, ==, contains and matches are false,
// their negations are true, and "is empty" is true. A selector can also reach through a
// list of structs to a field of its elements. The match is then true if it holds for at
// least one element: "Checks.Status != passing" means that some check is not passing,
// and its opposite is "not Checks.Status != passing".
//
// To test several fields of the same element, use "any". To test every element, use
// "all", which is true for an empty list:
//
//	any Checks as c { c.Status == critical and c.Name == disk }
//	all Meta as key, value { key matches "^x-" or value is not empty }
//
// A single variable is bound to each element of a list or each key of a map. With two
// variables, the first is bound to the zero-based index or the key, and the second to
// the value. The name _ discards its value. Inside the braces, a variable shadows a
// field of the same name.
//
// # Limits
//
// An expression may be at most MaxLength bytes long. Negations, parentheses and braces
// may nest up to MaxDepth levels, and quantifiers up to MaxQuantifiers. All regular
// expressions of a filter share one memory budget. A match takes time linear in the
// length of the string it tests, even for regular expressions.
package filter
