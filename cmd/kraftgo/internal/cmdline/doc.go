// Package cmdline has the kinds of flags and arguments that several families of commands use, and
// finds commands and flags by their names.
package cmdline
