// Package terminal finds out whether a stream is a terminal, reads passwords without showing them,
// and escapes JSON for a terminal.
package terminal
