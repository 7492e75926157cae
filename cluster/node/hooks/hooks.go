// Package hooks lets the tests of this module replace the network and the disks of a node, and reach
// its parts. A program that starts a node uses nothing of it.
//
//	node, err := cluster.Start(hooks.With(ctx, hooks.Hooks{Dial: dial}), config)
//	image := hooks.PartsOf(node).Metadata().Image()
package hooks

import (
	"context"
	"net"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/cluster/remote/bucketlink"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/storage/room"
)

// Hooks has what tests replace in a node: its network, its disks, and what is called at some
// events. If a field is nil, the node uses the real network or disk, or calls nothing.
type Hooks struct {
	Dial        func(ctx context.Context, address string) (net.Conn, error)
	TuneQuorum  func(*quorum.Options)     // changes how the quorum is opened
	TuneDisk    func(*disk.Options)       // changes how the log directory is opened
	OpenOffsets func() (*kv.Store, error) // opens the store of the offsets
	OpenTimers  func() (*kv.Store, error) // opens the store of the timers
	Applied     func(*metadata.Image)     // called with every new image of the metadata
	// OpenBucket takes the place of [bucket.Open].
	OpenBucket func(address, keyFile string) (*bucket.Bucket, error)
	// TuneBucketTransport changes how the node replicates through a bucket.
	TuneBucketTransport func(*bucketlink.Options)
	// ClockError returns what is added to the clock that the node compares with those of others.
	ClockError func() time.Duration
	// BackupClock takes the place of [time.Now] for the times of points.
	BackupClock func() time.Time
	// DescribeDisk replaces the measurement of disks for tiered storage.
	DescribeDisk func(dir string) (space.FileSystem, error)
	// MeasureRoom replaces it for the reserves.
	MeasureRoom func(dir string) (room.Space, error)
	// FirstSessionEpoch is the epoch after the first fetch in a follower's session. All nodes need the same.
	FirstSessionEpoch int32
	// IsStepwise makes the start return a node that has opened nothing. The test then takes its [Steps].
	IsStepwise bool
}

type contextKey struct{}

// With returns a context that gives hooks to the node that is started with it.
func With(ctx context.Context, h Hooks) context.Context {
	return context.WithValue(ctx, contextKey{}, h)
}

// From returns the hooks of a context, or the zero value.
func From(ctx context.Context) Hooks {
	h, _ := ctx.Value(contextKey{}).(Hooks)
	return h
}
