package node

import (
	"iter"
	"slices"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/groups/assignor"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// groupTopics is the metadata as consumer groups see it. It implements [groups.Topics].
type groupTopics struct {
	image *metadata.Image
	// version is the index of the last change that can affect an assignment, so that an election or a
	// change of an ISR costs the groups nothing.
	version  int64
	hasRacks bool
}

// latestGroupTopics has the newest groupTopics. One goroutine may update it while others read it.
type latestGroupTopics struct{ atomic.Pointer[groupTopics] }

// update is called with each image and the records that led to it; nil: they are not known.
func (l *latestGroupTopics) update(image *metadata.Image, records []metadata.Record) {
	if last := l.Load(); last != nil && records != nil && !slices.ContainsFunc(records, affectsAssignments) {
		l.Store(&groupTopics{image, last.version, last.hasRacks})
		return
	}
	next := &groupTopics{image: image, version: int64(image.Index())}
	image.Brokers(func(b *metadata.BrokerInfo) bool {
		next.hasRacks = b.Rack != nil
		return !next.hasRacks
	})
	l.Store(next)
}

func (l *latestGroupTopics) get() groups.Topics { return l.Load() }

func affectsAssignments(r metadata.Record) bool {
	switch r.Type() {
	case metadata.TypePartitionChange:
		return r.(*metadata.PartitionChange).Replicas != nil
	case metadata.TypeTopic, metadata.TypePartition, metadata.TypeRemoveTopic, metadata.TypeRegisterBroker, metadata.TypeUnregisterBroker, metadata.TypeACL, metadata.TypeRemoveACL:
		return true
	}
	return false
}

func (v *groupTopics) Version() int64 { return v.version }

func (v *groupTopics) Topic(name string) (assignor.Topic, bool) {
	t := v.image.Topic(name)
	if t == nil {
		return assignor.Topic{}, false
	}
	out := assignor.Topic{ID: t.ID, Partitions: len(t.Partitions)}
	if v.hasRacks {
		out.Racks = func(p wire.Partition) (racks []string) {
			for _, id := range t.Partitions[p].Replicas {
				if b := v.image.Broker(id); b != nil && b.Rack != nil {
					racks = append(racks, *b.Rack)
				}
			}
			slices.Sort(racks)
			return slices.Compact(racks)
		}
	}
	return out, true
}

func (v *groupTopics) Name(id wire.TopicID) string {
	if t := v.image.TopicByID(id); t != nil {
		return t.Name
	}
	return ""
}

func (v *groupTopics) Names() iter.Seq[string] {
	return func(yield func(string) bool) { v.image.Topics(func(t *metadata.Topic) bool { return yield(t.Name) }) }
}
