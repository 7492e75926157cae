// Package check reviews how a cluster is set up: its settings, its racks, and what its nodes
// measure of their disks, network and clocks. [Observe] sends the requests, [Observations.Assess]
// decides without any, and [Run] does both.
package check
