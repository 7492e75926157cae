// Package rights knows which ACLs each command needs, and names them when a broker refuses the
// command.
package rights
