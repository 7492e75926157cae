// Package fields finds fields in JSON texts, and filters texts by them. It only computes.
//
//	filter    = condition { "and" condition }
//	condition = path ( "present" | "absent" | operator value )
//	operator  = "=" | "!=" | "<" | "<=" | ">" | ">=" | "contains"
//	path      = "." | ( name | index ) { "." name | index }
//	index     = "[" digits "]" | "[*]"
//	name      = word | string
//	value     = word | string
//
// A string is written as in JSON. The path "." is the whole text.
//
// A search looks at millions of texts, so the package builds no tree. It skips over the text up
// to a field, and checks the syntax only of a text that matches.
//
// # What if
//
//   - a text is not JSON: it matches no filter, not even one with "absent";
//   - an object has a name twice: the first field counts;
//   - a path with [*] leads to several values: a condition holds if it holds for one of them. So
//     "absent" needs an item that lacks the rest of the path;
//   - a number has more digits than a float64: it is compared exactly.
package fields
