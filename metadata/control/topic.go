package control

import (
	"fmt"
	"slices"
	"sort"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// TopicRules has what applies to new topics and partitions besides the request: the values for a
// request that has none, the maximum number of partitions, and a function that can refuse them.
type TopicRules struct {
	Partitions int32 // num.partitions
	Replicas   int16 // default.replication.factor
	// AllowFewerReplicas is [NewTopic.AllowFewerReplicas] for topics that get the default number.
	AllowFewerReplicas bool
	MaxPartitions      int // highest number of new partitions in one request, over all its topics
	// Admit is called last, with the number of new partitions of a topic. It returns the refusal if
	// the client has to wait before it may create them. If Admit is nil, no client has to wait.
	Admit func(partitions int) *Refusal
	// Settings says whether new topics may be tiered, and whether all are.
	Settings Settings
	Policy   Policy
}

// admit calls Admit.
func (d *TopicRules) admit(partitions int) *Refusal {
	if d.Admit == nil {
		return nil
	}
	return d.Admit(partitions)
}

// NewTopic is a request to create a topic. The caller chooses ID and Seed at random.
type NewTopic struct {
	Name       string
	Partitions int32             // -1: the default, or as many as Assignment has
	Replicas   int16             // -1: the default, or as many as Assignment has
	Assignment []ManualPartition // nil: the brokers are chosen automatically
	Configs    []Setting
	ID         wire.TopicID
	Seed       uint64
	// AllowFewerReplicas says that the topic is created even if there are too few brokers for its
	// replicas. The topic gets the missing replicas when there are more brokers
	// ([AddMissingReplicas]). Brokers set this for topics that they create themselves.
	AllowFewerReplicas bool
}

// ManualPartition is one partition of a manual assignment.
type ManualPartition struct {
	Partition wire.Partition
	Brokers   []wire.BrokerID
}

// Setting is a setting's name and value. A request with a nil value is refused.
type Setting struct {
	Name  string
	Value *string
}

// TopicResult is the result of a request for one topic.
type TopicResult struct {
	Name       string
	ID         wire.TopicID
	Refusal    *Refusal // nil: the topic was created
	Partitions int32
	Replicas   int16
	Configs    map[string]string // the settings that were set on the topic
}

// CreateTopics plans new topics. Each is accepted or refused independently of the others, with two
// exceptions: two topics with the same name are both refused, and no topic can be created any more
// once the accepted ones have d.MaxPartitions partitions.
func CreateTopics(m *metadata.Image, d TopicRules, topics []NewTopic) ([]metadata.Record, []TopicResult) {
	var records []metadata.Record
	results := make([]TopicResult, len(topics))
	seen := map[string]int{}
	for _, t := range topics {
		seen[t.Name]++
	}
	brokers := brokersFor(m, condition.NewReplicas, condition.LastResort)
	partitionsLeft := d.MaxPartitions
	taken := newCollisions(m)
	order, firstSchedule := schedulesLast(topics)
	for k, i := range order {
		if k == firstSchedule && len(records) > 0 { // their targets may be in the same request
			m = m.With(records...)
		}
		t := topics[i]
		a := &results[i]
		a.Name = t.Name
		if seen[t.Name] > 1 {
			a.Refusal = refuse(wire.ErrInvalidRequest, "Duplicate topic name.")
			continue
		}
		if partitionsLeft <= 0 { // skip the planning, since a request can name half a million topics
			a.Refusal = refuse(wire.ErrPolicyViolation, "Excessively large number of partitions per request.")
			continue
		}
		r, refusal := createTopic(m, d, t, brokers, taken, a)
		if refusal == nil && int(a.Partitions) > partitionsLeft {
			refusal = refuse(wire.ErrPolicyViolation, "Excessively large number of partitions per request.")
		}
		if refusal == nil {
			refusal = d.admit(int(a.Partitions))
		}
		if refusal != nil {
			a.Refusal = refusal
			continue
		}
		partitionsLeft -= int(a.Partitions)
		a.ID = t.ID
		taken.add(t.Name)
		records = append(records, r...)
	}
	return records, results
}

// createTopic plans one new topic. It sets the numbers of partitions and replicas and the settings
// in the given TopicResult.
func createTopic(m *metadata.Image, d TopicRules, t NewTopic, brokers []*metadata.BrokerInfo, taken *collisions, a *TopicResult) ([]metadata.Record, *Refusal) {
	if t.Name == metadataTopic {
		return nil, refuse(wire.ErrInvalidRequest, "Creation of internal topic %s is prohibited.", t.Name)
	}
	if refusal := checkNewSchemasTopic(t); refusal != nil {
		return nil, refusal
	}
	if why := CheckTopicName(t.Name); why != "" {
		return nil, refuse(wire.ErrInvalidTopicException, "Topic name is invalid: %s", why)
	}
	if m.Topic(t.Name) != nil {
		return nil, refuse(wire.ErrTopicAlreadyExists, "Topic '%s' already exists.", t.Name)
	}
	if IsReserved(m, t.Name) {
		return nil, refuse(wire.ErrTopicAlreadyExists, "Topic '%s' is being restored from the backup.", t.Name)
	}
	if refusal := taken.check(t.Name); refusal != nil {
		return nil, refusal
	}
	configs, refusal := newTopicConfigs(t.Configs)
	if refusal == nil {
		configs, refusal = d.Settings.withTiering(m, t.Name, configs)
	}
	if refusal != nil {
		return nil, refusal
	}
	fitToTarget(m, d, &t)
	t.AllowFewerReplicas = t.AllowFewerReplicas || d.AllowFewerReplicas && t.Replicas == -1 && len(t.Assignment) == 0
	assignment, refusal := assignmentOf(m, d, t, brokers)
	if refusal != nil {
		return nil, refusal
	}
	topic := &metadata.TopicRecord{Name: t.Name, ID: t.ID}
	if wanted := replicasOf(d, t); t.AllowFewerReplicas && len(assignment[0]) < int(wanted) {
		topic.TargetReplicas = wanted
	}
	records := []metadata.Record{topic}
	for p, replicas := range assignment {
		records = append(records, newPartition(m, t.ID, wire.Partition(p), replicas))
	}
	if len(t.Assignment) > 0 {
		records = append(records, NoteManual(m, t.ID)...)
	}
	a.Configs = map[string]string{}
	for _, c := range configs {
		records = append(records, &metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: t.Name}, Name: c.Name, Value: c.Value})
		a.Configs[c.Name] = *c.Value
	}
	a.Partitions, a.Replicas = int32(len(assignment)), int16(len(assignment[0]))
	if refusal := checkSchedule(m, t.Name, len(assignment), a.Configs); refusal != nil {
		return nil, refusal
	}
	if refusal := d.Policy.checkNewTopic(t.Name, len(assignment), int(max(a.Replicas, topic.TargetReplicas)), a.Configs); refusal != nil {
		return nil, refusal
	}
	return records, nil
}

// newPartition returns the record of a new partition. Its live replicas are in sync, and the first
// live replica that can be called leads.
func newPartition(m *metadata.Image, topic wire.TopicID, p wire.Partition, replicas []wire.BrokerID) *metadata.PartitionRecord {
	r := &metadata.PartitionRecord{Topic: topic, Partition: p, Replicas: replicas}
	for _, id := range replicas {
		if b := m.Broker(id); b != nil && b.Live() {
			r.ISR = append(r.ISR, id)
		}
	}
	priority := leaderPriority(func(id wire.BrokerID) int { return ConditionsOf(m, m.Broker(id)).Priority(condition.Leader) })
	r.Leader = priority.best(r.ISR)
	return r
}

func newTopicConfigs(settings []Setting) ([]Setting, *Refusal) {
	last := map[string]int{} // if a name is repeated, the last one counts, as in Kafka's map
	for i, s := range settings {
		last[s.Name] = i
	}
	var out []Setting
	for i, s := range settings {
		if last[s.Name] != i {
			continue
		}
		if s.Value == nil {
			return nil, refuse(wire.ErrInvalidConfig, "Null value not supported for topic configs: %s", s.Name)
		}
		if refusal := checkTopicSetting(s.Name, *s.Value); refusal != nil {
			return nil, refusal
		}
		out = append(out, s)
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	all := map[string]string{}
	for _, s := range out {
		all[s.Name] = *s.Value
	}
	return out, checkTopicCombination(all)
}

func checkTopicSetting(name, value string) *Refusal {
	k := config.Lookup(config.Topic, name)
	if k == nil {
		if near := config.Nearest(config.Topic, name); near != "" {
			return refuse(wire.ErrInvalidConfig, "Unknown topic config name: %s (did you mean %s%s?)", name, near, config.UnitClause(name, near))
		}
		return refuse(wire.ErrInvalidConfig, "Unknown topic config name: %s", name)
	}
	if err := k.Check(value); err != nil {
		return refuse(wire.ErrInvalidConfig, "%v", err)
	}
	return nil
}

// replicasOf returns the requested number of replicas of a new topic, or the default number if the
// request has none.
func replicasOf(d TopicRules, t NewTopic) int16 {
	if t.Replicas < 0 {
		return d.Replicas
	}
	return t.Replicas
}

func assignmentOf(m *metadata.Image, d TopicRules, t NewTopic, brokers []*metadata.BrokerInfo) ([][]wire.BrokerID, *Refusal) {
	if len(t.Assignment) > 0 {
		return manualAssignment(m, t)
	}
	switch {
	case t.Partitions < -1 || t.Partitions == 0:
		return nil, refuse(wire.ErrInvalidPartitions, "Number of partitions was set to an invalid non-positive value.")
	case t.Replicas < -1 || t.Replicas == 0:
		return nil, refuse(wire.ErrInvalidReplicationFactor, "Replication factor was set to an invalid non-positive value.")
	}
	partitions, replicas := int(t.Partitions), int(replicasOf(d, t))
	if partitions < 0 {
		partitions = int(d.Partitions)
	}
	if partitions > d.MaxPartitions {
		return nil, refuse(wire.ErrPolicyViolation, "Excessively large number of partitions per request.")
	}
	if t.AllowFewerReplicas {
		replicas = min(replicas, max(len(brokers), 1))
	}
	if refusal := checkBrokerCount(m, brokers, replicas); refusal != nil {
		refusal.Message = fmt.Sprintf("Unable to replicate the partition %d time(s): %s", replicas, refusal.Message)
		return nil, refusal
	}
	return placeReplicas(m, brokers, t.Seed, nil, partitions, replicas), nil
}

// checkBrokerCount refuses a number of replicas that is higher than the number of brokers. The
// parameter brokers has the brokers that are not cordoned. Brokers that are down count as well,
// since they are expected back, and a rolling restart must not change what clients may request. At
// least one broker must be live, so that it can lead.
func checkBrokerCount(m *metadata.Image, brokers []*metadata.BrokerInfo, replicas int) *Refusal {
	registered := 0
	m.Brokers(func(*metadata.BrokerInfo) bool { registered++; return true })
	switch {
	case !slices.ContainsFunc(brokers, (*metadata.BrokerInfo).Live):
		return refuse(wire.ErrInvalidReplicationFactor, "All brokers are currently fenced, or have all their log directories cordoned.")
	case replicas > registered:
		return refuse(wire.ErrInvalidReplicationFactor, "The target replication factor of %d cannot be reached because only %d broker(s) are registered.", replicas, registered)
	case replicas > len(brokers):
		return refuse(wire.ErrInvalidReplicationFactor, "The target replication factor of %d cannot be reached because only %d broker(s) are registered and not cordoned.", replicas, len(brokers))
	}
	return nil
}

func manualAssignment(m *metadata.Image, t NewTopic) ([][]wire.BrokerID, *Refusal) {
	if t.Replicas != -1 {
		return nil, refuse(wire.ErrInvalidRequest, "A manual partition assignment was specified, but replication factor was not set to -1.")
	}
	if t.Partitions != -1 {
		return nil, refuse(wire.ErrInvalidRequest, "A manual partition assignment was specified, but numPartitions was not set to -1.")
	}
	out := make([][]wire.BrokerID, len(t.Assignment))
	replicas := 0
	for _, p := range t.Assignment {
		if p.Partition >= 0 && int(p.Partition) < len(out) && out[p.Partition] != nil {
			return nil, refuse(wire.ErrInvalidReplicaAssignment, "Found multiple manual partition assignments for partition %d", p.Partition)
		}
		if refusal := checkManual(m, p.Brokers, replicas); refusal != nil {
			return nil, refusal
		}
		replicas = len(p.Brokers)
		if p.Partition < 0 || int(p.Partition) >= len(out) {
			return nil, refuse(wire.ErrInvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
		out[p.Partition] = p.Brokers
	}
	return out, checkLive(m, 0, out)
}

// checkLive refuses a manual assignment if one of the new partitions would have no live replica,
// and therefore no leader. The parameter first is the number of the first new partition.
func checkLive(m *metadata.Image, first wire.Partition, assignment [][]wire.BrokerID) *Refusal {
	for i, brokers := range assignment {
		if !slices.ContainsFunc(brokers, func(id wire.BrokerID) bool { b := m.Broker(id); return b != nil && b.Live() }) {
			return refuse(wire.ErrInvalidReplicaAssignment, "All brokers specified in the manual partition assignment for partition %d are fenced or in controlled shutdown.", first+wire.Partition(i))
		}
	}
	return nil
}

// checkManual checks the manual assignment of one partition. The parameter wantReplicas is the
// number of replicas that it must have; 0 allows any number.
func checkManual(m *metadata.Image, brokers []wire.BrokerID, wantReplicas int) *Refusal {
	if len(brokers) == 0 {
		return refuse(wire.ErrInvalidReplicaAssignment, "The manual partition assignment includes an empty replica list.")
	}
	sorted := append([]wire.BrokerID(nil), brokers...)
	sort.Slice(sorted, func(i, j int) bool { return sorted[i] < sorted[j] })
	for i, id := range sorted {
		b := m.Broker(id)
		if b == nil {
			return refuse(wire.ErrInvalidReplicaAssignment, "The manual partition assignment includes broker %d, but no such broker is registered.", id)
		}
		if Cordoned(m, b) {
			return refuse(wire.ErrInvalidReplicaAssignment, "The manual partition assignment includes broker %d, but all its log directories are cordoned.", id)
		}
		if i > 0 && sorted[i-1] == id {
			return refuse(wire.ErrInvalidReplicaAssignment, "The manual partition assignment includes the broker %d more than once.", id)
		}
	}
	if wantReplicas != 0 && len(brokers) != wantReplicas {
		return refuse(wire.ErrInvalidReplicaAssignment, "The manual partition assignment includes a partition with %d replica(s), but this is not consistent with previous partitions, which have %d replica(s).", len(brokers), wantReplicas)
	}
	return nil
}

// DeleteTopics plans the deletion of topics by id. If a request names topics, the caller must look
// up their ids. The refusals are in the order of ids; nil: the topic is deleted.
func DeleteTopics(m *metadata.Image, ids []wire.TopicID) ([]metadata.Record, []*Refusal) {
	var records []metadata.Record
	refusals := make([]*Refusal, len(ids))
	planned := map[wire.TopicID]bool{}
	for i, id := range ids {
		if m.TopicByID(id) == nil || planned[id] {
			refusals[i] = refuse(wire.ErrUnknownTopicID, "This server does not host this topic ID.")
			continue
		}
		if refusals[i] = checkSchemasDeletion(m, m.TopicByID(id)); refusals[i] != nil {
			continue
		}
		if refusals[i] = checkTargetDeletion(m, m.TopicByID(id), ids); refusals[i] != nil {
			continue
		}
		planned[id] = true
		records = append(records, &metadata.RemoveTopic{Topic: id})
	}
	return records, refusals
}

// NewPartitions is a request to increase the number of partitions of a topic to Count.
type NewPartitions struct {
	Name       string
	Count      int32
	Assignment [][]wire.BrokerID // of the new partitions; nil: the brokers are chosen automatically
	Seed       uint64
}

// CreatePartitions plans further partitions for one topic. Unless the request assigns the brokers,
// the new partitions are placed so that the replicas of all partitions together are spread evenly.
func CreatePartitions(m *metadata.Image, d TopicRules, q NewPartitions) ([]metadata.Record, *Refusal) {
	t := m.Topic(q.Name)
	if t == nil {
		return nil, refuse(wire.ErrUnknownTopicOrPartition, "This server does not host this topic-partition.")
	}
	have := len(t.Partitions)
	switch {
	case InternalTopic(q.Name): // Kafka allows this, and then groups do not find the offsets that they have committed
		return nil, refuse(wire.ErrInvalidPartitions, "The number of partitions of %s cannot be changed: it determines which partition has the state of a group or transaction.", q.Name)
	case int(q.Count) == have:
		return nil, refuse(wire.ErrInvalidPartitions, "Topic already has %d partition(s).", have)
	case int(q.Count) < have:
		return nil, refuse(wire.ErrInvalidPartitions, "The topic %s currently has %d partition(s); %d would not be an increase.", q.Name, have, q.Count)
	}
	if refusal := checkScheduleGrowth(m, q.Name); refusal != nil {
		return nil, refusal
	}
	if refusal := d.Policy.checkPartitions(q.Name, int(q.Count)).refusal(); refusal != nil {
		return nil, refusal
	}
	more := int(q.Count) - have
	if more > d.MaxPartitions {
		return nil, refuse(wire.ErrPolicyViolation, "Excessively large number of partitions per request.")
	}
	replicas := len(without(t.Partitions[0].Replicas, t.Partitions[0].Removing))
	assignment := q.Assignment
	if assignment == nil {
		brokers := brokersFor(m, condition.NewReplicas, condition.LastResort)
		if refusal := checkBrokerCount(m, brokers, replicas); refusal != nil {
			return nil, refusal
		}
		existing := make([][]wire.BrokerID, have)
		for i := range existing {
			existing[i] = t.Partitions[i].Replicas
		}
		assignment = placeReplicas(m, brokers, q.Seed, existing, more, replicas)
	} else {
		if len(assignment) != more {
			return nil, refuse(wire.ErrInvalidReplicaAssignment, "Attempted to add %d additional partition(s), but only %d assignment(s) were specified.", more, len(assignment))
		}
		for _, brokers := range assignment {
			if refusal := checkManual(m, brokers, replicas); refusal != nil {
				return nil, refusal
			}
		}
		if refusal := checkLive(m, wire.Partition(have), assignment); refusal != nil {
			return nil, refusal
		}
	}
	if refusal := d.admit(more); refusal != nil {
		return nil, refusal
	}
	records := make([]metadata.Record, more)
	for i, brokers := range assignment {
		records[i] = newPartition(m, t.ID, wire.Partition(have+i), brokers)
	}
	return records, nil
}
