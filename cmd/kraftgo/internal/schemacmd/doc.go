// Package schemacmd has 'kraftgo schema', which reads and changes the subjects of a schema
// registry.
package schemacmd
