package api

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A heartbeat of 30 bytes can get the endpoints of all members, with their partitions.
func TestTheEndpointsOfAStreamsGroupCannotFillTheMemory(t *testing.T) {
	if !handlerByKey[message.KeyStreamsGroupHeartbeat].hasLongResponse {
		t.Error("a client that reads no responses gets ever more")
	}
	for n, isValid := range map[int]bool{255: true, 256: false} {
		q := &message.StreamsGroupHeartbeatRequest{GroupID: "g", MemberID: "a", MemberEpoch: 2, UserEndpoint: &message.StreamsGroupHeartbeatRequestEndpoint{Host: strings.Repeat("h", n)}}
		if refusal := streams.Validate(q); (refusal == nil) != isValid {
			t.Errorf("a host of %d bytes gets %v", n, refusal)
		}
	}
}
