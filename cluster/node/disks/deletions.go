package disks

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/disk"
)

const (
	deletionLinesPerSecond = 50
	// maxWaitingDeletions bounds the memory of lines that wait. Further deletions are only counted.
	maxWaitingDeletions = 50_000
	// maxLastDeletionLines is how many waiting lines a node writes when it stops.
	maxLastDeletionLines = 1000
)

// DeletionLog writes a line for each deletion of records, at a bounded rate. Deletions from one
// replica with one reason share a line while it waits. Any goroutine may call the methods.
type DeletionLog struct {
	log  *slog.Logger
	wake chan struct{} // a token: lines wait

	mu      sync.Mutex // no other lock is taken under it
	queue   []*deletionLine
	byKey   map[deletionKey]*deletionLine
	omitted int
}

type deletionKey struct {
	replica disk.Replica
	reason  storage.DeletionReason
}

type deletionLine struct {
	storage.Deletion
	replica disk.Replica
	count   int
}

// NewDeletionLog returns a log that writes nothing before [DeletionLog.Run] or [DeletionLog.Close].
func NewDeletionLog(log *slog.Logger) *DeletionLog {
	return &DeletionLog{log: log, wake: make(chan struct{}, 1), byKey: map[deletionKey]*deletionLine{}}
}

// Add queues a line. It does not write it, since the caller holds the lock of a partition's log.
func (l *DeletionLog) Add(r disk.Replica, d storage.Deletion) {
	l.mu.Lock()
	defer l.mu.Unlock()
	key := deletionKey{r, d.Reason}
	switch line := l.byKey[key]; {
	case line != nil:
		line.From = min(line.From, d.From)
		line.To = max(line.To, d.To)
		line.count++
	case len(l.queue) >= maxWaitingDeletions:
		l.omitted++
	default:
		line = &deletionLine{d, r, 1}
		l.byKey[key] = line
		l.queue = append(l.queue, line)
	}
	l.wakeUp()
}

func (l *DeletionLog) wakeUp() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Run writes the lines until ctx ends.
func (l *DeletionLog) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		}
		if left := l.write(deletionLinesPerSecond); left > 0 {
			l.wakeUp()
		}
		if !backoff.Sleep(ctx, time.Second) {
			return
		}
	}
}

// Close writes the lines that still wait. It is called after the log directories were closed.
func (l *DeletionLog) Close() { l.logOmitted(l.write(maxLastDeletionLines)) }

// write writes the oldest lines up to a limit, and returns how many are left.
func (l *DeletionLog) write(limit int) (left int) {
	l.mu.Lock()
	lines := l.queue[:min(limit, len(l.queue))]
	l.queue = l.queue[len(lines):]
	for _, line := range lines {
		delete(l.byKey, deletionKey{line.replica, line.Reason})
	}
	left = len(l.queue)
	omitted := l.omitted
	l.omitted = 0
	l.mu.Unlock()
	for _, line := range lines {
		l.log.Info("records deleted", "topic", line.replica.Topic, "partition", line.replica.Partition,
			"from_offset", line.From, "to_offset", line.To, "reason", string(line.Reason), "deletions", line.count)
	}
	l.logOmitted(omitted)
	return left
}

func (l *DeletionLog) logOmitted(count int) {
	if count > 0 {
		l.log.Warn("more records were deleted than the log can list", "omitted_lines", count)
	}
}
