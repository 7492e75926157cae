package control

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// The bucket is one more replica of a tiered partition, and may be the most complete one. So a leader
// whose election may lose records first takes from there what it lacks. The metadata has that wait,
// so that it outlives restarts and further elections.

// tierWaitAfterLoss returns the change that goes with an election which may lose records.
func tierWaitAfterLoss(m *metadata.Image, topic wire.TopicID) metadata.TierWait {
	t := m.TopicByID(topic)
	if t == nil || !IsTiered(m, t.Name) || mutant.LeadWithoutTier.On() {
		return metadata.TierWaitStays
	}
	return metadata.TierWaitBegins
}

// EndTierWait plans that a partition serves again, if its leader epoch is still the given one.
func EndTierWait(m *metadata.Image, id wire.TopicIDPartition, epoch wire.LeaderEpoch) []metadata.Record {
	t, p := partitionOf(m, id)
	if p == nil || !p.AwaitsTier || p.LeaderEpoch != epoch || p.Leader == wire.NoBroker {
		return nil
	}
	want := unchanged(p)
	want.tierWait = metadata.TierWaitEnds
	want.mayLackRecords = p.ELR // only the leader has got the records of the bucket
	return []metadata.Record{newElectionRules(m).planChange(t, id.Partition, want)}
}

// BackupAdvice is for an operator who is about to give up records of a cluster with a backup.
const BackupAdvice = "The backup has the records up to its newest point. From level 5 of kraftgo.version on, a tiered partition takes them back when it gets a leader. " +
	"For other topics, note the time at which the broker was lost: 'kraftgo topic restore' with that time in --at makes a copy with them, within the backup's retention window."

// HasBackup reports whether the cluster has taken a point of a backup, and has not ended that.
func HasBackup(m *metadata.Image) bool {
	return m.Config(metadata.Resource{Type: metadata.ResourceBackup})[annotation.Point.Key] != ""
}
