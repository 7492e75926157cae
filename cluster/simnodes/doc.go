// Package simnodes runs clusters of real nodes under random faults, on the network, disks and clocks of
// package simulated. It has only tests. Package sim simulates the pure state machines instead, and is
// much faster.
//
// TestSimulatedMetadata runs nodes without partitions. TestSimulatedClusters adds partitions, real
// clients, an operator and a mirror, and needs the build tag synctests.
package simnodes
