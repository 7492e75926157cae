package disks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// copyRecords implements [disk.Options.CopyRecords]. It copies the records from another broker
// whose replica is in sync. It tries the leader first, and then the others. It reports that the
// records were deleted only if all of them have said so.
func (d *Directories) copyRecords(ctx context.Context, key wire.TopicIDPartition, q storage.Wanted) (storage.Copied, error) {
	m := d.opts.Metadata.Image()
	t := m.TopicByID(key.Topic)
	if t == nil || int(key.Partition) >= len(t.Partitions) {
		return storage.Copied{}, disk.ErrNoCopy
	}
	p := &t.Partitions[key.Partition]
	others := slices.DeleteFunc(slices.Clone(p.ISR), func(id wire.BrokerID) bool { return id == d.opts.Dir.Broker })
	if i := slices.Index(others, p.Leader); i > 0 {
		others[0], others[i] = others[i], others[0]
	}
	errs := []error{disk.ErrNoCopy}
	var deleted []storage.Copied
	for _, id := range others {
		b := m.Broker(id)
		if b == nil {
			continue
		}
		c, err := d.opts.Client.CopyRecords(ctx, b, key, q)
		if err == nil && c.Source != nil && c.Source.Start > q.From {
			deleted, err = append(deleted, c), fmt.Errorf("broker %d has deleted the records below offset %d", id, c.Source.Start)
		}
		if err == nil {
			return c, nil
		}
		errs = append(errs, err)
	}
	if len(deleted) > 0 && len(deleted) == len(others) {
		return slices.MinFunc(deleted, func(a, b storage.Copied) int { return cmp.Compare(a.Source.Start, b.Source.Start) }), nil
	}
	if len(errs) > 1 {
		errs = errs[1:]
	}
	return storage.Copied{}, errors.Join(errs...)
}

// copyMissing implements [disk.Options.CopyMissing]. The ISR has the history of the leader's log. Any
// other replica is a source only if the leader epochs can show that, and is otherwise waited for.
func (d *Directories) copyMissing(ctx context.Context, key wire.TopicIDPartition, q storage.Wanted) (storage.Copied, error) {
	m := d.opts.Metadata.Image()
	t := m.TopicByID(key.Topic)
	if agent := d.opts.Agent(); agent == nil || !agent.Alive() || t == nil || int(key.Partition) >= len(t.Partitions) {
		return storage.Copied{}, errors.New("this broker does not know the present replicas yet")
	}
	p := &t.Partitions[key.Partition]
	log := d.storage.Set.Log(key)
	canCheckEpochs := m.IsOpen(metadata.GateLaggingCopies) && log != nil && log.EpochAt(q.From) != wire.NoLeaderEpoch
	lowest := q.UpTo
	var errs []error
	for _, id := range p.Replicas {
		b := m.Broker(id)
		if id == d.opts.Dir.Broker || b == nil {
			continue
		}
		isInSync := slices.Contains(p.ISR, id)
		q.IsCommitted = !isInSync && canCheckEpochs
		c, first, err := d.askForMissing(ctx, b, isInSync, key, q)
		switch {
		case err != nil:
			errs = append(errs, err)
		case first <= q.From:
			c.HasSameHistory = isInSync
			return c, nil
		default:
			lowest = min(lowest, first)
		}
	}
	return storage.Copied{Source: &logcopy.Description{Start: lowest}}, errors.Join(errs...)
}

// askForMissing returns the first offset of a range that a broker has, or one at or past its end. If that
// is the start of the range, it also returns the first records.
func (d *Directories) askForMissing(ctx context.Context, b *metadata.BrokerInfo, isInSync bool, key wire.TopicIDPartition, q storage.Wanted) (c storage.Copied, first wire.Offset, err error) {
	if b.Fenced {
		return c, 0, fmt.Errorf("broker %d is down", b.Broker)
	}
	if c, err = d.opts.Client.CopyRecords(ctx, b, key, storage.WantedStart); err != nil {
		return c, 0, err
	}
	switch start, end := c.Source.Start, c.Source.Next; {
	case start > q.From:
		return c, start, nil
	case q.IsCommitted && end <= q.From:
		return c, q.UpTo, nil
	case q.IsCommitted:
		q.UpTo = min(q.UpTo, end)
	case !isInSync && end > 0 && end < q.UpTo: // it cannot catch up before these records are back or given up
		return c, q.UpTo, nil
	case !isInSync:
		return c, 0, fmt.Errorf("broker %d is not in sync", b.Broker)
	}
	if c, err = d.opts.Client.CopyRecords(ctx, b, key, q); err != nil {
		return c, 0, err
	}
	switch {
	case c.Source.Start > q.From:
		return c, c.Source.Start, nil
	case len(c.Batches) == 0 && (len(c.Source.Epochs) == 0 || max(c.CleanedTo, q.AbortedBelow) <= q.From): // it has a hole there
		return c, c.Next, nil
	}
	return c, q.From, nil
}

// logDamage implements [disk.Options.OnDamage].
func (d *Directories) logDamage(key wire.TopicIDPartition, damage disk.Damage) {
	attributes := []any{"topic", d.topicName(key.Topic), "partition", key.Partition, "from_offset", damage.From, "to_offset", damage.To, "damage", damage.Err}
	if damage.IsRepaired {
		d.opts.Log.Warn("corrupt records were replaced by those of another replica; check the disk if this happens again", attributes...)
		return
	}
	d.opts.Log.Error("corrupt records could not be replaced by those of another replica; 'kraftgo cluster health' names the next step", append(attributes, "error", damage.RepairError)...)
}
