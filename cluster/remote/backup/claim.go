package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket"
)

// isAbsent reports whether the bucket has answered, and lacks an object.
func isAbsent(err error) bool {
	return errors.Is(err, bucket.ErrNoBackup) || errors.Is(err, bucket.ErrMissing)
}

// claim makes sure that only this cluster writes to the bucket, and that the bucket has the last
// committed point. It returns that point, which is empty if the backup begins.
func (c *controller) claim(ctx context.Context, last committed) (*bucket.Point, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*requestLimit)
	defer cancel()
	if c.checks.mustClaimAgain.Swap(false) || c.claimed.ID == 0 || !slices.Contains(c.claimed.Keys, c.bucket.Keys[0].ID) {
		if err := c.claimDescriptor(ctx, last); err != nil {
			return nil, err
		}
	}
	parent := &bucket.Point{}
	if last.Bucket == c.claimed.ID {
		parent = last.Point
	}
	names, err := c.bucket.ListPoints(ctx, parent.Name.Number, 2)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(names, func(n bucket.PointName) bool { return n != parent.Name }); i >= 0 {
		if c.stopSweep != nil {
			c.stopSweep()
		}
		return nil, fmt.Errorf("%s has point %d of %s, which this cluster does not know. A copy of the cluster writes there or has taken it over, or this one has gone back to older metadata, or has ended its backup before. "+
			"Nothing is written or deleted there any more: give the nodes another prefix, or if no other cluster needs it, go on there with 'kraftgo bucket adopt'", c.bucket.Address, names[i].Number, names[i].At().Format(time.RFC3339))
	}
	if len(names) > 0 || parent.Name.Number == 0 {
		return parent, nil
	}
	// The point was committed, and not written yet. But the bucket may also have been emptied.
	if err := c.claimDescriptor(ctx, last); err != nil || c.claimed.ID != last.Bucket {
		return nil, errors.Join(err, errors.New("the bucket lacks the last point"))
	}
	if err := c.noteSetback(ctx, parent); err != nil {
		return nil, err
	}
	return parent, c.putPoint(ctx, parent)
}

// claimDescriptor reads the descriptor, or writes the first one into an empty bucket.
func (c *controller) claimDescriptor(ctx context.Context, last committed) error {
	knownKeys := c.claimed.Keys
	c.claimed = bucket.Descriptor{}
	cluster, b := c.Controller.Image().ClusterID(), c.bucket
	d, err := c.mendedDescriptor(ctx, last, knownKeys)
	switch isOther := errors.Is(err, bucket.ErrNoBackup) || err == nil && d.ID != last.Bucket; {
	case errors.Is(err, bucket.ErrNoBackup) && last.Address == b.Address && hasOnlyCopy(c.Controller.Image(), last):
		// This is most likely an outage, so the advice must not be to give the tiers up.
		return fmt.Errorf("%w. The backup was there, and has the only copy of the older records of tiered topics: mount its disk, or check its server", err)
	case isOther && hasOnlyCopy(c.Controller.Image(), last):
		return onlyCopyError(c.Controller.Image(), last.Address, fmt.Errorf("the controller does not find that backup at %s", b.Address))
	case errors.Is(err, bucket.ErrNoBackup) && last.Address == b.Address:
		return fmt.Errorf("%w. The backup was there: mount its disk, or give the nodes another prefix to begin a new one", err)
	case errors.Is(err, bucket.ErrNoBackup):
		for name, err := range b.Store.List(ctx, "", "") {
			if err == nil {
				err = fmt.Errorf("%s is not empty, and has no backup: it has %s. Give the nodes a prefix of their own", b.Address, name)
			}
			return err
		}
		d = bucket.Descriptor{Cluster: cluster, ID: bucket.NewID(), Keys: []string{b.Keys[0].ID}}
		if err := b.PutDescriptor(ctx, d); err != nil {
			return err
		}
	case err != nil:
		return err
	case d.Cluster != cluster && d.ID == last.Bucket:
		return fmt.Errorf("%s has the backup of cluster %s, which has taken it over. If that cluster is given up, 'kraftgo bucket adopt' shows the way back", b.Address, d.Cluster)
	case d.Cluster != cluster:
		return fmt.Errorf("%s has the backup of cluster %s, and this is %s: give the nodes a prefix of their own", b.Address, d.Cluster, cluster)
	}
	if !slices.Contains(d.Keys, b.Keys[0].ID) {
		if err := c.bucket.PutKeyMarker(ctx); err != nil {
			return err
		}
		d.Keys = append(d.Keys, b.Keys[0].ID)
	}
	c.claimed = d
	return nil
}
