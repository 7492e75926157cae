// Package connection connects a command to the cluster that its flags, variables or profile name.
// It also stores the profiles.
package connection
