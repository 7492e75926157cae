package node

import (
	"errors"

	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/cluster/remote/tiering"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/tier"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// newTierReader returns the reader of the tiers of this broker's logs. It works once the backup runs.
func (b *backups) newTierReader(n *Node) *tier.Reader {
	b.reader = tier.NewReader(n.run.ctx, tier.Options{FS: vfs.OS, Dir: n.config.Data, Log: n.log, Bucket: func() (*bucket.Bucket, error) {
		if s := b.service.Load(); s != nil {
			return s.OpenBucket()
		}
		return nil, errors.New("this broker is starting")
	}})
	return b.reader
}

// openTiering starts the removal of the files that the backup has uploaded.
func (b *backups) openTiering(n *Node, s *backup.Service) {
	describe := func(dir string) (space.FileSystem, error) {
		fs, err := space.Describe(dir)
		fs.Free += n.partitions.rooms.Guard(dir).Status().Held // it counts towards the headroom of tiering
		return fs, err
	}
	if n.testHooks.DescribeDisk != nil {
		describe = n.testHooks.DescribeDisk
	}
	headroom := func(dir string, capacity int64) int64 {
		guard := n.partitions.rooms.Guard(dir)
		if dir == n.config.Data { // the cache shares the disk of the first log directory
			guard = n.partitions.firstRoom
		}
		return guard.Thresholds(capacity).TierHeadroom
	}
	t := tiering.New(tiering.Options{
		Log: n.log, Settings: n.settings.Settings, Image: n.metadata.Image, Partitions: n.partitions.manager, Backup: s, Reader: b.reader, CacheDir: n.config.Data,
		Room: describe, Headroom: headroom, Freeing: n.partitions.storage.FreeingBytes, Relieve: n.partitions.storage.Relieve, Duties: n.duties,
	})
	s.TieringProblem = t.Problem
	n.metrics.AddTieringMetrics(t.Stats)
	n.run.background.Go(func() { t.Run(n.run.ctx) })
}
