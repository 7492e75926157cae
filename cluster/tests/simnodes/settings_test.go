//go:build synctests

package simnodes

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage"
)

// durabilityState has what the operator knows of the durability of the topic. With
// durability=replicated, acknowledged records may be in page caches only. They are lost if too many
// nodes lose power at the same time, so no fault does that.
type durabilityState struct {
	mayBeUnsynced     atomic.Bool // acknowledged records may be in page caches only
	pendingReplicated bool        // a change to durability=replicated got no response, and may take effect at any time
}

// changeMinInSync sets min.insync.replicas to 2 or 3. With 1, a leader that is alone in the ISR
// would acknowledge records that no other replica has. If this leader then lost its disk, the
// partition would stay without a leader until an operator elects one.
func changeMinInSync(d *dataSimulation) bool {
	value := fmt.Sprint(2 + d.operator.random.IntN(2))
	d.operator.minInSyncChanged = true
	d.note("operator: min.insync.replicas=%s", value)
	return d.setTopicSetting("min.insync.replicas", value)
}

// changeDurability switches between durability=fsync and durability=replicated.
func changeDurability(d *dataSimulation) bool {
	o := &d.operator
	if o.random.IntN(2) == 0 {
		d.durability.mayBeUnsynced.Store(true)
		d.note("operator: durability=replicated")
		done := d.setTopicSetting("durability", "replicated")
		d.durability.pendingReplicated = d.durability.pendingReplicated || !done
		return done
	}
	d.note("operator: durability=fsync")
	if !d.setTopicSetting("durability", "fsync") {
		return false
	}
	if d.durability.pendingReplicated || !d.durability.mayBeUnsynced.Load() {
		return true
	}
	// Records that were acknowledged before are on disks a little later. From then on a fault may
	// cut the power of all nodes at the same time.
	for range 30 {
		if d.allOnDisk() {
			d.note("operator: all acknowledged records are on disks")
			d.durability.mayBeUnsynced.Store(false)
			o.acknowledged["on disks again"]++
			break
		}
		d.pause(100 * time.Millisecond)
	}
	return true
}

// allOnDisk reports whether durability=fsync is in force on all nodes, and all records that the
// nodes had at the time of the call are synced. It looks at all nodes twice, with a pause of 200 ms
// between. Each node must have durability=fsync both times. When allOnDisk looks for the second
// time, each log must be synced up to the end that it had the first time.
func (d *dataSimulation) allOnDisk() bool {
	ends := map[*storage.Log]int64{}
	for range 2 {
		if d.clusterProblem() != "" {
			return false
		}
		t := d.nodes[0].image().Topic(simTopicName)
		for _, x := range d.nodes {
			if x.image().Config(metadata.Resource{Type: metadata.ResourceTopic, Name: simTopicName})["durability"] != "fsync" {
				return false
			}
			for p := range t.Partitions {
				r := x.replica(t, p)
				if r == nil {
					continue
				}
				end, seen := ends[r.Log()]
				if seen && int64(r.Log().Durable()) < end {
					return false
				}
				ends[r.Log()] = int64(r.Log().End())
			}
		}
		d.pause(200 * time.Millisecond)
	}
	return true
}
