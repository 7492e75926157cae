// Package root puts the families of commands together, and runs a command line. It also has the
// commands about the program itself: help, manual, completion and version.
package root
