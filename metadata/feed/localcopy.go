package feed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// ErrClosed is the result of [LocalCopy.WaitPublished] if the LocalCopy is closed.
var ErrClosed = errors.New("the node is stopping")

// Entry is a committed command as it was proposed.
type Entry struct {
	Index wire.Index
	Term  wire.Term
	Data  []byte
	// Hash is the hash of the state after the command; zero: not known. In an entry that was
	// fetched from another broker, it is the hash of that broker's state.
	Hash metadata.Hash
}

// Difference is what [LocalCopy.Apply] returns if a command was fetched from another broker, and
// the states of the two brokers differ after it. The command stays applied. If the command has an
// error of its own, such as [metadata.ErrStaleTerm], Apply returns the Difference instead.
type Difference struct {
	Index        wire.Index
	Ours, Theirs metadata.Hash
}

// Error implements error.
func (d *Difference) Error() string {
	return fmt.Sprintf("after index %d the metadata of this broker has the hash %s, and that of the other broker %s", d.Index, d.Ours, d.Theirs)
}

// Options are the options of a LocalCopy. The zero value of a field takes the default in brackets.
type Options struct {
	// Listener is called with every new image and the records that led to it, in order. After a
	// snapshot was restored, records is nil: then any part of the image may have changed.
	Listener func(image *metadata.Image, records []metadata.Record)
	// Fatal is called once if no further command can be applied. Then the node must stop. Fatal
	// must not call methods of the LocalCopy that take its lock, since Apply holds this lock.
	Fatal       func(error)
	KeepEntries int // maximum number of commands that are kept for other brokers [16384]
	KeepBytes   int // maximum length of all these commands together, in bytes [32 MiB]
}

// LocalCopy is one broker's copy of the metadata.
type LocalCopy struct {
	opts         Options
	image        atomic.Pointer[metadata.Image] // the newest one
	stop         chan struct{}                  // closed by Close
	publishEnded chan struct{}                  // closed when publish has ended
	wake         chan struct{}                  // holds one token when mu.pending is not empty

	mu struct {
		sync.Mutex
		state      *metadata.State
		fatalError error         // not nil: no further command is applied
		pending    []update      // updates that the method publish has not taken yet
		recent     recentEntries // the last commands, for other brokers
		advanced   chan struct{} // closed and replaced when the applied index rises
	}
	published struct {
		sync.Mutex
		index   wire.Index    // of the last image for which the listener has returned
		changed chan struct{} // closed and replaced when index rises
	}
	snapshots snapshots
}

// update is one call of the listener.
type update struct {
	image   *metadata.Image
	records []metadata.Record
}

// NewLocalCopy returns an empty copy of the metadata. The caller must close it.
func NewLocalCopy(o Options) *LocalCopy {
	if o.KeepEntries == 0 {
		o.KeepEntries = 16384
	}
	if o.KeepBytes == 0 {
		o.KeepBytes = 32 << 20
	}
	r := &LocalCopy{opts: o, stop: make(chan struct{}), publishEnded: make(chan struct{}), wake: make(chan struct{}, 1)}
	r.mu.state = metadata.NewState()
	r.mu.recent = recentEntries{maxEntries: o.KeepEntries, maxBytes: o.KeepBytes}
	r.mu.advanced = make(chan struct{})
	r.published.changed = make(chan struct{})
	r.image.Store(r.mu.state.Image())
	go r.publish()
	return r
}

// Close stops the goroutine that calls the listener. The listener is not called any more after
// Close has returned.
func (r *LocalCopy) Close() {
	close(r.stop)
	<-r.publishEnded
}

// Image returns the newest metadata.
func (r *LocalCopy) Image() *metadata.Image { return r.image.Load() }

// Apply applies a committed command. If the command was applied before, Apply does nothing and
// returns nil. It returns
//
//   - [metadata.ErrStaleTerm] or another error of the command, if no record of it took effect;
//   - a [*Difference], if the command was fetched from another broker, and the states of the two
//     brokers differ after it;
//   - another error if the command cannot be decoded, or does not fit the state. Then no further
//     command is applied.
//
// The caller must not change the entry's data afterwards.
func (r *LocalCopy) Apply(e Entry) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.fatalError != nil {
		return r.mu.fatalError
	}
	if e.Index <= r.image.Load().Index() {
		return nil
	}
	c, err := metadata.DecodeCommand(e.Data)
	if err != nil {
		r.failLocked(fmt.Errorf("metadata log at index %d: %w", e.Index, err))
		return r.mu.fatalError
	}
	err = r.applyLocked(e, c)
	if r.mu.fatalError != nil {
		return r.mu.fatalError
	}
	records := r.mu.state.AppliedRecords()
	if records == nil {
		records = []metadata.Record{} // for the listener, nil means that a snapshot was restored
	}
	theirs := e.Hash
	e.Hash = r.mu.state.Hash()
	r.mu.recent.add(e)
	r.setImageLocked(records)
	if !theirs.IsZero() && theirs != e.Hash {
		return &Difference{e.Index, e.Hash, theirs}
	}
	return err
}

// ErrMisfit is the error of a command that was decided on other metadata than this broker has.
var ErrMisfit = errors.New("a change does not fit the metadata of this node")

// applyLocked applies a command to the state, which panics if a record does not fit. That needs no
// bug: the command may come from a voter that has returned from a stale snapshot.
func (r *LocalCopy) applyLocked(e Entry, c metadata.Command) error {
	defer func() {
		if cause := recover(); cause != nil {
			r.failLocked(fmt.Errorf("%w, at index %d: %v", ErrMisfit, e.Index, cause))
		}
	}()
	_, err := r.mu.state.Apply(e.Index, e.Term, c)
	return err
}

// failLocked makes the LocalCopy apply no further command, and calls [Options.Fatal]. The caller
// holds r.mu.
func (r *LocalCopy) failLocked(err error) {
	r.mu.fatalError = err
	if r.opts.Fatal != nil {
		r.opts.Fatal(err)
	}
}

// HashAt returns the hash of the state after the command at an index. It returns false if there is
// no command at this index, or if its hash is not kept any more.
func (r *LocalCopy) HashAt(index wire.Index) (metadata.Hash, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if image := r.image.Load(); image.Index() == index {
		return image.Hash(), true
	}
	return r.mu.recent.hashAt(index)
}

// Lacks reports whether it is certain that no command with this index and term was applied. That is
// known only for the commands that are still kept, and for later ones.
func (r *LocalCopy) Lacks(index wire.Index, term wire.Term) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	recent := &r.mu.recent
	i := recent.positionAbove(index) - 1
	has := i >= 0 && recent.entries[i].Index == index && recent.entries[i].Term == term
	return index > recent.droppedUpTo && !has
}

// RecentRecords returns the records of the commands that are still kept, also of those that had no effect.
func (r *LocalCopy) RecentRecords() (records []metadata.Record) {
	r.mu.Lock()
	entries := slices.Clone(r.mu.recent.entries)
	r.mu.Unlock()
	for _, e := range entries {
		c, _ := metadata.DecodeCommand(e.Data) // Apply has decoded it before
		records = append(records, c.Records...)
	}
	return records
}

// Reply returns the response that was stored with a request. The second result reports whether the
// request took effect and is still remembered. See [metadata.State.Reply].
func (r *LocalCopy) Reply(id metadata.RequestID) (reply []byte, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.state.Reply(id)
}

// Restore replaces the whole state by the state in a snapshot. It does nothing if the snapshot's
// index is not higher than that of the present state. If the snapshot has something that only a
// newer kraftgo knows, it cannot be restored, and Restore returns [metadata.ErrUnknownRecord]. Then
// no further command is applied, as after a command that cannot be decoded.
func (r *LocalCopy) Restore(from io.Reader) error {
	state, err := metadata.ReadSnapshot(from)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.fatalError != nil {
		return r.mu.fatalError
	}
	if errors.Is(err, metadata.ErrUnknownRecord) {
		r.failLocked(err)
	}
	if err != nil {
		return err
	}
	index := state.Image().Index()
	if index <= r.image.Load().Index() {
		return nil
	}
	r.mu.state = state
	r.mu.recent.reset(index)
	r.setImageLocked(nil)
	return nil
}

// Snapshot returns the present state for writing it to a file or a connection. The call is cheap,
// since the state is copy-on-write.
func (r *LocalCopy) Snapshot() *metadata.Snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.state.Snapshot()
}

// setImageLocked makes the present state the newest image, and passes it to publish. The caller
// holds r.mu.
func (r *LocalCopy) setImageLocked(records []metadata.Record) {
	image := r.mu.state.Image()
	r.image.Store(image)
	r.mu.pending = append(r.mu.pending, update{image, records})
	close(r.mu.advanced)
	r.mu.advanced = make(chan struct{})
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// publish runs in a goroutine of its own, and calls the listener with every image in order.
func (r *LocalCopy) publish() {
	defer close(r.publishEnded)
	for {
		r.mu.Lock()
		batch := r.mu.pending
		r.mu.pending = nil
		r.mu.Unlock()
		for _, u := range batch {
			if r.opts.Listener != nil {
				r.opts.Listener(u.image, u.records)
			}
			r.published.Lock()
			r.published.index = u.image.Index()
			close(r.published.changed)
			r.published.changed = make(chan struct{})
			r.published.Unlock()
		}
		if len(batch) > 0 {
			continue
		}
		select {
		case <-r.wake:
		case <-r.stop:
			return
		}
	}
}

// Published returns the index of the last image for which the listener has returned. Meanwhile,
// [LocalCopy.Image] may already return a newer image.
func (r *LocalCopy) Published() wire.Index {
	r.published.Lock()
	defer r.published.Unlock()
	return r.published.index
}

// WaitPublished waits until the listener has returned for an image with this index or a higher one.
// It returns an error if ctx ends or the LocalCopy is closed first.
func (r *LocalCopy) WaitPublished(ctx context.Context, index wire.Index) error {
	for {
		r.published.Lock()
		published, changed := r.published.index, r.published.changed
		r.published.Unlock()
		if published >= index {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for metadata index %d, at %d now: %w", index, published, ctx.Err())
		case <-r.stop:
			return ErrClosed
		}
	}
}

// FatalError returns the error after which no further command is applied, or nil.
func (r *LocalCopy) FatalError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.fatalError
}
