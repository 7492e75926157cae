package disk

import (
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// syncers syncs logs, several at a time. Its goroutines start when there is work, and end when
// there is none.
//
// New logs wait in a queue of their own, so that thousands of them do not delay the others. The
// queues take turns. When many new logs come without a pause, one goroutine syncs them together.
type syncers struct {
	limit int
	// all is for new logs; nil: each is synced alone. Nothing else uses it, because of two calls at
	// the same time only one would report a failed write.
	all   vfs.AllSyncer
	ended sync.WaitGroup

	// No other lock is taken while mu is locked.
	mu struct {
		sync.Mutex
		waiting     []*storage.Log // oldest first
		waitingNew  []*storage.Log // oldest first
		syncsAllNew bool           // a goroutine syncs new logs together; no other takes one
		wasNew      bool           // the last log that was taken alone was new
		running     int            // number of goroutines
		// burst counts the new logs since none last waited or was being synced, and unfinished those that do or are.
		// The queue would not show a burst, since the goroutines take the logs as fast as an append creates them.
		burst, unfinished int
	}
}

// minLogsSyncedTogether is high, because a sync of the file system also waits for all else that was
// written to it. Tests change this number.
var minLogsSyncedTogether = 200

// maxLogsSyncedTogether limits how long the first of many new logs waits for the last.
const maxLogsSyncedTogether = 1000

// schedule implements storage.Config.Schedule.
func (s *syncers) schedule(l *storage.Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil || !l.IsNew() {
		s.mu.waiting = append(s.mu.waiting, l)
		s.startLocked(1)
		return
	}
	s.mu.waitingNew = append(s.mu.waitingNew, l)
	s.mu.burst++
	s.mu.unfinished++
	if !s.mu.syncsAllNew {
		s.startLocked(1)
	}
}

// finishNewLocked is called when the first syncs of n logs have ended.
func (s *syncers) finishNewLocked(n int) {
	if s.mu.unfinished -= n; s.mu.unfinished == 0 {
		s.mu.burst = 0
	}
}

// startLocked starts n goroutines, as far as the limit allows.
func (s *syncers) startLocked(n int) {
	for ; n > 0 && s.mu.running < s.limit; n-- {
		s.mu.running++
		s.ended.Add(1)
		go s.run()
	}
}

// takeNext returns one log, or many new ones. If it returns neither, the calling goroutine must
// end. Taking a log moves all others forward, which is cheap, since the queue is mostly short.
func (s *syncers) takeNext() (one *storage.Log, isNew bool, together []*storage.Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	newLogs := len(s.mu.waitingNew)
	if s.mu.syncsAllNew {
		newLogs = 0
	}
	if newLogs > 0 && s.mu.burst >= minLogsSyncedTogether {
		together = slices.Clone(s.mu.waitingNew[:min(newLogs, maxLogsSyncedTogether)])
		s.mu.waitingNew, s.mu.syncsAllNew = slices.Delete(s.mu.waitingNew, 0, len(together)), true
		return nil, false, together
	}
	queue := &s.mu.waiting
	if s.mu.wasNew = newLogs > 0 && (!s.mu.wasNew || len(*queue) == 0); s.mu.wasNew {
		queue = &s.mu.waitingNew
	}
	if len(*queue) == 0 {
		s.mu.running--
		return nil, false, nil
	}
	one = (*queue)[0]
	*queue = slices.Delete(*queue, 0, 1)
	return one, s.mu.wasNew, nil
}

// run syncs logs until none waits. If another sync of a log was requested while one ran, the other
// logs come first.
func (s *syncers) run() {
	defer s.ended.Done()
	for {
		switch l, isNew, together := s.takeNext(); {
		case together != nil:
			more := storage.RunFirstSyncs(together, s.all.SyncAll)
			s.mu.Lock()
			s.mu.waiting, s.mu.syncsAllNew = append(s.mu.waiting, more...), false
			s.finishNewLocked(len(together))
			s.startLocked(len(more) + len(s.mu.waitingNew))
			s.mu.Unlock()
		case l == nil:
			return
		default:
			s.syncAlone(l, isNew)
		}
	}
}

func (s *syncers) syncAlone(l *storage.Log, isNew bool) {
	more := l.RunSync()
	s.mu.Lock()
	defer s.mu.Unlock()
	if isNew {
		s.finishNewLocked(1)
	}
	if more {
		s.mu.waiting = append(s.mu.waiting, l)
	}
}

// close waits for the goroutines. The logs are closed, and request no further sync.
func (s *syncers) close() {
	s.ended.Wait()
	if s.all != nil {
		_ = s.all.Close() // nothing was written through it
	}
}

// syncLogs starts the writes of a few logs, pauses for writebackPause, starts the writes of the
// next few, and so on. It takes at least minLogsPerWriteback logs at a time. If there are many
// logs, it takes more at a time, so that it pauses about maxWritebacks times at most. All pauses
// together then last about a second. They must not last much longer, because the write-ahead log
// fills up meanwhile. When the pauses for 10,000 logs took ten seconds, the write-ahead log was
// full, and each log had to sync its own file after each append.
const (
	minLogsPerWriteback = 8
	maxWritebacks       = 125
	writebackPause      = 8 * time.Millisecond
)

// syncLogs implements [wal.Options.SyncLogs]. Producers wait for the same disk, and one large write
// would make them wait long. So the records are written in small portions first, and the sync has
// little left to write. In a simulation, maintainer.stopping is nil, and there are no pauses
// between the portions.
func (d *Disk) syncLogs(keys []wire.TopicIDPartition) {
	logs := make([]*storage.Log, 0, len(keys))
	logsPerWriteback := max(minLogsPerWriteback, len(keys)/maxWritebacks)
	for i, key := range keys {
		l := d.Log(key)
		if l == nil {
			continue
		}
		logs = append(logs, l)
		l.StartWriteback()
		if i%logsPerWriteback == 0 && d.maintainer.stopping != nil {
			d.maintainer.wait(writebackPause) // returns at once when the directory is being closed
		}
	}
	storage.SyncTogether(logs, d.allSyncer.SyncAll)
}
