package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// testQuorum is the quorum of a node that is a member and does not lead.
type testQuorum struct {
	calls.Quorum
	leader  wire.UUID // zero: not known
	members []quorum.Member
}

func (q testQuorum) LeaderTerm() wire.Term              { return 0 }
func (q testQuorum) Leader() (wire.UUID, string, error) { return q.leader, "127.0.0.1:1", nil }
func (q testQuorum) Status() (quorum.Status, error)     { return quorum.Status{Members: q.members}, nil }

// A request for the controller is refused at once if too few voters are alive to elect a
// controller. The error names the voters that are away. In all other cases the search for the
// controller begins.
func TestRequestsAreRefusedWhileNoControllerCanBeElected(t *testing.T) {
	voter := func(id byte) quorum.Member {
		return quorum.Member{ID: wire.UUID{id}, Address: "127.0.0.1:9093", Votes: true}
	}
	voters := []quorum.Member{voter(1), voter(2), voter(3), {ID: wire.UUID{4}}}
	image := metadata.NewState().Image()
	for id := range wire.BrokerID(4) {
		image = image.With(&metadata.RegisterBroker{Broker: id + 1, Directory: wire.UUID{byte(id + 1)}})
	}
	for _, tc := range []struct {
		what    string
		alive   []byte // the directories that gossip finds alive
		leader  byte
		members []quorum.Member
		want    string // in the error; "": no error
	}{
		{"one voter of three", []byte{1, 4}, 0, voters, "away: broker 2 at 127.0.0.1:9093, broker 3 at 127.0.0.1:9093"},
		{"one voter of two", []byte{1}, 0, voters[:2], "away: broker 2 at 127.0.0.1:9093"},
		{"two voters of three", []byte{1, 2}, 0, voters, ""},
		{"a leader that gossip does not find", []byte{1}, 2, voters, ""},
		{"gossip has not started", nil, 0, voters, ""},
		{"a node that does not know the voters", []byte{4}, 0, nil, ""},
		{"a node that knows voters which were removed since", []byte{4}, 0, []quorum.Member{voter(8), voter(9)}, ""},
	} {
		q := testQuorum{members: tc.members}
		if tc.leader != 0 {
			q.leader = wire.UUID{tc.leader}
		}
		addresses := &calls.Addresses{Image: func() *metadata.Image { return image }, Members: func() []gossip.Member { return nil }}
		view := clusterView{
			Client: calls.NewClient(calls.ClientOptions{Quorum: q, Addresses: addresses}), quorum: q,
			image: func() *metadata.Image { return image },
			members: func() (out []gossip.Member) {
				for _, id := range tc.alive {
					out = append(out, gossip.Member{Directory: wire.UUID{id}})
				}
				return out
			},
		}
		err := view.checkQuorum()
		if (err != nil) != (tc.want != "") || err != nil && (!errors.Is(err, quorum.ErrNotLeader) || !strings.HasSuffix(err.Error(), tc.want)) {
			t.Errorf("%s: got error %v, want %q", tc.what, err, tc.want)
		}
	}
}
