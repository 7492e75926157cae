// Package exit decides how a command ends: it has the errors that choose an exit code, and the
// signals that interrupt a command.
package exit
