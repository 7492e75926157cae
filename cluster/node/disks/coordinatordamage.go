package disks

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/calls"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/coordinator/journal"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// repairPatience is how long a coordinator waits for the repair of its log before it lets another
	// broker lead.
	repairPatience = time.Second
	// catchUpPatience is how long a live replica may lack a range before it counts as having no copy.
	// It cannot fetch damaged records, but it may only be slow to learn that its own are committed.
	catchUpPatience = 30 * time.Second
	// These are the pauses between two searches for a sound copy: before it is known that there is
	// none, and afterwards.
	searchPause, hopelessSearchPause = 500 * time.Millisecond, 5 * time.Second
)

// coordinatorDamage finds out what a coordinator must do about damage in its log. It implements
// [journal.Repairs].
type coordinatorDamage struct {
	directories *Directories

	mu       sync.Mutex // no other lock is taken under it
	searches map[damagedPlace]*copySearch
}

// CoordinatorRepairs returns what coordinators ask about damage in their logs.
func (d *Directories) CoordinatorRepairs() journal.Repairs {
	return &coordinatorDamage{directories: d, searches: map[damagedPlace]*copySearch{}}
}

type damagedPlace struct {
	partition wire.TopicIDPartition
	at        wire.Offset
}

// copySearch is the search for a sound copy of a damaged range.
type copySearch struct {
	begunAt, askedAt, dueAt time.Time
	refusedSince            time.Time // since when all other replicas refuse the range; zero: they do not
	isRunning, hasNoCopy    bool
}

// copies is what the other replicas have said about a damaged range.
type copies int

const (
	copyMayExist  copies = iota
	copiesRefused        // by all, and by some for another reason than damage
	copiesDamaged        // all, if there are any
)

// Check implements [journal.Repairs].
func (c *coordinatorDamage) Check(p wire.TopicIDPartition, at wire.Offset) {
	c.directories.storage.CheckLog(p, at)
}

// Resolve implements [journal.Repairs].
func (c *coordinatorDamage) Resolve(p wire.TopicIDPartition, from, to wire.Offset) (hasNoCopy bool) {
	// The damage may be only in the page cache. And health must name what a coordinator passes over.
	isOnDisk := slices.ContainsFunc(c.directories.storage.Damages()[p], func(d disk.Damage) bool { return d.From < to && from < d.To })
	now, place := time.Now(), damagedPlace{p, from}
	c.mu.Lock()
	defer c.mu.Unlock()
	for other, s := range c.searches {
		if now.Sub(s.askedAt) > 2*repairPatience && !s.isRunning { // its shard has ended, or has got past the damage
			delete(c.searches, other)
		}
	}
	s := c.searches[place]
	if s == nil {
		s = &copySearch{begunAt: now}
		c.searches[place] = s
	}
	if s.askedAt = now; !s.isRunning && !now.Before(s.dueAt) {
		s.isRunning = true
		go func() { // ends after the timeouts of its calls, or when the node stops
			found := c.search(place, now.Sub(s.begunAt) >= repairPatience)
			c.mu.Lock()
			defer c.mu.Unlock()
			s.end(found, time.Now())
		}()
	}
	return s.hasNoCopy && isOnDisk
}

// end notes the result of a search.
func (s *copySearch) end(found copies, now time.Time) {
	if found == copyMayExist {
		s.refusedSince = time.Time{}
	} else if s.refusedSince.IsZero() {
		s.refusedSince = now
	}
	s.isRunning, s.dueAt = false, now.Add(searchPause)
	if s.hasNoCopy = found == copiesDamaged || found == copiesRefused && now.Sub(s.refusedSince) >= catchUpPatience; s.hasNoCopy {
		s.dueAt = now.Add(hopelessSearchPause)
	}
}

// search asks the other replicas for a damaged place. If one that is in sync has it, this broker may
// give up the leadership. A replica that cannot be asked may have a sound copy, unless its broker was
// removed from the cluster.
func (c *coordinatorDamage) search(place damagedPlace, mayHandOver bool) copies {
	d := c.directories
	m := d.opts.Metadata.Image()
	t := m.TopicByID(place.partition.Topic)
	if t == nil || int(place.partition.Partition) >= len(t.Partitions) {
		return copyMayExist
	}
	p := &t.Partitions[place.partition.Partition]
	if p.Leader != d.opts.Dir.Broker {
		return copyMayExist
	}
	found := copiesDamaged
	for _, id := range p.Replicas {
		if id == d.opts.Dir.Broker || m.Broker(id) == nil {
			continue
		}
		err := c.askFor(m.Broker(id), place)
		if err == nil && slices.Contains(p.ISR, id) {
			if mayHandOver {
				c.handOver(t.Name, place)
			}
			return copyMayExist
		}
		if refusal := (*rpc.Error)(nil); !errors.As(err, &refusal) {
			found = copyMayExist
		} else if !calls.IsCopyDamaged(refusal) {
			found = min(found, copiesRefused)
		}
	}
	return found
}

// askFor returns nil if a broker has a sound copy of a place.
func (c *coordinatorDamage) askFor(b *metadata.BrokerInfo, place damagedPlace) error {
	if b.Fenced {
		return wire.ErrBrokerNotAvailable
	}
	ctx, cancel := context.WithTimeout(c.directories.opts.Context, 2*repairPatience)
	defer cancel()
	_, err := c.directories.opts.Client.CopyRecords(ctx, b, place.partition, storage.Wanted{From: place.at, UpTo: place.at + 1})
	return err
}

// handOver takes this replica out of the ISR, so that another one leads. It joins the ISR again as a
// follower.
func (c *coordinatorDamage) handOver(topic string, place damagedPlace) {
	d := c.directories
	attributes := []any{"topic", topic, "partition", place.partition.Partition, "offset", place.at}
	if err := d.reportOffline(d.opts.Context, []wire.TopicIDPartition{place.partition}); err != nil {
		d.opts.Log.Warn("could not transfer a coordinator whose log is corrupt; trying again", append(attributes, "error", err)...)
		return
	}
	d.opts.Log.Warn("a coordinator has met corruption in its log, and has stepped down for another replica", attributes...)
}
