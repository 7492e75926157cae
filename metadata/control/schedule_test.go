package control

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// scheduleState has two brokers and the topic "t", with one partition and two replicas.
type scheduleState struct {
	*testState
	t      *testing.T
	lastID byte
}

func newScheduleState(t *testing.T) *scheduleState {
	both := []wire.BrokerID{1, 2}
	level := &metadata.Feature{Name: metadata.VersionFeature, Level: metadata.MaxLevel, Release: metadata.Release(metadata.MaxLevel)}
	return &scheduleState{testState: newStateWithTopic(t, 2, &metadata.PartitionRecord{Replicas: both, ISR: both, Leader: 1}, level), t: t}
}

var scheduleRules = TopicRules{Partitions: 3, Replicas: 1, MaxPartitions: 100}

func (s *scheduleState) topic(name string, partitions int32, settings ...string) NewTopic {
	s.lastID++
	t := NewTopic{Name: name, ID: wire.TopicID{1, s.lastID}, Partitions: partitions, Replicas: -1}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		t.Configs = append(t.Configs, Setting{name, &value})
	}
	return t
}

// want commits the records if no refusal is wanted.
func (s *scheduleState) want(text string, records []metadata.Record, refusal *Refusal) {
	s.t.Helper()
	if (refusal == nil) != (text == "") || refusal != nil && !strings.Contains(refusal.Message, text) {
		s.t.Fatalf("got the refusal %+v, want one with %q", refusal, text)
	}
	if refusal == nil {
		s.commit(records...)
	}
}

func (s *scheduleState) create(text string, topics ...NewTopic) {
	s.t.Helper()
	records, results := CreateTopics(s.state.Image(), scheduleRules, topics)
	s.want(text, records, results[0].Refusal)
}

func (s *scheduleState) set(text, topic, name, value string) {
	s.t.Helper()
	records, refusal := IncrementalAlterConfigs(s.state.Image(), topicResource(topic), []Alteration{{Name: name, Value: &value}}, nil)
	s.want(text, records, refusal)
}

func (s *scheduleState) grow(text, topic string) {
	s.t.Helper()
	records, refusal := CreatePartitions(s.state.Image(), scheduleRules, NewPartitions{Name: topic, Count: 2})
	s.want(text, records, refusal)
}

func (s *scheduleState) delete(text string, topics ...string) {
	s.t.Helper()
	var ids []wire.TopicID
	for _, name := range topics {
		ids = append(ids, s.state.Image().Topic(name).ID)
	}
	records, refusals := DeleteTopics(s.state.Image(), ids)
	s.want(text, records, refusals[0])
}

const toT = config.ScheduleTarget + "=t"

func TestAScheduleTopicFitsItsTargetWhateverTheDefaultsAre(t *testing.T) {
	s := newScheduleState(t)
	s.create("", s.topic("schedule.t", -1, toT))
	s.create("", s.topic("schedule.new", -1, config.ScheduleTarget+"=new"), s.topic("new", 5))
	m := s.state.Image()
	if got := m.Topic("schedule.t").Partitions; len(got) != 1 || len(got[0].Replicas) != 2 || len(m.Topic("schedule.new").Partitions) != 5 {
		t.Errorf("got the partitions %+v, and %d of schedule.new; want those of the targets", got, len(m.Topic("schedule.new").Partitions))
	}
	compacting := Settings{Static: map[string]string{"log.cleanup.policy": "compact"}}
	if policy, kind := compacting.TopicText(m, "schedule.t", "cleanup.policy"), compacting.TopicText(m, "schedule.t", "message.timestamp.type"); policy != "delete" || kind != "LogAppendTime" {
		t.Errorf("got %s and %s, want delete and LogAppendTime", policy, kind)
	}
	s.create("", s.topic("schedule.plain", -1))
	if got := Schedules(s.state.Image()); len(got) != 2 || compacting.TopicText(s.state.Image(), "schedule.plain", "cleanup.policy") != "compact" {
		t.Errorf("got %d schedule topics, want 2, and that a name alone makes none", len(got))
	}
}

func TestSettingsThatWouldLoseTimersAreRefused(t *testing.T) {
	s := newScheduleState(t)
	s.create("must begin with", s.topic("later", -1, toT))
	s.create("does not exist", s.topic("schedule.t", -1, config.ScheduleTarget+"=u"))
	s.create("as many partitions", s.topic("schedule.t", 2, toT))
	s.create("cleanup.policy=delete", s.topic("schedule.t", -1, toT, "cleanup.policy=compact,delete"))
	s.create("Only a schedule topic", s.topic("schedule.t", -1, config.ScheduleDelay+"=5"))
	s.create("is above", s.topic("schedule.t", -1, toT, config.ScheduleDelay+"=5", config.ScheduleMaxDelay+"=4"))
	s.create("", s.topic("schedule.t", -1, toT, config.ScheduleDelay+"=5"))
	s.create("an ordinary topic", s.topic("schedule.twice", -1, config.ScheduleTarget+"=schedule.t"))

	s.set("is fixed", "t", config.ScheduleTarget, "schedule.t")
	s.set("is fixed", "schedule.t", config.ScheduleDelay, "6")
	s.set("LogAppendTime", "schedule.t", "message.timestamp.type", "CreateTime")
	s.set("=false", "schedule.t", config.DeadLettersEnabled, "true")
	records, refusal := ReplaceConfigs(s.state.Image(), topicResource("schedule.t"), []Setting{{"retention.ms", new("1")}})
	s.want("is fixed", records, refusal)
}

func TestATargetChangesOnlyWhileItsSchedulesAllowIt(t *testing.T) {
	s := newScheduleState(t)
	s.create("", s.topic("schedule.t", -1, toT))
	s.grow("cannot get more partitions", "schedule.t")
	s.grow("to their old partitions", "t")
	s.set("", "schedule.t", config.ScheduleState, config.ScheduleDraining)
	s.grow("", "t")
	s.set("as many partitions", "schedule.t", config.ScheduleState, config.ScheduleActive)

	s.delete("schedule.t delivers to this topic", "t")
	s.set("", "schedule.t", config.ScheduleState, config.SchedulePaused)
	s.delete("", "t")
	s.set("does not exist", "schedule.t", config.ScheduleState, config.ScheduleActive)
	s.create("", s.topic("t", 1))
	s.set("", "schedule.t", config.ScheduleState, config.ScheduleActive)
	s.delete("", "t", "schedule.t")
}

func TestNoDefaultTiersAScheduleTopic(t *testing.T) {
	s := newScheduleState(t)
	rules := scheduleRules
	rules.Settings.Static = map[string]string{config.BucketURL: "file:///bucket", config.TierNewTopics: "true"}
	_, results := CreateTopics(s.state.Image(), rules, []NewTopic{s.topic("schedule.a", -1, toT), s.topic("schedule.b", -1, toT, config.RemoteStorageEnable+"=true")})
	if results[0].Refusal != nil || results[0].Configs[config.RemoteStorageEnable] != "" || results[1].Refusal == nil {
		t.Errorf("got %+v, want a topic that is not tiered, and a refusal", results)
	}
}
