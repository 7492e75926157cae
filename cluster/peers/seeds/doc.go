// Package seeds asks the nodes whose addresses a node is started with for their cluster. A node that
// joins learns the cluster's id from them, and a member checks that they are of its own cluster.
package seeds
