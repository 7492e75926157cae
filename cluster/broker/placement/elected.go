package placement

import (
	"slices"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/wire"
)

// elections counts the elections of partition leaders in the whole cluster: all, and the unclean
// ones among them.
type elections struct{ all, unclean atomic.Int64 }

// count counts an election if the change r of a partition elects a leader. The parameter last is
// the image before the change. As in Kafka (KIP-966), the election is unclean if the leader was
// neither in the in-sync nor in the eligible replicas of the last image. There is one exception. If
// the change also ends the reassignment that added the leader, the election is clean, because a
// reassignment ends only when the new replicas are in sync.
func (e *elections) count(last *metadata.Image, r *metadata.PartitionChange) {
	if r.Leader == wire.NoBroker {
		return
	}
	t := last.TopicByID(r.Topic)
	if t == nil || int(r.Partition) >= len(t.Partitions) {
		return
	}
	before := &t.Partitions[r.Partition]
	if before.Leader == r.Leader {
		return
	}
	e.all.Add(1)
	hasJoined := slices.Contains(before.Adding, r.Leader) && !slices.Contains(r.Adding, r.Leader)
	// A log that continues an eligible one loses nothing. An unclean election empties both lists.
	wasCompared := len(r.ELR)+len(r.LastKnownELR) > 0
	if !slices.Contains(before.ISR, r.Leader) && !slices.Contains(before.ELR, r.Leader) && !hasJoined && !wasCompared {
		e.unclean.Add(1)
	}
}

// acceptElected is called when a broker, the parameter leader, is elected to lead a partition. If
// leader is this broker, and its replica is suspect, the replica becomes a valid one. A suspect
// replica is neither in sync nor eligible, so it is elected only if no other broker has a better
// one, or if an operator chose it.
//
// The controller knows only which replicas were suspect when this broker registered. A replica that
// was found damaged after that may have been elected because it still counted as in sync. If it
// led, the other replicas, which have all records, would be truncated to the records that are left
// in this one. So the node stops, and reports the damage to the controller at its next start.
func (p *Placement) acceptElected(key wire.TopicIDPartition, leader wire.BrokerID) {
	if leader != p.opts.Broker {
		return
	}
	log := p.opts.Disk.Log(key)
	if log == nil || log.Suspect() == "" {
		return
	}
	if log.DamagedLate() {
		p.opts.Fail(replica.DamageError(log))
		return
	}
	why, end := log.Suspect(), log.End()
	if err := log.Accept(); err != nil {
		p.opts.Log.Error("could not repair a corrupt replica that was elected", "directory", log.Dir(), "error", err)
		return
	}
	p.opts.Log.Warn("a corrupt replica was elected, and leads with what is left", "directory", log.Dir(), "damage", why, "end", log.End(), "cut", end-log.End())
}

// maxEpochStarts is how many leader epochs this broker reports for a replica: the last ones in its
// log. To find out whether this replica has all records of another one, the controller looks for
// the last leader epoch of the other replica among the reported epochs. It finds that epoch if the
// two replicas were in sync not long ago. If that epoch is older than all reported ones, the
// controller considers this replica less complete than it is, and elects another one.
const maxEpochStarts = 16

// ReplicaStates returns the states of replicas of this broker, in the order of list. The controller
// requests them for a partition without a leader, to choose one. No records are written to such a
// partition, so the states are still right when the controller chooses.
//
// The state of a replica in a log directory that is offline is not known. So the controller waits
// for it, like for a broker that does not answer.
func ReplicaStates(d *logdirs.Set, list []wire.TopicIDPartition) []control.ReplicaState {
	out := make([]control.ReplicaState, len(list))
	for i, id := range list {
		if d.IsOffline(id) {
			out[i] = control.ReplicaState{LastEpoch: wire.NoLeaderEpoch, Unresponsive: true}
			continue
		}
		log := d.Log(id)
		if log == nil || log.Err() != nil || d.Err() != nil {
			out[i] = control.ReplicaState{LastEpoch: wire.NoLeaderEpoch, Suspect: true}
			continue
		}
		// A replica without its oldest segments is not eligible, but leads without an operator if none is.
		// People remove such files to free a disk, and that must not take the partition offline.
		isDamaged := log.Suspect() != "" && !storage.Deleter{Log: log}.HasOnlyLostStart()
		out[i] = control.ReplicaState{LastEpoch: wire.NoLeaderEpoch, Start: log.PresentStart(), End: log.Intact(), Suspect: isDamaged, EpochStarts: log.EpochStarts(maxEpochStarts)}
		if end := log.Intact(); end > log.PresentStart() {
			out[i].LastEpoch = log.EpochAt(end - 1)
		}
	}
	return out
}

// AddCommitted completes the result of [ReplicaStates] with what is known to be committed.
func AddCommitted(states []control.ReplicaState, partitions *replica.Manager, list []wire.TopicIDPartition) {
	for i, id := range list {
		if p := partitions.Partition(id); p != nil {
			states[i].Committed = min(p.HighWatermark(), states[i].End)
			states[i].CleanedTo = p.Log().CleanedTo()
		}
	}
}

// AddTrims completes the result of [ReplicaStates] with the starts that all replicas may take over.
func AddTrims(states []control.ReplicaState, d *logdirs.Set, image *metadata.Image, list []wire.TopicIDPartition) {
	for i, id := range list {
		log, topic := d.Log(id), image.TopicByID(id.Topic)
		if log == nil || topic == nil {
			continue
		}
		states[i].HasLostStart = storage.Receiver{Log: log}.State().MissesOnlyStart
		isStored, mayBeRetention := storage.Deleter{Log: log}.StartOrigin()
		// Without a retention of the topic, a wrong flag of this node may have emptied the log.
		own := image.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: topic.Name})
		hasRetention := own["retention.ms"] != "" && own["retention.bytes"] != ""
		states[i].IsTrimmed = isStored && (hasRetention || !mayBeRetention)
	}
}
