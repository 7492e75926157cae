package placement

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// commit applies a command as a controller writes it. Equal calls give equal states.
func commit(t *testing.T, s *metadata.State, term wire.Term, records ...metadata.Record) {
	t.Helper()
	index := s.Image().Index() + 1
	if _, err := s.Apply(index, term, metadata.Command{Term: term, Request: wire.UUID{byte(index), byte(term)}, Records: records}); err != nil {
		t.Fatal(err)
	}
}

func TestAnUnassignedReplicaIsDeletedOnlyWithProof(t *testing.T) {
	type records = []metadata.Record
	level := func(n int16) metadata.Record { return &metadata.Feature{Name: metadata.VersionFeature, Level: n} }
	deletion := records{&metadata.RemoveTopic{Topic: topicID("a")}}
	move := records{
		&metadata.PartitionChange{Topic: topicID("a"), Replicas: []wire.BrokerID{other, self}, Removing: []wire.BrokerID{self}, Leader: other},
		&metadata.PartitionChange{Topic: topicID("a"), Replicas: []wire.BrokerID{other}, Leader: other},
	}
	for name, c := range map[string]struct {
		level, upgrade   int16
		isFork, isRecent bool
		missed           records
		wantAside        int
	}{
		"deleted":                        {level: 6, missed: deletion},
		"moved":                          {level: 6, missed: move},
		"deleted after a migration":      {level: 5, upgrade: 7, missed: deletion},
		"unknown to a fork":              {level: 6, isFork: true, wantAside: 1},
		"elsewhere in a fork":            {level: 6, isFork: true, missed: topic("a", other), wantAside: 1},
		"deleted recently at level 5":    {level: 5, missed: deletion, isRecent: true},
		"moved recently at level 5":      {level: 5, missed: move, isRecent: true},
		"deleted long ago at level 5":    {level: 5, missed: deletion, wantAside: 1},
		"elsewhere in a fork at level 5": {level: 5, isFork: true, missed: topic("a", other), isRecent: true, wantAside: 1},
	} {
		for _, restarts := range []bool{false, true} {
			b := newTestBroker(t)
			commit(t, b.state, 1, level(c.level))
			if err := b.Begin(); err != nil {
				t.Fatal(err)
			}
			b.change(topic("a", self)...)
			b.appendRecord(wire.TopicIDPartition{Topic: topicID("a")})
			if c.upgrade > 0 {
				// A migration raises the level before the node opens its log directories.
				b.stop()
				commit(t, b.state, 1, level(c.upgrade))
				b = openTestBroker(t, b.files, b.state)
				if err := b.Begin(); err != nil {
					t.Fatal(err)
				}
			}
			state := b.state
			if c.isFork {
				state = metadata.NewState()
				commit(t, state, 1, level(c.level))
			}
			commit(t, state, 2, c.missed...)
			commit(t, state, 2)
			if restarts {
				b.stop()
				openTestBroker(t, b.files, state).stop() // a start that fails must not change the proof
				b = openTestBroker(t, b.files, state)
			}
			if c.isRecent {
				b.opts.RecentRecords = func() records { return c.missed }
			}
			if !restarts {
				b.Apply(state.Image(), nil)
			} else if err := b.Begin(); err != nil {
				t.Fatal(err)
			}
			b.checkTopics()
			if got, _ := b.opts.Disk.Disks()[0].Aside(); got != c.wantAside {
				t.Errorf("%s, with a restart %t: %d replicas are set aside, want %d", name, restarts, got, c.wantAside)
			}
		}
	}
}
