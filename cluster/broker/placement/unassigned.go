package placement

import (
	"errors"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// A replica that the metadata does not assign to this broker was usually deleted or moved while the
// broker or its disk was away. But metadata from a stale snapshot of a voter may never have known
// it, and it may then be the only copy. So it is deleted only with proof, and otherwise set aside.

// replicasByDisk has an entry for each log directory that was examined, also if it has no such replica.
type replicasByDisk map[*disk.Disk][]disk.Replica

// unassigned returns the replicas on the disks that are not assigned to this broker.
func (p *Placement) unassigned(image *metadata.Image) replicasByDisk {
	found := replicasByDisk{}
	for _, d := range p.opts.Disk.Disks() {
		found[d] = slices.DeleteFunc(d.Replicas(), func(r disk.Replica) bool {
			t := image.TopicByID(r.TopicID)
			isAssigned := t != nil && int(r.Partition) < len(t.Partitions) && slices.Contains(t.Partitions[r.Partition].Replicas, p.opts.Broker)
			return isAssigned || p.opts.Disk.DirOf(r.Key()) != d.Dir() // a move deletes its own copy
		})
	}
	return found
}

// leftovers is unassigned for a broker that runs, and may be restoring topics.
func (p *Placement) leftovers(image *metadata.Image) replicasByDisk {
	restoring := control.ReservedIDs(image) // their logs are filled before they are assigned
	lacksIDs := control.LacksReservedIDs(image)
	found := p.unassigned(image)
	for d, list := range found {
		found[d] = slices.DeleteFunc(list, func(r disk.Replica) bool {
			mayBeRestoring := slices.Contains(restoring, r.TopicID) || lacksIDs && image.TopicByID(r.TopicID) == nil
			return mayBeRestoring && p.opts.Partitions.Partition(r.Key()) == nil
		})
	}
	return found
}

func (p *Placement) discardLeftovers(image *metadata.Image) {
	if err := p.discard(image, p.leftovers(image)); err != nil {
		p.opts.Log.Error("could not remove replicas that are not assigned to this broker any more", "error", err)
	}
}

// discard deletes unassigned replicas, or sets them aside.
func (p *Placement) discard(image *metadata.Image, unassigned replicasByDisk) error {
	proven, err := p.setAsideUnproven(image, unassigned)
	return errors.Join(err, p.opts.Disk.Delete(proven...))
}

// setAsideUnproven sets aside the replicas whose removal is not proven, and returns the others. The
// log directories then follow the position of image.
func (p *Placement) setAsideUnproven(image *metadata.Image, unassigned replicasByDisk) (proven []wire.TopicIDPartition, err error) {
	// A position of this image would be a false proof while an unknown replica is in the directory.
	for d := range unassigned {
		d.TrackPosition(nil)
	}
	p.placing.Store(image)
	restoring := control.ReservedIDs(image)
	recent := sync.OnceValue(p.findRecent)
	for d, list := range unassigned {
		position := metadata.Position(d.Position())
		descends := image.DescendsFrom(position)
		isProven := func(key wire.TopicIDPartition) bool {
			switch {
			case p.opts.KeepUnknown:
				return false
			case !position.Branch.IsZero():
				return descends
			case slices.Contains(restoring, key.Topic):
				return true // the restore begins again
			}
			return recent().deleted[key.Topic] || recent().assigned[key]
		}
		var failure error
		for _, r := range list {
			if isProven(r.Key()) {
				proven = append(proven, r.Key())
			} else {
				failure = errors.Join(failure, p.setAside(d, r))
			}
		}
		if failure == nil {
			d.TrackPosition(p.position)
		}
		err = errors.Join(err, failure)
	}
	return proven, err
}

func (p *Placement) position() format.MetadataPosition {
	return format.MetadataPosition(p.placing.Load().Position())
}

func (p *Placement) setAside(d *disk.Disk, r disk.Replica) error {
	p.opts.Log.Warn("a replica that the metadata does not know is quarantined, since the metadata may have lost changes",
		"topic", r.Topic, "topic id", r.TopicID, "partition", r.Partition, "log directory", d.Dir())
	p.opts.Partitions.Unload(wire.ErrUnknownTopicOrPartition, r.Key())
	return d.SetAside(r.Key())
}

// recentChanges is the proof for a log directory without a position, such as one of
// kraftgo 0.5. Metadata that has known a replica has removed it on purpose.
type recentChanges struct {
	deleted  map[wire.TopicID]bool
	assigned map[wire.TopicIDPartition]bool // to this broker, at some time
}

func (p *Placement) findRecent() recentChanges {
	found := recentChanges{map[wire.TopicID]bool{}, map[wire.TopicIDPartition]bool{}}
	if p.opts.RecentRecords == nil {
		return found
	}
	for _, r := range p.opts.RecentRecords() {
		switch r := r.(type) {
		case *metadata.RemoveTopic:
			found.deleted[r.Topic] = true
		case *metadata.PartitionRecord:
			if slices.Contains(r.Replicas, p.opts.Broker) {
				found.assigned[wire.TopicIDPartition{Topic: r.Topic, Partition: r.Partition}] = true
			}
		case *metadata.PartitionChange:
			if slices.Contains(slices.Concat(r.Replicas, r.ISR, r.Removing), p.opts.Broker) {
				found.assigned[wire.TopicIDPartition{Topic: r.Topic, Partition: r.Partition}] = true
			}
		}
	}
	return found
}
