package gossip

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
)

// Member is what a node publishes about itself.
type Member struct {
	Cluster string
	// HistoryID is the metadata.HistoryID of the node's metadata. Every 'kraftgo cluster recover'
	// re-creates the metadata, and so begins a new history. It is "" before the first recovery.
	HistoryID string
	Directory wire.UUID
	Broker    wire.BrokerID // NoBroker: not registered yet
	Nonce     uint64        // random, for each start
	Internal  string        // host:port of its internal listener
	Gossip    string        // host:port of its gossip sockets
	Rack      string
	Leading   bool // the node believes that it leads the metadata quorum
	Voter     bool // the node believes that it is a member of the quorum, and that it leads or is in touch with the leader
}

const (
	memberVersion = 1
	// maxMemberBytes is how many bytes a member may publish about itself. memberlist panics if
	// there are more.
	maxMemberBytes = 512
)

var errMember = errors.New("cannot decode a gossip member")

// name returns the member's name in memberlist, which differs for every start of every node.
func (m *Member) name() string { return fmt.Sprintf("%s.%016x", m.Directory, m.Nonce) }

func (m *Member) appendTo(b []byte) []byte {
	b = wire.AppendInt8(b, memberVersion)
	b = wire.AppendString(b, m.Cluster, true)
	b = wire.AppendString(b, m.HistoryID, true)
	b = wire.AppendUUID(b, m.Directory)
	b = wire.AppendInt32(b, int32(m.Broker))
	b = wire.AppendInt64(b, int64(m.Nonce))
	b = wire.AppendString(b, m.Internal, true)
	b = wire.AppendString(b, m.Gossip, true)
	b = wire.AppendString(b, m.Rack, true)
	b = wire.AppendBool(b, m.Leading)
	return wire.AppendBool(b, m.Voter)
}

func readMember(r *wire.Reader) (m Member) {
	if v := r.Int8(); r.Err() == nil && v != memberVersion {
		r.Fail("version %d, this kraftgo knows %d", v, memberVersion)
	}
	m.Cluster, m.HistoryID, m.Directory = r.String(true), r.String(true), r.UUID()
	m.Broker, m.Nonce = wire.BrokerID(r.Int32()), uint64(r.Int64())
	m.Internal, m.Gossip, m.Rack = r.String(true), r.String(true), r.String(true)
	m.Leading, m.Voter = r.Bool(), r.Bool()
	return m
}

func decodeMember(b []byte) (Member, error) {
	r := wire.NewReader(b)
	m := readMember(&r)
	if r.Err() == nil && r.Remaining() > 0 {
		r.Fail("%d bytes left over", r.Remaining())
	}
	if err := r.Err(); err != nil {
		return Member{}, fmt.Errorf("%w: %w", errMember, err)
	}
	return m, nil
}
