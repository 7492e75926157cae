package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/wire"
)

// recordGenerator draws random records. Each one fits the state to which all earlier ones were
// applied.
type recordGenerator struct {
	topics  map[wire.TopicID]int   // number of partitions of each topic
	brokers map[wire.BrokerID]bool // the registered brokers
	lastID  uint16                 // the number in the last id that was drawn
}

// draw returns the next random record.
func (w *recordGenerator) draw(t *rapid.T) Record {
	newID := func() wire.UUID {
		w.lastID++
		return wire.UUID{byte(w.lastID >> 8), byte(w.lastID)}
	}
	broker := wire.BrokerID(rapid.Int32Range(0, 4).Draw(t, "broker"))
	var topic wire.TopicID
	if len(w.topics) > 0 {
		// The ids are listed in the order of their creation. In the order of the map, a repeated
		// run would draw other topics.
		ids := make([]wire.TopicID, 0, len(w.topics))
		for n := uint16(1); n <= w.lastID; n++ {
			u := wire.UUID{byte(n >> 8), byte(n)}
			if _, ok := w.topics[u]; ok {
				ids = append(ids, u)
			}
		}
		topic = rapid.SampledFrom(ids).Draw(t, "topic")
	}
	drawBrokers := func(name string) []wire.BrokerID {
		if list := rapid.SliceOfNDistinct(rapid.Map(rapid.Int32Range(0, 4), func(n int32) wire.BrokerID { return wire.BrokerID(n) }), 0, 3, rapid.ID).Draw(t, name); len(list) > 0 {
			return list
		}
		return nil
	}
	value := rapid.SampledFrom([]*string{nil, new(string)}).Draw(t, "value")
	// If k is 10 to 14, the record is drawn after this switch. The same happens if a record of the
	// kind k needs an existing topic, partition or broker, and there is none.
	switch k := rapid.IntRange(0, 14).Draw(t, "kind"); {
	case k == 0:
		rack := "r"
		w.brokers[broker] = true
		return &RegisterBroker{Broker: broker, Directory: newID(), Generation: 3, Nonce: 1 << 63, Internal: "h:1", Gossip: "h:2", Rack: &rack, Endpoints: []Endpoint{{"PLAINTEXT", "h", 9092, 0}}, LogDirs: []wire.UUID{newID()}, LogPaths: []string{"/d"}, Cordoned: "*", Features: []FeatureRange{{"f", 0, 2}}, MinInSync: 2, Replicated: rapid.Bool().Draw(t, "replicated")}
	case k == 1 && w.brokers[broker]:
		return &BrokerState{Broker: broker, Epoch: 1, Fenced: rapid.Bool().Draw(t, "fenced")}
	case k == 2 && w.brokers[broker]:
		delete(w.brokers, broker)
		return &UnregisterBroker{Broker: broker}
	case k == 3 && !topic.IsZero():
		w.topics[topic]++
		return &PartitionRecord{Topic: topic, Partition: wire.Partition(w.topics[topic] - 1), Replicas: []wire.BrokerID{broker}, ISR: []wire.BrokerID{broker}, Leader: broker,
			Adding: drawBrokers("adding"), Removing: drawBrokers("removing"), ELR: drawBrokers("elr"), LastKnownELR: drawBrokers("last known"), Unsynced: rapid.Bool().Draw(t, "unsynced"),
			LossEpoch: wire.LeaderEpoch(rapid.IntRange(0, 2).Draw(t, "loss epoch")), Transfer: rapid.SampledFrom([]LeaderTransfer{{}, TransferTo(0)}).Draw(t, "transfer")}
	case k == 4 && !topic.IsZero() && w.topics[topic] > 0:
		p := rapid.IntRange(0, w.topics[topic]-1).Draw(t, "partition")
		return &PartitionChange{Topic: topic, Partition: wire.Partition(p), ISR: drawBrokers("isr"), Leader: wire.NoBroker, BumpLeaderEpoch: rapid.Bool().Draw(t, "bump"),
			MayLoseRecords: rapid.Bool().Draw(t, "may lose records"),
			TierWait:       TierWait(rapid.IntRange(0, 2).Draw(t, "tier wait")),
			Transfer:       rapid.SampledFrom([]LeaderTransfer{{}, TransferTo(broker)}).Draw(t, "transfer"),
			Replicas:       drawBrokers("replicas"), Adding: drawBrokers("adding"), Removing: drawBrokers("removing"), ELR: drawBrokers("elr"), LastKnownELR: drawBrokers("last known"), Unsynced: rapid.Bool().Draw(t, "unsynced")}
	case k == 5 && !topic.IsZero():
		delete(w.topics, topic)
		return &RemoveTopic{Topic: topic}
	case k == 6:
		return &ConfigRecord{Resource: Resource{ResourceBroker, fmt.Sprint(broker)}, Name: "log.retention.ms", Value: value}
	case k == 7:
		return &ProducerIDs{Broker: broker, Next: wire.ProducerID(w.lastID) * 1000}
	case k == 8:
		level := rapid.Int16Range(0, 1).Draw(t, "level")
		return rapid.SampledFrom([]*Feature{{Name: "group.version", Level: level}, {Name: VersionFeature, Level: level, Release: "1"}}).Draw(t, "feature")
	case k == 9 && !topic.IsZero():
		return &TargetReplicas{Topic: topic, Count: rapid.Int16Range(0, 3).Draw(t, "target replicas")}
	}
	if rapid.IntRange(0, 9).Draw(t, "removed directory") == 0 {
		return &RemovedBrokerDirectory{Directory: wire.UUID{rapid.SampledFrom([]byte{1, 2, 3}).Draw(t, "directory")}, Broker: broker, Readmitted: rapid.Bool().Draw(t, "readmitted")}
	}
	fewNames := rapid.SampledFrom([]string{"", "a", "b"})
	switch k := rapid.IntRange(0, 7).Draw(t, "access"); k {
	case 0, 1:
		a := ACL{int8(k), fewNames.Draw(t, "name"), 3, fewNames.Draw(t, "principal"), "*", 2, 3}
		return rapid.SampledFrom([]Record{&a, &RemoveACL{a}}).Draw(t, "acl")
	case 2:
		secret := rapid.SliceOfN(rapid.Byte(), 1, 4)
		return &Credential{fewNames.Draw(t, "user"), ScramSHA256, 4096, secret.Draw(t, "salt"), secret.Draw(t, "stored"), secret.Draw(t, "server")}
	case 3:
		return &RemoveCredential{fewNames.Draw(t, "user"), ScramSHA256}
	case 4:
		entityParts := rapid.SampledFrom([]QuotaEntityPart{{}, {Set: true, Default: true}, {Set: true, Name: "a"}})
		return &QuotaRecord{QuotaEntity{entityParts.Draw(t, "user"), entityParts.Draw(t, "client"), entityParts.Draw(t, "ip")}, fewNames.Draw(t, "key"), rapid.Float64().Draw(t, "value"), rapid.Bool().Draw(t, "remove")}
	case 5:
		var renewers []Principal
		if rapid.Bool().Draw(t, "has a renewer") {
			renewers = []Principal{{"User", fewNames.Draw(t, "renewer")}}
		}
		return &DelegationToken{fewNames.Draw(t, "token"), Principal{"User", fewNames.Draw(t, "owner")}, Principal{"User", "a"}, renewers, 1, rapid.Int64().Draw(t, "expiry"), 3}
	case 6:
		return &RemoveDelegationToken{fewNames.Draw(t, "token")}
	}
	topic = newID()
	w.topics[topic] = 0
	return &TopicRecord{Name: fmt.Sprintf("t%d", w.lastID), ID: topic, TargetReplicas: rapid.Int16Range(0, 3).Draw(t, "target replicas")}
}

// snapshotBytes returns the encoded snapshot of a state. Equal states have equal bytes.
func snapshotBytes(t interface{ Fatal(...any) }, s *State) []byte {
	var b bytes.Buffer
	if _, err := s.Snapshot().WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Two states that apply the same commands write the same snapshot. So does a third state, which is
// read from a snapshot after one of the commands and applies the rest. A command does not change
// the images that were taken before it. Image.With returns the image to which the command leads
// when it is applied.
func TestReplayAndSnapshotLeadToTheSameState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := recordGenerator{topics: map[wire.TopicID]int{}, brokers: map[wire.BrokerID]bool{}}
		live, replayed, restored := NewState(), NewState(), NewState()
		n := rapid.IntRange(1, 60).Draw(t, "commands")
		snapshotAt := rapid.IntRange(1, n).Draw(t, "snapshot")
		var predicted []byte
		for i := 1; i <= n; i++ {
			c := Command{Term: 1, Request: wire.UUID{0xff, byte(i)}}
			if rapid.Bool().Draw(t, "reply") {
				c.Reply = []byte{byte(i)}
			}
			for range rapid.IntRange(1, 3).Draw(t, "records") {
				c.Records = append(c.Records, w.draw(t))
			}
			before := live.Image()
			beforeRecords := encodeAll(before.Records())
			decoded, err := DecodeCommand(c.AppendTo(nil))
			if err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(decoded, c) {
				t.Fatalf("the command was decoded as %+v, want %+v", decoded, c)
			}
			if with := before.With(decoded.Records...); with.Index() != before.Index() {
				t.Fatalf("Image.With returned an image with index %d; want the index of the image on which it was called", with.Index())
			} else {
				predicted = encodeAll(with.Records())
			}
			for _, s := range []*State{live, replayed, restored} {
				if ok, err := s.Apply(wire.Index(i), 1, decoded); !ok || err != nil {
					t.Fatalf("command %d: took effect %v, error %v; want true and no error", i, ok, err)
				}
			}
			if !bytes.Equal(predicted, encodeAll(live.Image().Records())) {
				t.Fatalf("command %d led to another image than Image.With had returned for its records", i)
			}
			if !bytes.Equal(beforeRecords, encodeAll(before.Records())) {
				t.Fatalf("command %d changed an image taken before it", i)
			}
			for _, s := range []*State{live, restored} {
				if got, want := s.Image().Hash(), s.Snapshot().computeHash(); got != want {
					t.Fatalf("after command %d the state has the hash %s, want %s as computed from all its entries", i, got, want)
				}
			}
			if i == snapshotAt {
				s, err := ReadSnapshot(bytes.NewReader(snapshotBytes(t, live)))
				if err != nil {
					t.Fatal(err)
				}
				restored = s
			}
		}
		want := snapshotBytes(t, live)
		if !bytes.Equal(want, snapshotBytes(t, replayed)) || !bytes.Equal(want, snapshotBytes(t, restored)) {
			t.Fatal("the three states write different snapshots; want the same")
		}
	})
}

// encodeAll returns the encoded records, by which two images can be compared.
func encodeAll(records []Record) []byte {
	var b []byte
	for _, r := range records {
		b = AppendRecord(b, r)
	}
	return b
}

// A command that was decided in an earlier term changes nothing. A second command with the same
// request id changes nothing either.
func TestStaleAndRepeatedCommandsChangeNothing(t *testing.T) {
	s := NewState()
	c := Command{Term: 2, Request: wire.UUID{1}, Records: []Record{&Cluster{ID: "a"}}}
	if ok, err := s.Apply(1, 3, c); ok || !errors.Is(err, ErrStaleTerm) {
		t.Fatalf("command of an earlier term: took effect %v, error %v; want false and ErrStaleTerm", ok, err)
	}
	if s.Image().ClusterID() != "" {
		t.Fatal("the command of an earlier term set the cluster id; want no change")
	}
	c.Term = 3
	if ok, err := s.Apply(2, 3, c); !ok || err != nil {
		t.Fatalf("command of the present term: took effect %v, error %v; want true and no error", ok, err)
	}
	c.Records = []Record{&Cluster{ID: "b"}}
	if ok, err := s.Apply(3, 3, c); ok || err != nil || s.Image().ClusterID() != "a" {
		t.Fatalf("repeated request: took effect %v, error %v, cluster id %q; want false, no error, and the id of the first command", ok, err, s.Image().ClusterID())
	}
	if s.Image().Index() != 3 {
		t.Fatalf("index %d after three commands, want 3", s.Image().Index())
	}
}

// Reading a snapshot fails if any of its bytes is changed, or if it is cut anywhere.
func TestEveryFlippedByteOfASnapshotIsFound(t *testing.T) {
	s := NewState()
	if _, err := s.Apply(1, 1, Command{Term: 1, Records: []Record{&Cluster{ID: "x"}, &TopicRecord{Name: "t", ID: wire.UUID{1}}}}); err != nil {
		t.Fatal(err)
	}
	good := snapshotBytes(t, s)
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 0x40
		if _, err := ReadSnapshot(bytes.NewReader(bad)); err == nil {
			t.Errorf("read a snapshot with a flipped bit in byte %d: got no error, want one", i)
		}
	}
	for n := range good {
		if _, err := ReadSnapshot(bytes.NewReader(good[:n])); err == nil {
			t.Errorf("read a snapshot that is cut to %d bytes: got no error, want one", n)
		}
	}
}

// A command that changes every partition of a topic copies the topic only once.
func TestOneCommandCopiesATopicOnce(t *testing.T) {
	const n = 2000
	topic := wire.UUID{1}
	c := Command{Term: 1, Records: []Record{&TopicRecord{Name: "t", ID: topic}}}
	for i := range n {
		c.Records = append(c.Records, &PartitionRecord{Topic: topic, Partition: wire.Partition(i), Replicas: []wire.BrokerID{1}, Leader: 1})
	}
	s := NewState()
	apply := func(index wire.Index) {
		if _, err := s.Apply(index, 1, c); err != nil {
			t.Fatal(err)
		}
	}
	apply(1)
	before := s.Image()
	c.Records = nil
	for i := range n {
		c.Records = append(c.Records, &PartitionChange{Topic: topic, Partition: wire.Partition(i), Leader: 2, BumpLeaderEpoch: true})
	}
	var start, end runtime.MemStats
	runtime.ReadMemStats(&start)
	apply(2)
	runtime.ReadMemStats(&end)
	if bytes := end.TotalAlloc - start.TotalAlloc; bytes > 10<<20 { // one copy of the topic has half a megabyte, a copy for each change would take a gigabyte
		t.Errorf("%d bytes were allocated for a command of %d changes, want at most 10 MiB", bytes, n)
	}
	for i := range n {
		if old, now := before.Topic("t").Partitions[i], s.Image().Topic("t").Partitions[i]; old.Leader != 1 || old.Epoch != 0 || now.Leader != 2 || now.Epoch != 1 {
			t.Fatalf("partition %d is %+v in the image from before the command, and %+v now; want the change only in the latter", i, old, now)
		}
	}
}

func TestACommandWithAnUnknownRecordIsNotDecoded(t *testing.T) {
	body := wire.AppendUint16(nil, 999)
	body = append(body, 0, 1)
	c := append([]byte{commandVersion}, make([]byte, 8+16)...) // the term and the request id are zero
	c = append(append(c, 1, 0, 2), body...)                    // no reply, no part, one record
	if _, err := DecodeCommand(c); !errors.Is(err, ErrUnknownRecord) {
		t.Fatalf("decode a command with an unknown record type: got error %v, want ErrUnknownRecord", err)
	}
}

func FuzzDecodeCommand(f *testing.F) {
	c := Command{Term: 1, Records: []Record{&Cluster{ID: "x"}, &PartitionRecord{Replicas: []wire.BrokerID{1}}, &DelegationToken{ID: "t", Renewers: []Principal{{"User", "a"}}}}}
	f.Add(c.AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCommand(b)
		if err != nil {
			return
		}
		decoded, err := DecodeCommand(c.AppendTo(nil))
		if err != nil || !reflect.DeepEqual(c, decoded) {
			t.Fatalf("command %+v became %+v when it was encoded and decoded, error %v", c, decoded, err)
		}
	})
}
