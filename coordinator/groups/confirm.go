package groups

import (
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// memberProofAge is how old the proof of this coordinator's leadership may be when it confirms a
// member. A successor gives a member's partitions to another one only when the member's session or
// rebalance timeout has passed there, and both are longer. So most heartbeats need no call.
const memberProofAge = time.Second

// confirm calls send, which sends a response with a code, when it is certain that no other
// coordinator has made the response wrong. Otherwise it calls refuse. Any goroutine may call them.
func (s *groupShard) confirm(code wire.ErrorCode, send func(), refuse func(wire.ErrorCode)) {
	switch code {
	case wire.ErrNotCoordinator, wire.ErrCoordinatorNotAvailable, wire.ErrCoordinatorLoadInProgress:
		send() // it says nothing about the group
	default:
		s.Confirm(0, send, refuse)
	}
}

// confirmMember is confirm for the response to a heartbeat or SyncGroup request. It is called after
// the member's session was renewed, so the group keeps its members while it cannot be confirmed.
func (s *groupShard) confirmMember(code wire.ErrorCode, send func(), refuse func(wire.ErrorCode)) {
	switch {
	case mutant.ConfirmOnlyStableOffsets.On():
		send()
	case code == wire.ErrNone:
		s.Confirm(memberProofAge, send, refuse)
	default:
		s.confirm(code, send, refuse)
	}
}
