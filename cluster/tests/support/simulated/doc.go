// Package simulated has a network, disks, wall clocks and a bucket in memory, with their faults. Tests
// give them to nodes through package hooks, and run in a bubble of testing/synctest, where waiting
// takes no real time.
//
// The clock of a bubble stands still while a goroutine waits for a mutex. franz-go holds mutexes
// while it waits, so tests that produce or consume with it need its build tag synctests.
package simulated
