package tier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/storage/pace"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

const (
	// The pieces that are read at a time have buffers of at most downloadBytes together: six large
	// pieces, or 30 small ones.
	downloadBytes    = 60 << 20
	largeBufferBytes = 10 << 20
	// maxPieces bounds the open files, and maxLookUps the searches that run at a time.
	maxPieces  = 512
	maxLookUps = 64
	// maxRoutes is how many positions of consumers are served at a time. Further ones wait.
	maxRoutes = 16 << 10
	// attempts is how often an object is read before its readers get an error.
	attempts = 2
	// indexBytes bounds the memory for indexes, and memoryBytes that for pieces while the disk has no room.
	indexBytes  = 8 << 20
	memoryBytes = 32 << 20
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
	turns *semaphore.Weighted
	rate  pace.Limiter
	names atomic.Int64
	lists bucket.ListReader

	opened struct {
		sync.Mutex
		bucket *bucket.Bucket
		at     time.Time
	}

	downloadedBytes, failures atomic.Int64

	mu              sync.Mutex // is not held while a file or the bucket is read
	indexes, pieces *cache
	routes          *cache
	outcomes        *cache          // of the transactions that were open at the end of a piece
	nextPoll        context.Context // is done when the reads that lack room look again
	streaks         map[download]streak
	isDiskShort     bool
	loggedAt        time.Time
	slowUntil       time.Time // up to then, nobody waits for an estimate
}

// NewReader returns a reader that works until ctx ends. It has room for one piece until [Reader.SetLimits].
func NewReader(ctx context.Context, o Options) *Reader {
	r := &Reader{
		opts: o, ctx: ctx, turns: semaphore.NewWeighted(downloadBytes), streaks: map[download]streak{},
		indexes:  newCache(indexBytes, math.MaxInt, 4*maxLookUps),
		pieces:   newCache(0, maxPieces, maxPieces),
		routes:   newCache(maxRoutes*routeBytes, maxRoutes, maxLookUps),
		outcomes: newCache(indexBytes, 2*maxPieces, maxLookUps),
	}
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
	for r.pieces.bytes > r.pieces.limit && r.pieces.evict() {
	}
	// The memory of an idle node is not for a cache.
	r.pieces.releaseAbandoned()
	r.pieces.clear(func(e *entry) bool {
		return e.file != nil && e.file.isInMemory && e.queue == &r.pieces.spare && time.Since(e.usedAt) >= idleTime
	})
	r.routes.releaseAbandoned()
	for e := oldest(&r.routes.spare); e != nil && time.Since(e.usedAt) >= idleTime; e = oldest(&r.routes.spare) {
		r.routes.remove(e)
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

// entryLocked returns a complete entry. Otherwise it begins to load that if there is room for about
// so many bytes, and returns a pendingError.
func (r *Reader) entryLocked(c *cache, k key, bytes int64, load func() (content, error)) (*entry, error) {
	switch e := c.find(k); {
	case r.ctx.Err() != nil:
		return nil, r.ctx.Err()
	case e == nil && (!c.mayLoad() || !c.fit(bytes)):
		c.refusedAt = time.Now()
		return nil, r.awaitRoomLocked()
	case e == nil:
	case e.pending != nil:
		return nil, pendingError{e.pending}
	case e.err != nil:
		return nil, e.err
	default:
		return c.use(k), nil
	}
	pending, done := context.WithCancel(context.Background())
	e := &entry{key: k, pending: pending, content: content{bytes: bytes}}
	c.add(e)
	go func() {
		defer done()
		loaded, err := load()
		r.mu.Lock()
		defer r.mu.Unlock()
		c.bytes += loaded.bytes - e.bytes
		e.pending, e.content, e.err = nil, loaded, err
		// The search that waits for an index takes it at once.
		c.enqueue(e, err == nil && c != r.indexes)
		if r.ctx.Err() != nil {
			c.remove(e)
		}
	}()
	return nil, pendingError{pending}
}

// awaitRoomLocked returns the error for a read that lacks room. All such reads share a timer.
func (r *Reader) awaitRoomLocked() pendingError {
	if r.nextPoll == nil || r.nextPoll.Err() != nil {
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(roomPoll, cancel)
		r.nextPoll = ctx
	}
	return pendingError{r.nextPoll}
}

// openBucket returns the bucket as it was opened lately. Opening reads keys and certificates, which
// costs more than a small download. The retry of a failed read gets the keys that were added since.
func (r *Reader) openBucket() (*bucket.Bucket, error) {
	r.opened.Lock()
	defer r.opened.Unlock()
	if time.Since(r.opened.at) >= retryPause {
		b, err := r.opts.Bucket()
		if err != nil {
			return nil, err
		}
		r.opened.bucket, r.opened.at = b, time.Now()
	}
	return r.opened.bucket, nil
}

// objectLocked is entryLocked for an object of the bucket. The store ends a download that stalls.
func (r *Reader) objectLocked(c *cache, p bucket.Piece, bytes int64, read func(*bucket.Bucket, bucket.Piece) (content, error)) (*entry, error) {
	return r.entryLocked(c, key{ref: p.Ref}, bytes, func() (loaded content, _ error) {
		b, err := r.openBucket()
		for try := 0; b != nil && try < attempts; try++ {
			loaded, err = read(b, p)
			if err == nil || errors.Is(err, store.ErrStalled) {
				break
			}
		}
		r.noteResult(download{c, p.Ref}, err)
		return loaded, err
	})
}

// cachedIndex is the Index of a [bucket.Search] that downloads nothing.
func (r *Reader) cachedIndex(p bucket.Piece) (*bucket.Index, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.pieces.entries[key{ref: p.Ref}]; e != nil && e.index != nil {
		return e.index, nil
	}
	if e := r.indexes.use(key{ref: p.Ref}); e != nil {
		return e.index, nil
	}
	return nil, errNotCached
}

// index is the Index of a [bucket.Search] that does not wait.
func (r *Reader) index(p bucket.Piece) (*bucket.Index, error) {
	if x, err := r.cachedIndex(p); err == nil {
		return x, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	e, err := r.objectLocked(r.indexes, p, 0, r.downloadIndex)
	if err != nil {
		return nil, err
	}
	return e.index, nil
}

// awaitIndex is the Index of a [bucket.Search] that waits.
func (r *Reader) awaitIndex(p bucket.Piece) (*bucket.Index, error) {
	for {
		x, err := r.index(p)
		pending, isPending := errors.AsType[pendingError](err)
		if !isPending {
			return x, err
		}
		select {
		case <-pending.Done():
		case <-r.ctx.Done():
		}
	}
}

func (r *Reader) downloadIndex(b *bucket.Bucket, p bucket.Piece) (content, error) {
	const entryBytes = 400
	x, err := r.lists.ReadIndex(r.ctx, b, p)
	if err != nil {
		return content{bytes: entryBytes}, err
	}
	return content{index: x, bytes: entryBytes + int64(x.Bytes())}, nil
}

// piece returns the entry of a piece, whose file the caller releases. It does not wait.
func (r *Reader) piece(p bucket.Piece) (*entry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.pieces.find(key{ref: p.Ref}); e != nil && e.file != nil && e.file.IsDamaged() {
		r.pieces.remove(e)
	}
	e, err := r.objectLocked(r.pieces, p, p.Ref.Size, r.downloadPiece)
	if err == nil {
		e.file.Acquire()
	}
	return e, err
}

func (r *Reader) downloadPiece(b *bucket.Bucket, p bucket.Piece) (e content, _ error) {
	ctx := r.ctx
	bufferBytes := int64(largeBufferBytes)
	if p.Ref.Size <= bucket.SmallPieceBytes {
		bufferBytes = bucket.SmallPieceBytes
	}
	if err := r.turns.Acquire(ctx, bufferBytes); err != nil {
		return e, err
	}
	defer r.turns.Release(bufferBytes)
	r.rate.Wait(int(p.Ref.Size), 0, ctx.Done())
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
		e = content{index: x, file: f, bytes: p.Ref.Size}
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
