package control

import (
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// A node that waited for the cluster may register before the node that founds it. It must not get
// the founder's broker id.
func TestTheFounderKeepsItsBrokerID(t *testing.T) {
	for founder, next := range map[wire.BrokerID]wire.BrokerID{0: 1, 1: 2, 7: 8} {
		s := metadata.NewState()
		if _, err := s.Apply(1, 1, metadata.Command{Term: 1, Records: CreateCluster("c", founder)}); err != nil {
			t.Fatal(err)
		}
		joins, id, refusal := Register(s.Image(), metadata.RegisterBroker{Broker: -1, Directory: wire.UUID{2}, Generation: 1, Features: SupportedFeatures()}, Damage{})
		if refusal != nil || id != next {
			t.Fatalf("cluster founded by broker %d: the first broker that joined got id %d, refusal %v; want id %d", founder, id, refusal, next)
		}
		if _, err := s.Apply(2, 1, metadata.Command{Term: 1, Records: joins}); err != nil {
			t.Fatal(err)
		}
		if _, id, refusal := Register(s.Image(), metadata.RegisterBroker{Broker: founder, Directory: wire.UUID{1}, Generation: 1, Features: SupportedFeatures()}, Damage{}); refusal != nil || id != founder {
			t.Errorf("cluster founded by broker %d: the founder got id %d, refusal %v; want id %d", founder, id, refusal, founder)
		}
	}
}

// A data directory keeps its broker id. Copies of a directory are refused. A new directory with the
// id of a registered broker is refused too, unless this broker is down and an operator replaces it.
// After a broker was removed from the cluster, its directory can register only if it was
// readmitted. The id of a removed broker is not assigned again.
func TestADirectoryKeepsItsBrokerID(t *testing.T) {
	s := metadata.NewState()
	index := wire.Index(0)
	commit := func(records ...metadata.Record) {
		t.Helper()
		index++
		if _, err := s.Apply(index, 1, metadata.Command{Term: 1, Records: records}); err != nil {
			t.Fatal(err)
		}
	}
	register := func(r metadata.RegisterBroker) wire.BrokerID {
		t.Helper()
		records, id, refusal := Register(s.Image(), r, Damage{})
		if refusal != nil {
			t.Fatalf("register %+v: refused with %v", r, refusal)
		}
		commit(records...)
		return id
	}
	dirA, dirB, dirC := wire.UUID{1}, wire.UUID{2}, wire.UUID{3}
	const notWanted, wanted = false, true // by an operator, with --replace or --readmit
	if id := register(metadata.RegisterBroker{Broker: -1, Directory: dirA, Generation: 1, Nonce: 10}); id != 1 {
		t.Fatalf("the first broker got id %d, want 1", id)
	}
	if id := register(metadata.RegisterBroker{Broker: 7, Directory: dirB, Generation: 1, Nonce: 20}); id != 7 {
		t.Fatalf("got broker id %d, want the requested 7", id)
	}
	if id := register(metadata.RegisterBroker{Broker: -1, Directory: dirA, Generation: 2, Nonce: 11}); id != 1 {
		t.Fatalf("broker 1 has registered again without its id: got id %d, want 1", id)
	}
	commit(Unfence(s.Image(), 1)...)
	for _, c := range []struct { // broker 1 is alive
		registration metadata.RegisterBroker
		wantText     string
	}{
		{metadata.RegisterBroker{Broker: 1, Directory: dirA, Generation: 1, Nonce: 10}, "stale snapshot of the directory"},
		{metadata.RegisterBroker{Broker: 1, Directory: dirA, Generation: 2, Nonce: 99}, "two nodes run from copies of one directory"},
		{metadata.RegisterBroker{Broker: 3, Directory: dirA, Generation: 3}, "A directory keeps its broker id: start it with 1"},
		{metadata.RegisterBroker{Broker: 1, Directory: dirC, Generation: 1}, "registered from another directory and is alive"},
	} {
		if _, _, refusal := Register(s.Image(), c.registration, Damage{}); refusal == nil || refusal.Code != wire.ErrDuplicateBrokerRegistration || !strings.Contains(refusal.Message, c.wantText) {
			t.Errorf("register %+v: got %v; want DUPLICATE_BROKER_REGISTRATION with %q", c.registration, refusal, c.wantText)
		}
	}
	replacement := metadata.RegisterBroker{Broker: 7, Directory: dirC, Generation: 1}
	if refusal := CheckReplace(s.Image(), &replacement, notWanted); refusal == nil || !strings.Contains(refusal.Message, "the node with that directory is down") {
		t.Fatalf("another directory with the id of a broker that is down: got %v; want a refusal that says so", refusal)
	}
	for name, r := range map[string]metadata.RegisterBroker{
		"the registered directory with its own id": {Broker: 7, Directory: dirB},
		"a new directory with a new id":            {Broker: 9, Directory: dirC},
		"a new directory without an id":            {Broker: -1, Directory: dirC},
	} {
		if refusal := CheckReplace(s.Image(), &r, notWanted); refusal != nil {
			t.Errorf("%s: refused with %v; want it to be accepted", name, refusal)
		}
	}
	if refusal := CheckReplace(s.Image(), &replacement, wanted); refusal != nil {
		t.Fatalf("a replacement that is wanted: refused with %v", refusal)
	}
	if id := register(replacement); id != 7 {
		t.Fatalf("a directory that replaces broker 7 got id %d, want 7", id)
	}
	records, refusal := Unregister(s.Image(), 7)
	if refusal != nil {
		t.Fatalf("unregister broker 7: refused with %v", refusal)
	}
	commit(records...)
	if _, refusal := CheckReadmission(s.Image(), dirC, notWanted); refusal == nil || !strings.Contains(refusal.Message, "Broker 7 was removed from the cluster") {
		t.Fatalf("register a removed directory: got %v; want a refusal that names broker 7", refusal)
	}
	if records, refusal := CheckReadmission(s.Image(), dirA, wanted); len(records) > 0 || refusal != nil {
		t.Fatalf("readmit a directory that was not removed: got records %s, refusal %v; want neither", recordsText(records), refusal)
	}
	records, refusal = CheckReadmission(s.Image(), dirC, wanted)
	if refusal != nil {
		t.Fatalf("readmit a removed directory: refused with %v", refusal)
	}
	commit(records...)
	if _, refusal := CheckReadmission(s.Image(), dirC, notWanted); refusal != nil {
		t.Fatalf("register a readmitted directory: refused with %v", refusal)
	}
	if _, refusal := Unregister(s.Image(), 7); refusal == nil || refusal.Code != wire.ErrBrokerIDNotRegistered {
		t.Fatalf("unregister broker 7 again: got %v, want BROKER_ID_NOT_REGISTERED", refusal)
	}
	if id := register(metadata.RegisterBroker{Broker: -1, Directory: wire.UUID{4}}); id != 8 {
		t.Fatalf("a new broker got id %d, want 8: the id of a removed broker is not assigned again", id)
	}
}

// A broker that restarts loses its leaderships when it registers, and gets them back when it is
// unfenced, with a higher leader epoch. Until then its replica is eligible, since it was the last
// one in sync.
func TestARestartedBrokerLeadsUnderANewEpoch(t *testing.T) {
	state := newStateWithTopic(t, 1, &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1})
	records, _, refusal := Register(state.image(), metadata.RegisterBroker{Broker: 1, Directory: wire.UUID{1}, Generation: 2}, Damage{})
	if refusal != nil {
		t.Fatalf("register broker 1 again: refused with %v", refusal)
	}
	state.commit(records...)
	fenced := state.partition()
	if fenced.Leader != wire.NoBroker || len(fenced.ISR) != 0 || len(fenced.ELR) != 1 {
		t.Fatalf("after the broker has registered again: %+v; want no leader, an empty ISR and one eligible replica", fenced)
	}
	state.commit(Unfence(state.image(), 1)...)
	if p := state.partition(); p.Leader != 1 || p.LeaderEpoch <= fenced.LeaderEpoch || len(p.ISR) != 1 || len(p.ELR) != 0 {
		t.Fatalf("after the broker was unfenced: %+v, before: %+v; want broker 1 to lead in a higher epoch, and an empty ELR", p, fenced)
	}
	if _, _, refusal := Register(state.image(), metadata.RegisterBroker{Broker: 1, Directory: wire.UUID{1}, Generation: 1}, Damage{}); refusal == nil || refusal.Code != wire.ErrDuplicateBrokerRegistration {
		t.Fatalf("register a stale snapshot of the directory: got refusal %v, want DUPLICATE_BROKER_REGISTRATION", refusal)
	}
}

// When broker 1 registers again, its replica leaves the ISR. An undamaged replica is then eligible,
// in the ELR, if no other replica is in sync. A damaged replica leaves the ELR too. A replica is
// damaged if it is suspect, or if all log directories of its broker are new. After a lossy start, a
// replica is also damaged if its records are acknowledged before they are synced.
func TestRegistrationTakesDamagedReplicasOut(t *testing.T) {
	type want struct {
		isr, elr, lastKnownELR []wire.BrokerID
		leader                 wire.BrokerID
	}
	// inELR returns a partition without a leader. Its next change elects broker 2, which is live
	// and eligible.
	inELR := func() *metadata.PartitionRecord {
		return &metadata.PartitionRecord{Replicas: ids(1, 2, 3), ELR: ids(1, 2), Leader: wire.NoBroker}
	}
	singleReplica := func() *metadata.PartitionRecord {
		return &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1}
	}
	suspect := Damage{Suspects: []wire.TopicIDPartition{{Topic: testTopicID}}}
	for name, c := range map[string]struct {
		partition *metadata.PartitionRecord
		settings  []metadata.Record
		damage    Damage
		newLogDir bool // the broker registers again with another log directory
		want      want
	}{
		"undamaged, in an ISR of three":          {partition: partitionWithISR(1, 2, 3), want: want{isr: ids(2, 3), leader: 2}},
		"undamaged, the only replica":            {partition: singleReplica(), want: want{elr: ids(1), leader: wire.NoBroker}},
		"undamaged, in the ELR":                  {partition: inELR(), want: want{leader: 2, isr: ids(2)}},
		"suspect, in an ISR of three":            {partition: partitionWithISR(1, 2, 3), damage: suspect, want: want{isr: ids(2, 3), lastKnownELR: ids(1), leader: 2}},
		"suspect, the only replica":              {partition: singleReplica(), damage: suspect, want: want{lastKnownELR: ids(1), leader: wire.NoBroker}},
		"a suspect replica of another partition": {partition: partitionWithISR(1, 2, 3), damage: Damage{Suspects: []wire.TopicIDPartition{{Topic: testTopicID, Partition: 1}}}, want: want{isr: ids(2, 3), leader: 2}},
		"suspect, in the ELR":                    {partition: inELR(), damage: suspect, want: want{isr: ids(2), leader: 2, lastKnownELR: ids(1)}},
		"lossy start, fsync":                     {partition: singleReplica(), damage: Damage{Lossy: true}, want: want{elr: ids(1), leader: wire.NoBroker}},
		"lossy start, replicated":                {partition: singleReplica(), settings: []metadata.Record{topicSetting("durability", "replicated")}, damage: Damage{Lossy: true}, want: want{lastKnownELR: ids(1), leader: wire.NoBroker}},
		"lossy start, replicated with blanks around it": {
			partition: singleReplica(), settings: []metadata.Record{topicSetting("durability", " replicated ")}, damage: Damage{Lossy: true}, want: want{lastKnownELR: ids(1), leader: wire.NoBroker}},
		"lossy start, log.durability of broker 3 is replicated": {
			partition: singleReplica(), settings: []metadata.Record{&metadata.RegisterBroker{Broker: 3, Directory: wire.UUID{3}, Replicated: true}},
			damage: Damage{Lossy: true}, want: want{lastKnownELR: ids(1), leader: wire.NoBroker}},
		"lossy start, log.durability of broker 3 is replicated, but the topic is fsync": {
			partition: singleReplica(), settings: []metadata.Record{topicSetting("durability", "fsync"), &metadata.RegisterBroker{Broker: 3, Directory: wire.UUID{3}, Replicated: true}},
			damage: Damage{Lossy: true}, want: want{elr: ids(1), leader: wire.NoBroker}},
		"another log directory": {partition: singleReplica(), newLogDir: true, want: want{lastKnownELR: ids(1), leader: wire.NoBroker}},
	} {
		state := newStateWithTopic(t, 3, c.partition, c.settings...)
		logDir := wire.UUID{0xd} // newStateWithTopic has registered the broker without one
		state.commit(&metadata.RegisterBroker{Broker: 1, Directory: wire.UUID{1}, Generation: 1, LogDirs: []wire.UUID{logDir}}, &metadata.BrokerState{Broker: 1})
		if c.newLogDir {
			logDir = wire.UUID{0xe}
		}
		records, id, refusal := Register(state.image(), metadata.RegisterBroker{Broker: 1, Directory: wire.UUID{1}, Generation: 2, LogDirs: []wire.UUID{logDir}}, c.damage)
		if refusal != nil || id != 1 {
			t.Fatalf("register broker 1: got id %d, %v; want id 1", id, refusal)
		}
		state.commit(records...)
		state.electAmongEquals()
		p := state.partition()
		got := want{isr: p.ISR, elr: p.ELR, lastKnownELR: p.LastKnownELR, leader: p.Leader}
		if !slices.Equal(got.isr, c.want.isr) || !slices.Equal(got.elr, c.want.elr) || !slices.Equal(got.lastKnownELR, c.want.lastKnownELR) || got.leader != c.want.leader {
			t.Errorf("%s: after broker 1 has registered again: got %+v, want %+v", name, got, c.want)
		}
		state.commit(Unfence(state.image(), 1)...)
		if p := state.partition(); len(c.want.elr) == 1 && c.want.isr == nil && p.Leader != 1 || len(c.want.lastKnownELR) == 1 && p.Leader == 1 {
			t.Errorf("%s: after broker 1 is unfenced, broker %d leads: %+v; want broker 1 to lead only if it was the last eligible replica", name, p.Leader, p)
		}
	}
}

func TestOnlyTheSameProcessRepeatsARegistration(t *testing.T) {
	state := newStateWithTopic(t, 3, partitionWithISR(1))
	for i, step := range []struct {
		generation uint64
		damage     Damage
		want       bool
	}{{2, Damage{}, false}, {2, Damage{}, true}, {3, Damage{}, false}, {3, Damage{Suspects: []wire.TopicIDPartition{{Topic: testTopicID}}}, false}} {
		plan, _, _ := Register(state.image(), metadata.RegisterBroker{Broker: 1, Directory: wire.UUID{1}, Generation: step.generation}, step.damage)
		if got := RepeatsRegistration(state.image(), plan); got != step.want {
			t.Errorf("registration %d counts as repeated: %t, want %t", i, got, step.want)
		}
		state.commit(plan...)
	}
}
