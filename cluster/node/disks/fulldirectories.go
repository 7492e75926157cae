package disks

import (
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/disk"
)

func fullnessOf(d *disk.Disk) control.Fullness {
	switch {
	case d.Room().IsExhausted():
		return control.Exhausted
	case d.Room().IsFull():
		return control.Full
	}
	return control.Roomy
}

// FullDirectories returns which replicas are in full log directories. These must be open. It does not
// touch the disks.
func (r *Rooms) FullDirectories() *control.FullDirectories {
	set := r.set.Load()
	report := &control.FullDirectories{All: control.Exhausted}
	fullness := map[*disk.Disk]control.Fullness{}
	for _, d := range r.working() {
		fullness[d] = fullnessOf(d)
		if fullness[d].Condition() < report.All.Condition() {
			report.All = fullness[d]
		}
	}
	// The first disk has the coordinators' store, wherever their logs are.
	isStoreExhausted := r.Guard(set.Dir()).IsExhausted()
	for d := range fullness {
		for _, replica := range d.Replicas() {
			is := fullness[d]
			if isStoreExhausted && control.InternalTopic(replica.Topic) {
				is = control.Exhausted
			}
			// The unfinished copy of a move between two directories does not count.
			if is != report.All && set.Room(replica.Key()) == d.Room() {
				report.Add(replica.Key(), is)
			}
		}
	}
	return report
}
