package lifecycle

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// soleStreams is the [quorum.Streams] of a node without other members.
type soleStreams struct{ net.Listener }

func (s soleStreams) Accepted() net.Listener { return s.Listener }

func (soleStreams) Dial(context.Context, string, wire.UUID) (net.Conn, error) {
	return nil, net.ErrClosed
}

func openSoleVoter(t *testing.T) *quorum.Quorum {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	local := feed.NewLocalCopy(feed.Options{})
	t.Cleanup(local.Close)
	q, err := quorum.Open(quorum.Options{
		ID: wire.UUID{1}, Address: socket.Addr().String(), Bootstrap: true, Metadata: local, Streams: soleStreams{socket},
		Store: raft.NewInmemStore(), Snapshots: raft.NewInmemSnapshotStore(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = q.Close() })
	if err := q.WaitUntilLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	return q
}

func TestOnlyReportedDamageIsLoggedAsDamage(t *testing.T) {
	topic := wire.UUID{7}
	for name, c := range map[string]struct {
		elr          []wire.BrokerID
		unclean      string
		duringSurvey []metadata.Record
		isDamaged    bool
	}{
		"an eligible broker returns": {[]wire.BrokerID{2}, "true", []metadata.Record{&metadata.BrokerState{Broker: 2}}, false},
		"the broker stops":           {nil, "false", []metadata.Record{&metadata.BrokerState{Broker: 1, Fenced: true}}, false},
		"the topic is deleted":       {nil, "false", []metadata.Record{&metadata.RemoveTopic{Topic: topic}}, false},
		"the replica is corrupt":     {nil, "false", nil, true},
	} {
		q := openSoleVoter(t)
		controller := NewController(q, nil)
		change := func(records ...metadata.Record) error {
			return controller.Change(t.Context(), func(*metadata.Image) []metadata.Record { return records })
		}
		err := change(&metadata.RegisterBroker{Broker: 1}, &metadata.RegisterBroker{Broker: 2}, &metadata.BrokerState{Broker: 1}, &metadata.TopicRecord{Name: "t", ID: topic},
			&metadata.PartitionRecord{Topic: topic, Replicas: []wire.BrokerID{1, 2}, Leader: wire.NoBroker, ELR: c.elr, LastKnownELR: []wire.BrokerID{1}},
			&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}, Name: "unclean.leader.election.enable", Value: &c.unclean})
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		NewSupervisor(SupervisorOptions{
			Controller: controller, Quorum: q, Log: slog.New(slog.NewTextHandler(&log, nil)),
			AwaitMetadata: func(context.Context, *metadata.BrokerInfo, wire.Index) error { return nil },
			ReplicaStates: func(context.Context, *metadata.BrokerInfo, []wire.TopicIDPartition) ([]control.ReplicaState, error) {
				return []control.ReplicaState{{Suspect: c.isDamaged}}, change(c.duringSurvey...)
			},
		}).findLeaders(t.Context(), &repairState{}, time.Now())
		if strings.Contains(log.String(), "are corrupt") != c.isDamaged {
			t.Errorf("%s: the log is %q; want corruption in it: %t", name, log.String(), c.isDamaged)
		}
	}
}
