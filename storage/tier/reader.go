package tier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/pace"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

const (
	// downloads is how many pieces are read at a time. Each takes a buffer.
	downloads = 6
	// downloadLimit bounds the time for one object.
	downloadLimit = 30 * time.Second
	// attempts is how often an object is read before its readers get an error.
	attempts = 2
	// indexBytes bounds the memory for indexes, and memoryBytes that for pieces while the disk has no room.
	indexBytes  = 8 << 20
	memoryBytes = 32 << 20
	// logInterval is the time between two lines in the log about failures.
	logInterval = 10 * time.Second
)

// Options has what a [Reader] needs.
type Options struct {
	Bucket func() (*bucket.Bucket, error)
	// The cache is on the disk of Dir, which exists.
	FS  vfs.FS
	Dir string
	Log *slog.Logger
}

// Reader reads tiers.
type Reader struct {
	opts  Options
	ctx   context.Context
	turns chan struct{}
	rate  pace.Limiter
	names atomic.Int64
	lists bucket.ListReader

	downloadedBytes, failures atomic.Int64

	mu              sync.Mutex // is not held while a file or the bucket is read
	indexes, pieces cache
	isDiskShort     bool
	loggedAt        time.Time
	slowUntil       time.Time // up to then, nobody waits for an estimate
}

// NewReader returns a reader that works until ctx ends. It has room for one piece until [Reader.SetLimits].
func NewReader(ctx context.Context, o Options) *Reader {
	r := &Reader{opts: o, ctx: ctx, turns: make(chan struct{}, downloads)}
	r.indexes, r.pieces = cache{entries: map[bucket.Ref]*entry{}, limit: indexBytes}, cache{entries: map[bucket.Ref]*entry{}}
	context.AfterFunc(ctx, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.pieces.clear(func(*entry) bool { return true })
	})
	return r
}

// SetRate limits the bytes that are downloaded in a second; 0: there is no limit.
func (r *Reader) SetRate(bytesPerSecond float64) { r.rate.SetRate(bytesPerSecond) }

// SetLimits sets how much of the disk the cache may use. If that is little, the cache uses memory instead.
func (r *Reader) SetLimits(diskBytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isDiskShort = diskBytes < memoryBytes; r.isDiskShort {
		r.pieces.clear(func(e *entry) bool { return e.file != nil && !e.file.isInMemory })
	}
	r.pieces.limit = max(diskBytes, memoryBytes)
	r.pieces.makeRoom(0)
	if r.pieces.bytes > 0 { // the memory of an idle node is not for a cache
		r.pieces.clear(func(e *entry) bool { return e.file != nil && e.file.isInMemory && time.Since(e.usedAt) >= idleTime })
	}
}

// Stats describes a reader since its start.
type Stats struct{ CachedBytes, DownloadedBytes, Failures int64 }

// Stats returns the present state.
func (r *Reader) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Stats{r.pieces.bytes, r.downloadedBytes.Load(), r.failures.Load()}
}

// entryLocked returns the complete entry of an object. Otherwise it begins to load that, if nobody has, and returns a pendingError.
func (r *Reader) entryLocked(c *cache, p bucket.Piece, bytes int64, load func(context.Context, *bucket.Bucket, bucket.Piece) (entry, error)) (*entry, error) {
	switch e := c.find(p.Ref); {
	case r.ctx.Err() != nil:
		return nil, r.ctx.Err()
	case e == nil && !c.makeRoom(bytes):
		return nil, pendingFor(roomPoll)
	case e == nil:
	case e.pending != nil:
		return nil, pendingError{e.pending}
	case e.err != nil:
		return nil, e.err
	default:
		e.usedAt = time.Now()
		return e, nil
	}
	pending, done := context.WithCancel(context.Background())
	e := &entry{pending: pending}
	c.entries[p.Ref] = e
	c.resize(e, bytes)
	go func() {
		defer done()
		loaded, err := r.load(p, load)
		r.mu.Lock()
		defer r.mu.Unlock()
		c.resize(e, loaded.bytes)
		e.pending, e.err, e.index, e.file, e.usedAt, e.isDrained = nil, err, loaded.index, loaded.file, time.Now(), loaded.file == nil
		if r.ctx.Err() != nil {
			c.remove(p.Ref)
		} else if err != nil {
			r.noteFailureLocked(err)
		}
	}()
	return nil, pendingError{pending}
}

func (r *Reader) load(p bucket.Piece, load func(context.Context, *bucket.Bucket, bucket.Piece) (entry, error)) (e entry, _ error) {
	b, err := r.opts.Bucket()
	for try := 0; b != nil && try < attempts && (try == 0 || err != nil && !errors.Is(err, context.DeadlineExceeded)); try++ {
		e, err = load(r.ctx, b, p)
	}
	return e, err
}

func (r *Reader) noteFailureLocked(err error) {
	if r.failures.Add(1); time.Since(r.loggedAt) >= logInterval {
		r.loggedAt = time.Now()
		r.opts.Log.Error("could not read tiered records; their consumers retry", "error", err)
	}
}

// index is the Index of a [bucket.Search] that does not wait.
func (r *Reader) index(p bucket.Piece) (*bucket.Index, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.pieces.entries[p.Ref]; e != nil && e.index != nil {
		return e.index, nil
	}
	e, err := r.entryLocked(&r.indexes, p, 0, func(ctx context.Context, b *bucket.Bucket, p bucket.Piece) (entry, error) {
		ctx, cancel := context.WithTimeout(ctx, downloadLimit)
		defer cancel()
		x, err := r.lists.ReadIndex(ctx, b, p)
		if err != nil {
			return entry{}, err
		}
		return entry{index: x, bytes: int64(x.Bytes())}, nil
	})
	if err != nil {
		return nil, err
	}
	return e.index, nil
}

// piece returns the file of a piece, which the caller releases, and its index. It does not wait. If use is not nil, it is
// called with the entry, under the lock.
func (r *Reader) piece(p bucket.Piece, use func(*entry)) (*pieceFile, *bucket.Index, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, err := r.entryLocked(&r.pieces, p, p.Ref.Size, r.download)
	if err != nil {
		return nil, nil, err
	}
	if e.file.Acquire(); use != nil {
		use(e)
	}
	return e.file, e.index, nil
}

func (r *Reader) download(ctx context.Context, b *bucket.Bucket, p bucket.Piece) (e entry, _ error) {
	select {
	case r.turns <- struct{}{}:
		defer func() { <-r.turns }()
	case <-ctx.Done():
		return e, ctx.Err()
	}
	r.rate.Wait(int(p.Ref.Size), 0, ctx.Done())
	ctx, cancel := context.WithTimeout(ctx, downloadLimit)
	defer cancel()
	err := b.ReadPiece(ctx, p, func(x *bucket.Index, batches []byte) error {
		r.downloadedBytes.Add(p.Ref.Size)
		defer bucket.Turn(len(batches))()
		marks, err := findMarks(x.Own, batches)
		if err != nil {
			return err
		}
		f := &pieceFile{marks: marks}
		if r.mayUseDisk() {
			if f.File, err = writeUnnamed(r.opts.FS, fmt.Sprintf("%s/tier-%d.tmp", r.opts.Dir, r.names.Add(1)), batches); err != nil {
				r.SetLimits(0)
			}
		}
		if f.isInMemory = f.File == nil; f.isInMemory {
			f.File = inMemory(batches)
		}
		e = entry{index: x, file: f, bytes: p.Ref.Size}
		return nil
	})
	return e, err
}

func (r *Reader) mayUseDisk() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.isDiskShort
}

// await repeats a step until it has its result, or a time is over.
func (r *Reader) await(limit time.Duration, step func() error) error {
	for timeout := time.NewTimer(limit); ; {
		var pending pendingError
		if err := step(); !errors.As(err, &pending) {
			timeout.Stop()
			return err
		}
		select {
		case <-pending.Done():
		case <-timeout.C:
			return context.DeadlineExceeded
		}
	}
}
