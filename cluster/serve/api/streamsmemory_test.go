package api

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// keepingGroups reserves the memory of 100,000 tasks for each streams member, and never releases it.
type keepingGroups struct{ Groups }

func (keepingGroups) StreamsHeartbeat(from groups.Caller, _ *message.StreamsGroupHeartbeatRequest, reply func(*streams.Response)) {
	if from.Reserve(12<<20) == nil {
		reply(streams.Refused(wire.ErrGroupMaxSizeReached, ""))
		return
	}
	reply(&streams.Response{})
}

func TestTheTasksOfAStreamsGroupCountAsMemory(t *testing.T) {
	b := newTestBroker(t)
	b.Groups, b.GroupMemory = keepingGroups{}, listen.NewBudget(32<<20)
	for i, want := range []wire.ErrorCode{wire.ErrNone, wire.ErrNone, wire.ErrGroupMaxSizeReached} {
		if got := b.joinStreamsGroup("t").ErrorCode; got != want {
			t.Errorf("join %d gets %v, want %v", i+1, got, want)
		}
	}
}
