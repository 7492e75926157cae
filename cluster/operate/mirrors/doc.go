// Package mirrors creates, changes, verifies and switches over the mirrors of a cluster, by
// requests to its controller. Package cluster/mirror answers them, and uses the same types.
package mirrors
