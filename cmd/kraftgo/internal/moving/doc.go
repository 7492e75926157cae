// Package moving has the flags and the reports of progress of all commands that move replicas.
package moving
