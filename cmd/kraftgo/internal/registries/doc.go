// Package registries connects a command to a schema registry: the cluster's own, or one that the
// user has named.
package registries
