// Package tidy checks rules for the whole source tree: which packages may import which, that the
// top-level folders form no circle, that pure packages only compute, that each package has a doc
// comment, that plurals agree with their counts, that no code matches the text of an error, that only
// the suites start nodes, that recipes find their tests, and that another module can use kraftgotest.
// Run it with
//
//	go test ./cmd/tidy
//
// A rule for the whole tree is binding only if a test in this package checks it.
package tidy
