// Package clustercmd has the commands that watch and operate a running cluster: cluster, node,
// reassign, client, metrics and console.
//
// The subcommands that work beside one node come from servecmd.
package clustercmd
