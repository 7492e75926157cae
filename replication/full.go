package replication

import (
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// WaitsForRoom reports whether the leader must refuse new records: a follower's disk is full, and too
// few other replicas are in sync to go on without it. A move to a full disk only pauses.
func (a *Assignment) WaitsForRoom(leader wire.BrokerID) bool {
	isSettled := func(id wire.BrokerID) bool { return !slices.Contains(a.Adding, id) }
	isFullFollower := func(id wire.BrokerID) bool { return id != leader && isSettled(id) }
	if !slices.ContainsFunc(a.Full, isFullFollower) {
		return false
	}
	roomy := 0
	for _, id := range a.InSync {
		if isSettled(id) && !slices.Contains(a.Full, id) {
			roomy++
		}
	}
	return roomy < max(1, a.MinInSync)
}
