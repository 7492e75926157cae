package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

var testDefaults = TopicRules{Partitions: 3, Replicas: 1, MaxPartitions: 100}

func TestTopicsAreRefusedWithKafkasCodes(t *testing.T) {
	records := append(liveBroker(1), &metadata.TopicRecord{Name: "a.b", ID: wire.UUID{1}})
	m := imageOf(t, records...)
	value := func(s string) *string { return &s }
	for name, tc := range map[string]struct {
		topic NewTopic
		want  wire.ErrorCode
	}{
		"the topic exists":           {NewTopic{Name: "a.b", Partitions: 1, Replicas: 1}, wire.ErrTopicAlreadyExists},
		"the name collides":          {NewTopic{Name: "a_b", Partitions: 1, Replicas: 1}, wire.ErrInvalidTopicException},
		"invalid name":               {NewTopic{Name: "a/b", Partitions: 1, Replicas: 1}, wire.ErrInvalidTopicException},
		"no partitions":              {NewTopic{Name: "x", Partitions: 0, Replicas: 1}, wire.ErrInvalidPartitions},
		"too many partitions":        {NewTopic{Name: "x", Partitions: 101, Replicas: 1}, wire.ErrPolicyViolation},
		"no replicas":                {NewTopic{Name: "x", Partitions: 1, Replicas: 0}, wire.ErrInvalidReplicationFactor},
		"too many replicas":          {NewTopic{Name: "x", Partitions: 1, Replicas: 2}, wire.ErrInvalidReplicationFactor},
		"unknown setting":            {NewTopic{Name: "x", Partitions: 1, Replicas: 1, Configs: []Setting{{"retention", value("1")}}}, wire.ErrInvalidConfig},
		"invalid value of a setting": {NewTopic{Name: "x", Partitions: 1, Replicas: 1, Configs: []Setting{{"retention.ms", value("-2")}}}, wire.ErrInvalidConfig},
		"setting without a value":    {NewTopic{Name: "x", Partitions: 1, Replicas: 1, Configs: []Setting{{"retention.ms", nil}}}, wire.ErrInvalidConfig},
		"a number of partitions and a manual assignment": {NewTopic{Name: "x", Partitions: 2, Replicas: -1, Assignment: []ManualPartition{{Brokers: []wire.BrokerID{1}}}}, wire.ErrInvalidRequest},
		"assignment to an unknown broker":                {NewTopic{Name: "x", Partitions: -1, Replicas: -1, Assignment: []ManualPartition{{Brokers: []wire.BrokerID{9}}}}, wire.ErrInvalidReplicaAssignment},
		"assignment without partition 0":                 {NewTopic{Name: "x", Partitions: -1, Replicas: -1, Assignment: []ManualPartition{{Partition: 1, Brokers: []wire.BrokerID{1}}}}, wire.ErrInvalidReplicaAssignment},
		"valid, with the defaults":                       {NewTopic{Name: "x", Partitions: -1, Replicas: -1}, wire.ErrNone},
	} {
		records, results := CreateTopics(m, testDefaults, []NewTopic{tc.topic})
		got := wire.ErrNone
		if results[0].Refusal != nil {
			got = results[0].Refusal.Code
		}
		if got != tc.want || (got == wire.ErrNone) != (len(records) > 0) {
			t.Errorf("%s: got code %s, refusal %v and %d records; want %s, and records only with NONE", name, got, results[0].Refusal, len(records), tc.want)
		}
	}
}

// When a request has reached its maximum number of partitions, its other topics are not planned.
// The name of a topic can collide with the name of an existing topic, and with the name of another
// topic in the request.
func TestNewTopicsAreLimitedAndMustNotCollide(t *testing.T) {
	state := newStateWithTopic(t, 1, &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1}, &metadata.TopicRecord{Name: "a.b", ID: wire.UUID{9}})
	defaults := testDefaults
	defaults.MaxPartitions = 2
	var list []NewTopic
	for i, name := range []string{"a_b", "c_d", "c.d", "e", "f", "bad name"} {
		list = append(list, NewTopic{Name: name, ID: wire.UUID{byte(100 + i)}, Partitions: 1, Replicas: 1})
	}
	_, results := CreateTopics(state.image(), defaults, list)
	for i, want := range []wire.ErrorCode{wire.ErrInvalidTopicException, wire.ErrNone, wire.ErrInvalidTopicException, wire.ErrNone, wire.ErrPolicyViolation, wire.ErrPolicyViolation} {
		code := wire.ErrNone
		if results[i].Refusal != nil {
			code = results[i].Refusal.Code
		}
		if code != want {
			t.Errorf("new topic %q: got code %s, want %s", list[i].Name, code, want)
		}
	}
}

// Each group belongs to one partition of the offsets topic. Which partition this is depends on the
// number of partitions. So this number must not change.
func TestTheOffsetsTopicKeepsItsPartitions(t *testing.T) {
	state := newStateWithTopic(t, 1, &metadata.PartitionRecord{Replicas: ids(1), ISR: ids(1), Leader: 1}, &metadata.TopicRecord{Name: OffsetsTopic, ID: wire.UUID{9}}, &metadata.PartitionRecord{Topic: wire.UUID{9}, Replicas: ids(1), ISR: ids(1), Leader: 1})
	if records, refusal := CreatePartitions(state.image(), testDefaults, NewPartitions{Name: OffsetsTopic, Count: 4}); refusal == nil {
		t.Errorf("add partitions to %s: got records %s and no refusal; want a refusal", OffsetsTopic, recordsText(records))
	}
}

func TestNamesCollideInCaseOnlyIfABrokerIgnoresIt(t *testing.T) {
	for _, ignoresCase := range []bool{false, true} {
		second := &metadata.RegisterBroker{Broker: 2}
		if ignoresCase {
			second.Features = append(second.Features, IgnoredCase)
		}
		m := imageOf(t, append(liveBroker(1), second, &metadata.TopicRecord{Name: "orders", ID: wire.UUID{1}})...)
		var topics []NewTopic
		for _, name := range []string{"Orders", "a.b", "A.b", "A_B"} {
			topics = append(topics, NewTopic{Name: name, Partitions: 1, Replicas: 1})
		}
		_, results := CreateTopics(m, testDefaults, topics)
		for i, want := range []bool{ignoresCase, false, ignoresCase, false} {
			if r := results[i]; (r.Refusal != nil) != want {
				t.Errorf("a broker ignores case: %t; %s has the refusal %v", ignoresCase, r.Name, r.Refusal)
			}
		}
	}
}
