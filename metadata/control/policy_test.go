package control

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

var withPolicy = Settings{Static: map[string]string{
	config.PolicyMinReplicas: "3", config.PolicyMaxPartitions: "4", config.PolicyProtected: "t, ledger-*, audit-.*",
	config.PolicyConfigs: "min.insync.replicas=2..,retention.ms=..1d",
}}

// newPolicyState returns a new cluster in which the topic t has the given replicas.
func newPolicyState(t *testing.T, brokers int, replicas []wire.BrokerID) *testState {
	twoInSync := &metadata.ConfigRecord{Resource: wholeCluster, Name: metadata.TwoInSyncKey, Value: new("true")}
	return newStateWithTopic(t, brokers, &metadata.PartitionRecord{Replicas: replicas, ISR: replicas, Leader: 1}, twoInSync)
}

func policyRules(m *metadata.Image) TopicRules {
	return TopicRules{Partitions: 1, Replicas: 3, AllowFewerReplicas: true, MaxPartitions: 100, Settings: withPolicy, Policy: withPolicy.Policy(m)}
}

// wantViolation checks that a refusal is the policy's and has a text, or is nil if the text is empty.
func wantViolation(t *testing.T, got *Refusal, want string) {
	t.Helper()
	if (got == nil) != (want == "") || got != nil && (got.Code != wire.ErrPolicyViolation || !strings.Contains(got.Message, want)) {
		t.Errorf("the refusal is %v, want %q", got, want)
	}
}

func TestThePolicyJudgesANewTopicByItsTargetAndItsDefaults(t *testing.T) {
	short := []Setting{{"retention.ms", new("1")}}
	for _, c := range []struct {
		topic NewTopic
		want  string
	}{
		{NewTopic{Name: "n", Partitions: 4, Replicas: -1, Configs: short}, ""},
		{NewTopic{Name: "n", Partitions: 5, Replicas: -1, Configs: short}, "max.partitions is 4"},
		{NewTopic{Name: "n", Partitions: 1, Replicas: 1, Configs: short}, "replication.factor is 3"},
		{NewTopic{Name: "n", Partitions: -1, Replicas: -1, Configs: short, Assignment: []ManualPartition{{0, ids(1)}}}, "replication.factor is 3"},
		{NewTopic{Name: "n", Partitions: 1, Replicas: -1}, "the default retention.ms=604800000"},
		{NewTopic{Name: "n", Partitions: 1, Replicas: -1, Configs: append(short, Setting{"retention.ms", new("-1")})}, "rule retention.ms=..1d"},
		{NewTopic{Name: "n", Partitions: 5, Replicas: 1, Configs: []Setting{short[0], {MinInSyncSetting, new("2")}}},
			"The topic policy refuses a replication factor of 1: " + config.PolicyMinReplicas + " is 3; and a partition count of 5: " + config.PolicyMaxPartitions + " is 4."},
		{NewTopic{Name: OffsetsTopic, Partitions: 50, Replicas: 1}, ""},
	} {
		m := newPolicyState(t, 1, ids(1)).image()
		records, results := CreateTopics(m, policyRules(m), []NewTopic{c.topic})
		wantViolation(t, results[0].Refusal, c.want)
		if (len(records) > 0) != (c.want == "") {
			t.Errorf("%+v: the records are %v", c.topic, records)
		}
	}
}

func TestThePolicyJudgesOnlyTheSettingsThatChange(t *testing.T) {
	s, r := newPolicyState(t, 1, ids(1)), topicResource("t")
	s.commit(&metadata.ConfigRecord{Resource: r, Name: "retention.ms", Value: new("-1")}, &metadata.TargetReplicas{Topic: testTopicID, Count: 3})
	for want, settings := range map[string][]Setting{
		"":                              {{"retention.ms", new(" -1")}, {"segment.ms", new("5")}},
		"the default retention.ms":      nil,
		"refuses retention.ms=86400001": {{"retention.ms", new("86400001")}},
		"refuses min.insync.replicas=1": {{"retention.ms", new("1")}, {MinInSyncSetting, new("1")}}, // it is 1 only until the topic has grown
	} {
		records, _ := ReplaceConfigs(s.image(), r, settings)
		wantViolation(t, withPolicy.Policy(s.image()).CheckConfigs(r, records), want)
	}
}

func TestThePolicyLetsAReassignmentRemoveReplicasOnlyForLackOfBrokers(t *testing.T) {
	cordon := &metadata.ConfigRecord{Resource: ownResource(3), Name: config.CordonedLogDirs, Value: new("*")}
	fence := &metadata.BrokerState{Broker: 3, Fenced: true}
	growing := &metadata.TargetReplicas{Topic: testTopicID, Count: 3}
	for name, c := range map[string]struct {
		brokers    int
		from, to   []wire.BrokerID
		before     metadata.Record
		want       string
		wantTarget int16
	}{
		"fewer":                {3, ids(1, 2, 3), ids(1, 2), nil, "factor of 2", 0},
		"down to the minimum":  {4, ids(1, 2, 3, 4), ids(1, 2, 3), nil, "", 0},
		"an old topic moves":   {3, ids(1), ids(2), nil, "", 0},
		"an old topic grows":   {3, ids(1), ids(1, 2), nil, "", 0},
		"the target stays":     {2, ids(1), ids(1, 2), growing, "", 3},
		"a decommission":       {3, ids(1, 2, 3), ids(1, 2), cordon, "", 3},
		"a dead broker":        {3, ids(1, 2, 3), ids(1, 2), fence, "", 3},
		"fewer than necessary": {3, ids(1, 2, 3), ids(1), cordon, "factor of 1", 0},
		"a spare broker":       {4, ids(1, 2, 3), ids(1, 2), cordon, "factor of 2", 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newPolicyState(t, c.brokers, c.from)
			if c.before != nil {
				s.commit(c.before)
			}
			records, refusals := Reassign(s.image(), withPolicy.Policy(s.image()), []Reassignment{{"t", 0, c.to}}, false, nil)
			wantViolation(t, refusals[0], c.want)
			s.commit(records...)
			if got := s.image().Topic("t").TargetReplicas; got != c.wantTarget {
				t.Errorf("the target is %d, want %d", got, c.wantTarget)
			}
		})
	}
}

func TestThePolicyProtectsWholeNames(t *testing.T) {
	policy := withPolicy.Policy(newPolicyState(t, 1, ids(1)).image())
	for topic, want := range map[string]string{"t": "has t", "t2": "", "audit-a": "has audit-.*", "ledger-a.b": "has ledger-*", "old-ledger-a": ""} {
		wantViolation(t, policy.CheckDeletion(topic), want)
	}
}

func TestAPolicyThatFailsSilentlyHasAWarning(t *testing.T) {
	const want = "no topic can be created automatically"
	m := newPolicyState(t, 1, ids(1)).image()
	if got := PolicyWarning(m, policyRules(m), true); !strings.Contains(got, want) {
		t.Errorf("the warning is %q, want %q", got, want)
	}
	if got := PolicyWarning(m, TopicRules{Policy: Settings{}.Policy(m)}, true); got != "" {
		t.Errorf("without a policy, the warning is %q", got)
	}
}
