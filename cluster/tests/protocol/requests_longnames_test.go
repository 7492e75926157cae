package protocol

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// In newer versions of a request, a name can have any length. In a record, a name is cut after
// 32767 bytes. So after a restart, a coordinator would know only the beginning of a longer name. To
// prevent this, the coordinators refuse requests with such names.
func TestNamesTooLongForARecordAreRefused(t *testing.T) {
	t.Parallel()
	conn := nodetest.DialRaw(t, kraftgotest.Start(t, nil))
	long := strings.Repeat("x", 32768)
	var id message.InitProducerIDResponse
	conn.RoundTrip(4, &message.InitProducerIDRequest{TransactionalID: &long, TransactionTimeoutMs: 1000, ProducerID: wire.NoProducerID, ProducerEpoch: -1}, &id)
	if id.ErrorCode != wire.ErrInvalidRequest {
		t.Errorf("InitProducerId with a transactional id of %d bytes: got %s, want INVALID_REQUEST", len(long), id.ErrorCode)
	}
	for name, change := range map[string]func(*message.JoinGroupRequest){
		"instance id":   func(m *message.JoinGroupRequest) { m.GroupInstanceID = &long },
		"protocol type": func(m *message.JoinGroupRequest) { m.ProtocolType = long },
		"protocol":      func(m *message.JoinGroupRequest) { m.Protocols[0].Name = long },
	} {
		m := &message.JoinGroupRequest{GroupID: "g", SessionTimeoutMs: 10_000, RebalanceTimeoutMs: 10_000, ProtocolType: "consumer", Protocols: []message.JoinGroupRequestProtocol{{Name: "range"}}}
		change(m)
		var joined message.JoinGroupResponse
		if conn.RoundTrip(7, m, &joined); joined.ErrorCode != wire.ErrInvalidRequest {
			t.Errorf("JoinGroup with a %s of %d bytes: got %s, want INVALID_REQUEST", name, len(long), joined.ErrorCode)
		}
	}
}
