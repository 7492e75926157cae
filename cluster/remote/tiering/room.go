package tiering

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// A disk is measured every roomInterval, or every shortInterval if less than four times its headroom is free.
const (
	roomInterval  = 500 * time.Millisecond
	shortInterval = 50 * time.Millisecond
)

// diskRoom is the state of the disk of a log directory.
type diskRoom struct {
	wantedBytes atomic.Int64 // how much should be given up early
	isShort     atomic.Bool  // less than the headroom is free
}

func (d *diskRoom) pressure() pressure {
	switch {
	case d.wantedBytes.Load() <= 0: // also if a short disk is about to have room
		return relaxed
	case d.isShort.Load():
		return short
	}
	return crowded
}

func (s *Service) diskOf(t *tiered) *diskRoom {
	dir := filepath.Dir(t.Log().Dir())
	d, ok := s.disks.Load(dir)
	if !ok {
		d, _ = s.disks.LoadOrStore(dir, new(diskRoom))
	}
	return d.(*diskRoom)
}

// wantedFree returns how much of a disk is kept free by giving up files early. The balancer moves replicas above a percentage.
func wantedFree(capacity, percent, headroom int64) int64 {
	return max(capacity/100*(103-percent), 2*headroom)
}

// watchRoom measures the disks until ctx ends.
func (s *Service) watchRoom(ctx context.Context) {
	for wait := roomInterval; backoff.Sleep(ctx, wait); {
		wait = s.measureRoom()
	}
}

// measureRoom notes what the room on the disks means for the replicas and the cache, and returns when to look again.
func (s *Service) measureRoom() time.Duration {
	m, wait, replicas := s.opts.Image(), roomInterval, *s.replicas.Load()
	percent, measured := s.opts.Settings.Int(m, "cluster.balance.disk.percent"), map[*diskRoom]bool{}
	for _, t := range replicas {
		disk := s.diskOf(t)
		if dir := filepath.Dir(t.Log().Dir()); !measured[disk] {
			measured[disk] = true
			if fs, err := s.opts.Room(dir); err == nil { // a disk that fails is reported by its logs
				if s.noteRoom(dir, disk, fs, percent); fs.Free < 4*s.opts.Headroom(dir, fs.Capacity) {
					wait = shortInterval
				}
			}
		}
		t.Tiering().IsShortOfRoom.Store(disk.isShort.Load() && t.Settings().IsTiered)
	}
	// The cache takes at most a quarter of what is free above the headroom, so it yields before writes are refused.
	if fs, err := s.opts.Room(s.opts.CacheDir); err == nil {
		spare := fs.Free + s.opts.Reader.Stats().CachedBytes - s.opts.Headroom(s.opts.CacheDir, fs.Capacity)
		s.opts.Reader.SetLimits(min(s.opts.Settings.Int(m, config.TierCacheBytes), spare/4))
	}
	return wait
}

func (s *Service) noteRoom(dir string, d *diskRoom, fs space.FileSystem, percent int64) {
	least := s.opts.Headroom(dir, fs.Capacity)
	d.wantedBytes.Store(wantedFree(fs.Capacity, percent, least) - fs.Free - s.opts.Freeing(dir))
	switch {
	case fs.Free < least && !d.isShort.Swap(true):
		s.opts.Log.Warn("the disk is nearly full, so its tiered partitions take no records until the bucket has more of them", "directory", dir, "free", fs.Free)
	case fs.Free > least+least/4 && d.isShort.Swap(false):
		s.opts.Log.Info("the disk has free space again for its tiered partitions", "directory", dir, "free", fs.Free)
	}
}

// relieveShortDisks lets a trim or a deletion take effect at once where tiered partitions take no
// records. Such a disk may never become full, and would keep a trimmed active segment for good.
func (s *Service) relieveShortDisks() {
	isRelieved := map[*diskRoom]bool{}
	for _, t := range *s.replicas.Load() {
		if d := s.diskOf(t); d.isShort.Load() && !isRelieved[d] {
			isRelieved[d] = true
			s.opts.Relieve(filepath.Dir(t.Log().Dir()))
		}
	}
}
