package disk

import (
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/pace"
	"github.com/kraftgo/kraftgo/wire"
)

// CleanerOptions says how compacted logs are cleaned.
type CleanerOptions struct {
	Threads        int           // logs cleaned at a time; 0: none
	MapBytes       int64         // memory for keys, of all threads together
	BytesPerSecond float64       // read and written, by all threads together; 0 or less: no limit
	Backoff        time.Duration // how long a thread waits when no log has to be cleaned
}

// These are the limits for [CleanerOptions]. A value beyond a limit counts as the limit, so that no
// setting can take all memory or a whole processor.
const (
	minMapBytes       = 24 << 20      // of a thread; enough for about a million keys
	maxMapBytes       = math.MaxInt32 // of a thread, as in Kafka
	maxCleanerThreads = 256
	minCleanerBackoff = 10 * time.Millisecond
)

// cleaner has goroutines that clean compacted logs. They run apart from the maintainer, since a
// cleaning can take minutes.
type cleaner struct {
	d       *Disk
	ended   sync.WaitGroup // waits for the goroutines
	stopped chan struct{}  // closed by stop
	rate    pace.Limiter

	// No other lock is taken while mu is locked.
	mu struct {
		sync.Mutex
		options CleanerOptions
		running int           // goroutines
		changed chan struct{} // closed when options have changed
		busy    map[wire.TopicIDPartition]bool
		faults  map[wire.TopicIDPartition]error         // of logs that cannot be cleaned; see markUncleanable
		retries map[wire.TopicIDPartition]cleaningRetry // for each of faults
		total   storage.Cleaned                         // of all cleanings since the directory was opened
	}
}

func newCleaner(d *Disk) *cleaner {
	c := &cleaner{d: d, stopped: make(chan struct{})}
	c.mu.changed, c.mu.busy, c.mu.faults = make(chan struct{}), map[wire.TopicIDPartition]bool{}, map[wire.TopicIDPartition]error{}
	c.mu.retries = map[wire.TopicIDPartition]cleaningRetry{}
	return c
}

// SetCleaner changes how compacted logs are cleaned. Before the first call, no log is cleaned.
func (d *Disk) SetCleaner(o CleanerOptions) {
	c := d.cleaner
	c.mu.Lock()
	defer c.mu.Unlock()
	o.Threads, o.Backoff = min(o.Threads, maxCleanerThreads), max(o.Backoff, minCleanerBackoff)
	if o == c.mu.options {
		return
	}
	c.mu.options = o
	c.rate.SetRate(o.BytesPerSecond)
	close(c.mu.changed)
	c.mu.changed = make(chan struct{})
	if d.options.Schedule != nil || isClosed(c.stopped) {
		return
	}
	for ; c.mu.running < o.Threads; c.mu.running++ {
		c.ended.Go(c.run)
	}
}

// stop ends the goroutines. A cleaning that runs is given up. The segments that it has not replaced
// yet stay as they are.
func (c *cleaner) stop() {
	c.mu.Lock()
	close(c.stopped)
	c.mu.Unlock()
	c.ended.Wait()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// run cleans logs, until the directory is closed or there are too many threads.
func (c *cleaner) run() {
	thread := c.d.startWorker(background.Compaction)
	defer thread.End()
	for {
		c.mu.Lock()
		o, changed := c.mu.options, c.mu.changed
		if c.mu.running > o.Threads {
			c.mu.running--
			c.mu.Unlock()
			if o.Threads == 0 { // compaction is off
				c.d.duties.compaction.KeepOnly(nil)
			}
			return
		}
		c.mu.Unlock()
		thread.Expect(0)
		c.cleanDue(min(max(o.MapBytes/int64(o.Threads), minMapBytes), maxMapBytes), thread)
		thread.Rest()
		select {
		case <-time.After(o.Backoff):
		case <-changed:
		case <-c.stopped:
			return
		}
	}
}

// hasTooManyThreads reports whether a goroutine must end, because the options were changed.
func (c *cleaner) hasTooManyThreads() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.running > c.mu.options.Threads
}

// cleanDue cleans logs until none is due. It uses mapBytes bytes of memory for the keys. All logs
// are measured once for each round of cleanings, and not once for each cleaning.
func (c *cleaner) cleanDue(mapBytes int64, thread *background.Worker) {
	var keys *clean.OffsetMap
	done := map[wire.TopicIDPartition]bool{}
	for due := c.dueLogs(done, thread); len(due) > 0; due = c.dueLogs(done, thread) {
		for _, r := range due {
			if isClosed(c.stopped) || c.hasTooManyThreads() {
				return
			}
			if !c.take(r.Key()) {
				continue
			}
			if keys == nil {
				keys = newOffsetMap(mapBytes)
			}
			thread.Expect(0)
			result, err := c.clean(r.replica, keys, thread)
			if err != nil {
				c.markUncleanable(r.replica, err)
			} else {
				c.clearFault(r.Key())
				c.d.duties.compaction.Report(r.DirName(), nil)
			}
			// If the map has no room for all keys of the log, the log needs several cleanings. But if
			// nothing could be cleaned, only the next call of cleanDue tries the log again.
			done[r.Key()] = err != nil || result.BytesRead == 0
			c.mu.Lock()
			delete(c.mu.busy, r.Key())
			c.mu.Unlock()
		}
	}
}

// CleanNow cleans all logs that are due. Only directories with [Options.Schedule] need this call,
// since they have no goroutines that clean.
func (d *Disk) CleanNow() { d.cleaner.cleanDue(minMapBytes, nil) }

// clean cleans a log.
func (c *cleaner) clean(r *replica, keys *clean.OffsetMap, thread *background.Worker) (storage.Cleaned, error) {
	limit := c.limit(r)
	if before := c.d.options.BeforeClean; before != nil {
		allowed, err := before(r.Key())
		if err != nil {
			return storage.Cleaned{}, err
		}
		limit = min(limit, allowed)
	}
	result, err := r.log.Clean(storage.Cleaning{Limit: limit, Keys: keys, Pace: c.pacer(thread)})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.total.Add(result)
	return result, err
}

// markUncleanable notes that a log could not be cleaned, unless it is being closed. If the disk is
// full, the cleaner tries again in each round, since retention may make room. Otherwise the log is
// checked for damage, and is not cleaned until that was repaired, or a growing pause has passed.
func (c *cleaner) markUncleanable(r *replica, err error) {
	if errors.Is(err, errCleanerStopped) || errors.Is(err, storage.ErrClosed) {
		return
	}
	now := c.d.options.Now()
	c.mu.Lock()
	retry := c.mu.retries[r.Key()]
	wasFull := storage.IsFull(c.mu.faults[r.Key()])
	isKnown := wasFull
	if !storage.IsFull(err) {
		isKnown = !wasFull && now.Sub(retry.reportedAt) < faultReportPause
	}
	if !isKnown {
		retry.reportedAt = now
	}
	retry.Fail(now)
	c.mu.faults[r.Key()], c.mu.retries[r.Key()] = err, retry
	c.mu.Unlock()
	c.d.duties.compaction.Report(r.DirName(), err)
	if isKnown {
		return
	}
	if !storage.IsFull(err) {
		c.d.CheckWholeLog(r.Key())
	}
	if c.d.options.OnUncleanable != nil {
		c.d.options.OnUncleanable(r.Key(), err)
	}
}

// clearFault allows the cleaner to clean a log again. It is called after a cleaning has succeeded,
// when none is due any more, and after damage in the log was repaired or is gone.
func (c *cleaner) clearFault(key wire.TopicIDPartition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.faults, key)
	delete(c.mu.retries, key)
}

func newOffsetMap(bytes int64) *clean.OffsetMap {
	return clean.NewOffsetMap(int(bytes), clean.Seed{rand.Uint64(), rand.Uint64()})
}

// limit returns the offset up to which a log may be cleaned: the high watermark, or the recovery
// point on the disk if that is lower. Recovery reads the log from the recovery point on. No records
// past that point may be cleaned, because a cleaning leaves gaps between batches, and recovery
// would treat the gaps as lost records.
func (c *cleaner) limit(r *replica) wire.Offset {
	return min(r.log.Durable(), c.d.highWatermark(r), r.keeper.storedRecoveryPoint())
}

var errCleanerStopped = errors.New("the log directory is being closed")

// Cleaned returns what was cleaned since the directory was opened.
func (d *Disk) Cleaned() storage.Cleaned {
	c := d.cleaner
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.total
}

// Uncleanable returns the compacted logs that cannot be cleaned, with the reason. See
// [Options.OnUncleanable].
func (d *Disk) Uncleanable() map[wire.TopicIDPartition]error {
	c := d.cleaner
	c.mu.Lock()
	all := maps.Clone(c.mu.faults)
	c.mu.Unlock()
	maps.DeleteFunc(all, func(key wire.TopicIDPartition, _ error) bool {
		l := d.Log(key)
		return l == nil || l.Options().Compaction == nil
	})
	return all
}
