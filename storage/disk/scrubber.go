package disk

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// ScrubberOptions says how the logs are checked for damage.
type ScrubberOptions struct {
	Interval time.Duration // in which everything is read once; 0: never
}

// scrubber has the goroutine that reads all logs from the disk, again and again, and checks them.
// It reports damage to the mender. Each pass reads the logs in the order of their names, and
// spreads the work over nine tenths of the interval.
type scrubber struct {
	d       *Disk
	ended   sync.WaitGroup // waits for the goroutine
	stopped chan struct{}  // closed by stop

	// Only the goroutine uses the fields from here to mu.
	at           scrubPosition
	savedAt      time.Time // when `at` was last written to scrubFile
	totalBytes   int64     // bytes of all logs when the present segment was begun
	checkedBytes int64     // how many of them are before the present position
	portionEnd   time.Time // when the last portion was read
	unchecked    map[*replica]*uncheckedRange

	// No other lock is taken while mu is locked.
	mu struct {
		sync.Mutex
		options   ScrubberOptions
		isRunning bool          // the goroutine was started
		changed   chan struct{} // closed when options have changed
	}
}

// scrubPosition is how far a pass has come.
type scrubPosition struct {
	begunAt   time.Time
	topic     string
	partition wire.Partition
	offset    wire.Offset // everything before it was checked in this pass
}

// scrubFile has the position, so that a restart continues the pass.
const scrubFile = "kraftgo.scrub"

// scrubSaveInterval is the time between two writes of scrubFile.
const scrubSaveInterval = time.Minute

func newScrubber(d *Disk) *scrubber {
	s := &scrubber{d: d, stopped: make(chan struct{}), unchecked: map[*replica]*uncheckedRange{}}
	s.mu.changed = make(chan struct{})
	return s
}

// SetScrubber changes how often the logs are checked for damage. Before the first call, they are
// not checked.
func (d *Disk) SetScrubber(o ScrubberOptions) {
	s := d.scrubber
	s.mu.Lock()
	defer s.mu.Unlock()
	if o == s.mu.options {
		return
	}
	s.mu.options = o
	close(s.mu.changed)
	s.mu.changed = make(chan struct{})
	if d.options.Schedule != nil || isClosed(s.stopped) || s.mu.isRunning || o.Interval <= 0 {
		return
	}
	s.mu.isRunning = true
	s.ended.Go(s.run)
}

// stop ends the goroutine.
func (s *scrubber) stop() {
	s.mu.Lock()
	close(s.stopped)
	s.mu.Unlock()
	s.ended.Wait()
}

// settings returns the present options, and a channel that is closed when they change.
func (s *scrubber) settings() (ScrubberOptions, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.options, s.mu.changed
}

func (s *scrubber) run() {
	s.load()
	defer s.save()
	for !isClosed(s.stopped) {
		o, changed := s.settings()
		if o.Interval <= 0 {
			clear(s.unchecked)
			s.d.duties.scrubbing.KeepOnly(nil)
			s.d.duties.scrubbing.Rest()
			select {
			case <-changed:
			case <-s.stopped:
			}
			continue
		}
		s.d.duties.scrubbing.Expect(0)
		s.retryUnchecked()
		if s.waitForTurn() {
			s.checkNext()
		}
	}
}

// waitForTurn waits until the next segment is due. If it returns false, the caller must call it
// again: the logs or the options may have changed meanwhile.
func (s *scrubber) waitForTurn() bool {
	s.totalBytes, s.checkedBytes = 0, 0
	for _, r := range s.d.replicasByName() {
		size := r.log.Size()
		s.totalBytes += size
		switch c := s.at.compare(r.Replica); {
		case c > 0:
			s.checkedBytes += size
		case c == 0:
			s.checkedBytes += size - min(size, r.log.BytesFrom(s.at.offset))
		}
	}
	o, changed := s.settings()
	wait := s.untilDue(o)
	if wait <= 0 {
		return true
	}
	if len(s.unchecked) > 0 {
		wait = min(wait, background.RetryPause)
	}
	// Records that are appended meanwhile make the next segment due earlier.
	s.pause(min(wait, max(o.Interval/100, time.Millisecond)), changed)
	return false
}

// untilDue returns how long it takes until the segment at the present position must be checked.
// After the last log, it returns how long it takes until the next pass must begin.
func (s *scrubber) untilDue(o ScrubberOptions) time.Duration {
	part := 1.0
	if s.checkedBytes < s.totalBytes {
		part = float64(s.checkedBytes) / float64(s.totalBytes)
	}
	return s.at.begunAt.Add(time.Duration(part * 0.9 * float64(o.Interval))).Sub(s.d.options.Now())
}

func (s *scrubber) pause(d time.Duration, changed <-chan struct{}) {
	s.d.duties.scrubbing.Expect(d)
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-changed:
	case <-s.stopped:
	}
}

// checkNext checks the segment at the present position, and moves the position behind it.
func (s *scrubber) checkNext() {
	s.portionEnd = time.Now()
	for _, r := range s.d.replicasByName() {
		c := s.at.compare(r.Replica)
		if c > 0 {
			continue
		}
		if c < 0 {
			s.at.topic, s.at.partition, s.at.offset = r.Topic, r.Partition, 0
		}
		// An error does not mean that the segment is damaged. The pass goes on behind it.
		v, more, err := r.log.VerifySegment(s.at.offset, s.pace)
		if errors.Is(err, errScrubberStopped) {
			return
		}
		if !more {
			s.at.partition, s.at.offset = s.at.partition+1, 0 // the next log
			continue
		}
		s.d.mender.noteVerified(r, v)
		s.noteResult(r, v, err)
		s.at.offset = v.End
		if now := s.d.options.Now(); now.Sub(s.savedAt) >= scrubSaveInterval {
			s.save()
		}
		return
	}
	s.at = scrubPosition{begunAt: s.d.options.Now()}
}

// ScrubNow checks all logs, and repairs what is damaged. Only directories with [Options.Schedule]
// need this call. All others have a goroutine for this work.
func (d *Disk) ScrubNow() {
	for _, r := range d.replicasByName() {
		for at := wire.Offset(0); ; {
			v, more, _ := r.log.VerifySegment(at, nil) // an error does not mean damage
			if !more {
				break
			}
			d.mender.noteVerified(r, v)
			at = v.End
		}
	}
	d.mender.mendDue()
}

var errScrubberStopped = errors.New("the check of the logs was interrupted")

// maxPortionPause is the longest pause between two portions of a segment. The rest of the time is
// spent between segments, when no file is open.
const maxPortionPause = time.Second

// pace is called after each portion of a segment. It waits until the next portion is due. Clients
// should have most of the disk's time, also when the work is late. So pace waits for at least four
// times as long as the disk took for the last portion. But it never waits longer than
// maxPortionPause.
func (s *scrubber) pace(bytes int) error {
	s.checkedBytes += int64(bytes)
	o, _ := s.settings()
	return s.endPortion(s.untilDue(o))
}

// endPortion makes the pause that pace describes.
func (s *scrubber) endPortion(untilDue time.Duration) error {
	_, changed := s.settings()
	s.pause(min(max(untilDue, 4*time.Since(s.portionEnd)), maxPortionPause), changed)
	s.portionEnd = time.Now()
	if o, _ := s.settings(); isClosed(s.stopped) || o.Interval <= 0 {
		return errScrubberStopped
	}
	return nil
}

// compare returns a positive number if the position is past a replica, 0 if it is in the replica,
// and a negative number if it is before it.
func (p *scrubPosition) compare(r Replica) int {
	return cmp.Or(cmp.Compare(p.topic, r.Topic), cmp.Compare(p.partition, r.Partition))
}

// load reads the position of the last process. Without it, a new pass begins.
func (s *scrubber) load() {
	s.at = scrubPosition{begunAt: s.d.options.Now()}
	b, err := vfs.ReadFile(s.d.options.FS, s.d.options.Dir+"/"+scrubFile, maxSmallFileBytes)
	if err != nil {
		return
	}
	var begunMs int64
	var p scrubPosition
	if n, _ := fmt.Sscan(string(b), &begunMs, &p.partition, &p.offset, &p.topic); n == 4 {
		p.begunAt, p.topic = time.UnixMilli(begunMs), strings.TrimPrefix(p.topic, "/")
		if p.begunAt.Before(s.at.begunAt) {
			s.at = p
		}
	}
}

// save writes the position. An error only means that the next process may check some segments
// again.
func (s *scrubber) save() {
	s.savedAt = s.d.options.Now()
	// At the start of a pass the topic's name is empty. With the slash before it, load can read it
	// nevertheless.
	text := fmt.Sprintf("%d %d %d /%s\n", s.at.begunAt.UnixMilli(), s.at.partition, s.at.offset, s.at.topic)
	_ = vfs.WriteFile(s.d.options.FS, s.d.options.Dir+"/"+scrubFile, []byte(text))
}

// Scrubbed counts what was checked and repaired since the directory was opened.
type Scrubbed struct {
	Bytes     int64 // of .log files that were checked
	Found     int64 // damaged ranges
	Repaired  int64 // damaged ranges that were replaced by the records of another replica
	Reindexed int64 // segments with wrong index files, which were written again
}

// Add adds what was done in another directory.
func (s *Scrubbed) Add(other Scrubbed) {
	s.Bytes += other.Bytes
	s.Found += other.Found
	s.Repaired += other.Repaired
	s.Reindexed += other.Reindexed
}

// Scrubbed returns what was checked and repaired since the directory was opened.
func (d *Disk) Scrubbed() Scrubbed {
	m := d.mender
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.total
}

// Damage is a damaged range of a log.
type Damage struct {
	storage.Damage
	IsRepaired bool
	// RepairError is why the range could not be repaired yet; nil: it was repaired, or not tried.
	RepairError error
}
