package control

import (
	"encoding/json"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// lostProducerIDs is more than the producer ids that a cluster can have given out after a point of its backup.
const lostProducerIDs = 1 << 40

// MinRestoreEpochGap is the least distance between the leader epoch of a restored log's last batch and that of
// its next leader. The batch may have a later epoch than the metadata of its point.
const MinRestoreEpochGap = lostEpochsPerRange / 2

// PortableRecords returns the metadata that a backup keeps: all that does not depend on the brokers or
// the secret of this cluster. The replicas of a partition show only their number.
func PortableRecords(m *metadata.Image) (out []metadata.Record) {
	for _, r := range m.Records() {
		switch r := r.(type) {
		case *metadata.TopicRecord, *metadata.ACL, *metadata.Credential, *metadata.QuotaRecord, *metadata.ProducerIDs:
			out = append(out, r)
		case *metadata.PartitionRecord:
			replicas := make([]wire.BrokerID, max(1, len(r.Replicas)-len(r.Removing)))
			out = append(out, &metadata.PartitionRecord{Topic: r.Topic, Partition: r.Partition, Replicas: replicas, LeaderEpoch: r.LeaderEpoch})
		case *metadata.ConfigRecord:
			if isPortable(r) {
				out = append(out, r)
			}
		}
	}
	return out
}

func isPortable(r *metadata.ConfigRecord) bool {
	switch r.Resource.Type {
	case metadata.ResourceBrokerNotes, metadata.ResourceBackup, metadata.ResourceBalance, metadata.ResourceLineage:
		return false
	case metadata.ResourceBroker:
		return r.Resource.Name == ""
	}
	scope, hasSettings := r.Resource.Type.SettingsScope()
	return !hasSettings || config.IsExported(scope, r.Name)
}

// isOfTopic reports whether a portable record belongs to a topic.
func isOfTopic(r metadata.Record) bool {
	switch r := r.(type) {
	case *metadata.TopicRecord, *metadata.PartitionRecord:
		return true
	case *metadata.ConfigRecord:
		return r.Resource.Type == metadata.ResourceTopic || r.Resource.Type == metadata.ResourceMirroredTopic
	}
	return false
}

// BeginRestore plans the first step of a restore, in the command that founds the cluster: the portable
// records but those of topics. Retention and mirrors are paused.
func BeginRestore(portable []metadata.Record) (out []metadata.Record) {
	for _, r := range portable {
		if ids, ok := r.(*metadata.ProducerIDs); ok && !mutant.RestoreOldProducerIDs.On() {
			r = &metadata.ProducerIDs{Broker: ids.Broker, Epoch: ids.Epoch, Next: ids.Next + lostProducerIDs}
		}
		if c, ok := r.(*metadata.ConfigRecord); ok && c.Resource.Type == metadata.ResourceMirror && c.Name == MirrorDefinitionKey {
			r = pausedMirror(c)
		}
		if !isOfTopic(r) {
			out = append(out, r)
		}
	}
	return append(out, &metadata.ConfigRecord{Resource: allBrokers, Name: config.RestorePaused, Value: new("true")})
}

// pausedMirror returns the definition of a mirror, which is JSON, with the mirror paused.
func pausedMirror(r *metadata.ConfigRecord) *metadata.ConfigRecord {
	var fields map[string]json.RawMessage
	if json.Unmarshal([]byte(*r.Value), &fields) != nil || fields == nil {
		return r
	}
	fields["paused"] = json.RawMessage("true")
	text, _ := json.Marshal(fields) // all parts were JSON before
	return &metadata.ConfigRecord{Resource: r.Resource, Name: r.Name, Value: new(string(text))}
}

// PlaceRestored plans the second step: the topics, with replicas on the registered brokers. No replica
// can be elected yet. A topic with more replicas than there are brokers gets the others later.
func PlaceRestored(m *metadata.Image, portable []metadata.Record) (out []metadata.Record) {
	var brokers []*metadata.BrokerInfo
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		soonLive := *b // only live brokers are chosen as leaders
		soonLive.Fenced, soonLive.ShuttingDown = false, false
		brokers = append(brokers, &soonLive)
		return true
	})
	partitions := map[wire.TopicID][]*metadata.PartitionRecord{}
	for _, r := range portable {
		if p, ok := r.(*metadata.PartitionRecord); ok {
			partitions[p.Topic] = append(partitions[p.Topic], p)
		}
	}
	for i, r := range portable {
		switch r := r.(type) {
		case *metadata.TopicRecord:
			topic, wanted := *r, 0
			for _, p := range partitions[r.ID] {
				wanted = max(wanted, len(p.Replicas))
			}
			if wanted > len(brokers) {
				topic.TargetReplicas = max(topic.TargetReplicas, int16(wanted))
			}
			out = append(out, &topic)
			for k, replicas := range placeReplicas(m, brokers, uint64(i), nil, len(partitions[r.ID]), min(wanted, len(brokers))) {
				out = append(out, &metadata.PartitionRecord{
					Topic: r.ID, Partition: wire.Partition(k), Replicas: replicas, Leader: wire.NoBroker, LeaderEpoch: partitions[r.ID][k].LeaderEpoch + lostEpochsPerRange,
				})
			}
		case *metadata.ConfigRecord:
			if isOfTopic(r) {
				out = append(out, r)
			}
		}
	}
	return out
}

// EndRestore plans the last step, when each replica has all its records on its disk: all become
// eligible, so that they can lead when their brokers are unfenced.
func EndRestore(m *metadata.Image) (out []metadata.Record) {
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			out = append(out, &metadata.PartitionChange{Topic: t.ID, Partition: wire.Partition(i), Leader: wire.NoBroker, ELR: slices.Sorted(slices.Values(t.Partitions[i].Replicas))})
		}
		return true
	})
	return out
}

// IsPausedByRestore reports whether retention, the expiry of offsets and scheduled delivery are paused.
func (s Settings) IsPausedByRestore(m *metadata.Image) bool { return s.Bool(m, config.RestorePaused) }
