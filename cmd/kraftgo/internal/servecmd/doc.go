// Package servecmd has the commands that run a node: dev, init, join, start, run and container. It
// also has those that work beside one node: kubernetes, 'node probe', 'cluster token' and 'cluster
// recover'.
//
// A node can be founded from a backup, so the package takes the flags for that from bucketcmd.
package servecmd
