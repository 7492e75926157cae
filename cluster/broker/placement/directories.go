package placement

import (
	"errors"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// reportMissing reports the replicas that are assigned to this broker, and that it does not have
// because a log directory is missing or was given up. Without the report, the controller might
// elect this broker, and an empty replica would lead.
//
// A replica that a reassignment is still adding is not reported: the broker may never have had it,
// and copies it from the partition's leader.
func (p *Placement) reportMissing(image *metadata.Image) error {
	if !p.opts.Disk.MayLackReplicas() {
		return nil
	}
	var missing []wire.TopicIDPartition
	for _, a := range p.assignments(image) {
		if p.opts.Disk.Log(a.Key()) == nil && !slices.Contains(a.Adding, p.opts.Broker) {
			missing = append(missing, a.Key())
		}
	}
	if len(missing) > 0 {
		if err := p.opts.ReportOffline(missing); err != nil {
			return err
		}
	}
	missingAreOffline, err := p.opts.Disk.MarkMissing(missing)
	if err != nil {
		return err
	}
	if missingAreOffline {
		for _, d := range p.opts.Disk.Directories() {
			if d.Err != nil {
				p.opts.Log.Error("a log directory is missing: its replicas are offline until it is back", "directory", d.Path, "error", d.Err, "missing_replicas", len(missing))
			}
		}
	} else if len(missing) > 0 {
		p.opts.Log.Warn("replicas were lost with a log directory; they are fetched from other brokers", "replicas", len(missing))
	}
	return nil
}

// DirectoryFailed closes the partitions whose log directory has failed. If a replica was moved to
// another directory just before the failure, its partition stays open.
func (p *Placement) DirectoryFailed(replicas []wire.TopicIDPartition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	replicas = slices.DeleteFunc(slices.Clone(replicas), func(key wire.TopicIDPartition) bool { return !p.opts.Disk.IsOffline(key) })
	p.opts.Partitions.Unload(wire.ErrKafkaStorageError, replicas...)
}

// DirectoryReturned opens the partitions in a log directory that works again. It removes the
// replicas there that are not assigned to this broker any more, because their topic was deleted or
// they were moved to other brokers meanwhile.
func (p *Placement) DirectoryReturned() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil || p.ended {
		return
	}
	p.discardLeftovers(p.last)
	p.openRemaining()
	// If the disk was replaced by an empty one, its replicas were lost. The controller knows this
	// already, since they were reported when they went offline. MarkMissing notes that they need
	// not be reported again.
	if _, err := p.opts.Disk.MarkMissing(nil); err != nil {
		p.opts.Log.Error("could not write the list of log directories", "error", err)
	}
}

// Exchange closes a partition, calls finish, and opens the partition again. The function finish
// replaces the partition's log by another one.
func (p *Placement) Exchange(key wire.TopicIDPartition, finish func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil || p.ended {
		return errors.New("the node is starting or stopping")
	}
	partition := p.opts.Partitions.Partition(key)
	if partition == nil {
		return errors.New("the partition was closed meanwhile")
	}
	p.opts.Partitions.Unload(wire.ErrNotLeaderOrFollower, key)
	err := finish()
	p.openRemaining()
	return err
}

// RespondsWithin reports whether the Placement can apply a new image within the time d. While it
// opens or removes a replica on a disk that hangs, it cannot.
func (p *Placement) RespondsWithin(d time.Duration) bool {
	free := make(chan struct{})
	go func() { // ends when the disk answers
		p.mu.Lock()
		defer p.mu.Unlock()
		close(free)
	}()
	select {
	case <-free:
		return true
	case <-time.After(d):
		return false
	}
}
