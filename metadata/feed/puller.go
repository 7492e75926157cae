package feed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// Source is a broker from which commands can be fetched. Two Sources of the same broker are equal
// (==).
type Source interface {
	// Fetch requests the commands above index. If there are none, the source waits for the next
	// one, but no longer than the given time.
	Fetch(ctx context.Context, index wire.Index, maxBytes int, wait time.Duration) (FetchResponse, error)
	// Chunk requests a piece of a snapshot; see [LocalCopy.Chunk]. If snapshot is 0, the source
	// chooses the snapshot.
	Chunk(ctx context.Context, snapshot wire.Index, offset int64, maxBytes int) (Chunk, error)
	// String names the source in log lines.
	String() string
}

// PullerOptions are the options of a Puller. The zero value of a field takes the default in
// brackets.
type PullerOptions struct {
	Copy  *LocalCopy // the LocalCopy that is kept up to date
	Store *Store     // keeps the fetched commands on disk, and is closed by the Puller; nil: they are not kept
	// Needed reports whether this broker has to fetch commands. The controller must not fetch: its
	// raft applies all commands itself, and needs the results of [LocalCopy.Apply]. For a command
	// that the Puller has already applied, raft would get nil instead of the command's error. Since
	// this broker can become the controller at any time, the Puller calls Needed before each
	// request and after each response.
	Needed func() bool
	// Sources returns the brokers to fetch from, the best first.
	Sources func() []Source
	// OnDifference is called when a source has another state than this broker at the same index.
	// Then the Puller turns to the next source. OnDifference may be nil.
	OnDifference func(Source, *Difference)
	Log          *slog.Logger
	Wait         time.Duration // how long a source waits for new commands before it responds without any [5 s]
	Retry        time.Duration // first pause after all sources have failed; each further pause is twice as long, up to 16 times this value [50 ms]
}

const (
	// maxFetchBytes limits the commands in one response, and maxChunkBytes limits one piece of a
	// snapshot. Heartbeats are sent on the same connections, and must not wait long behind such a
	// response.
	maxFetchBytes = 1 << 20
	maxChunkBytes = 1 << 20
	// maxSnapshotBytes is the maximum length of a snapshot that is accepted from a source.
	maxSnapshotBytes = 4 << 30
)

// Puller keeps a LocalCopy up to date by fetching commands from other brokers.
type Puller struct {
	opts    PullerOptions
	cancel  context.CancelFunc
	stopped chan struct{} // closed when run has ended
	wake    chan struct{} // holds one token after Wake
	// probeInterval is the pause before the next request that tests whether the best source
	// responds. There are such requests only while the Puller fetches from another source.
	probeInterval time.Duration
}

// StartPuller starts a Puller. The caller must close it.
func StartPuller(o PullerOptions) *Puller {
	if o.Wait == 0 {
		o.Wait = 5 * time.Second
	}
	if o.Retry == 0 {
		o.Retry = 50 * time.Millisecond
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Puller{opts: o, cancel: cancel, stopped: make(chan struct{}), wake: make(chan struct{}, 1), probeInterval: o.Retry}
	go p.run(ctx)
	return p
}

// Wake ends a pause, so that the Puller calls Needed and Sources again at once.
func (p *Puller) Wake() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Close stops the Puller and closes its store.
func (p *Puller) Close() error {
	p.cancel()
	<-p.stopped
	if p.opts.Store != nil {
		return p.opts.Store.Close()
	}
	return nil
}

// run fetches commands until ctx ends or the LocalCopy cannot apply them any more.
func (p *Puller) run(ctx context.Context) {
	defer close(p.stopped)
	pause := p.opts.Retry
	for ctx.Err() == nil && p.opts.Copy.FatalError() == nil {
		if p.opts.Needed() && p.pullFromBest(ctx) {
			pause = p.opts.Retry
			continue
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
			pause = backoff.Next(pause, p.opts.Retry, 16*p.opts.Retry)
		case <-p.wake:
			pause = p.opts.Retry
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

// pullFromBest tries the sources in order, the best first, until pullFrom returns true for one of
// them. It returns false if pullFrom returns false for all.
func (p *Puller) pullFromBest(ctx context.Context) bool {
	for _, s := range p.opts.Sources() {
		if p.pullFrom(ctx, s) {
			return true
		}
	}
	return false
}

// pullFrom fetches from a source until a request fails, until a better source responds, or until
// Needed returns false. It returns false if the source has sent no usable response, and no better
// source has responded. Then the caller tries the next source.
//
// While it fetches, pullFrom tests whether a better source responds, since the present source may
// get new commands late. For example, two followers of the quorum may fetch from each other. Then
// neither has a new command before raft applies the command on one of them. On a follower, raft
// applies a command up to a second after the commit.
func (p *Puller) pullFrom(ctx context.Context, s Source) bool {
	ctx, cancel := context.WithCancel(ctx)
	gotResponse, betterResponds := false, false
	var probing sync.WaitGroup
	probing.Go(func() {
		if betterResponds = p.waitForBetter(ctx, s); betterResponds {
			cancel()
		}
	})
	for ctx.Err() == nil && p.opts.Needed() {
		if err := p.pullOnce(ctx, s); err != nil {
			if ctx.Err() == nil {
				p.opts.Log.Debug("could not fetch metadata", "from", s.String(), "error", err)
			}
			break
		}
		gotResponse = true
	}
	cancel()
	probing.Wait()
	if gotResponse && !betterResponds {
		p.probeInterval = p.opts.Retry
	}
	return gotResponse || betterResponds
}

// waitForBetter waits until the best source is another one than s, and responds. Then it returns
// true. It returns false when ctx ends.
func (p *Puller) waitForBetter(ctx context.Context, s Source) bool {
	for {
		pause := p.opts.Wait
		if all := p.opts.Sources(); len(all) > 0 && all[0] != s {
			pause = p.probeInterval
			p.probeInterval = backoff.Next(pause, p.opts.Retry, p.opts.Wait)
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-p.wake:
			p.probeInterval = p.opts.Retry // if the new best source is not ready yet, test it again soon
		case <-ctx.Done():
			timer.Stop()
			return false
		}
		timer.Stop()
		all := p.opts.Sources()
		if len(all) == 0 || all[0] == s {
			continue
		}
		index := p.opts.Copy.Image().Index()
		if response, err := all[0].Fetch(ctx, index, 1, 0); err == nil && response.Applied >= index {
			return true
		}
	}
}

// pullOnce sends one request to a source, and applies the response. It returns an error if the
// source should not be used any more.
func (p *Puller) pullOnce(ctx context.Context, s Source) error {
	local := p.opts.Copy
	image := local.Image()
	response, err := s.Fetch(ctx, image.Index(), maxFetchBytes, p.opts.Wait)
	if err != nil {
		return err
	}
	if !p.opts.Needed() {
		return nil
	}
	if response.Applied < image.Index() {
		return fmt.Errorf("the source has applied index %d, and this broker index %d", response.Applied, image.Index())
	}
	if response.NeedsSnapshot {
		return p.pullSnapshot(ctx, s)
	}
	index, term := image.Index(), image.Term()
	for _, e := range response.Entries {
		if e.Index <= index || e.Term < term {
			return fmt.Errorf("after index %d of term %d, the source sent index %d of term %d: its commands are of another history", index, term, e.Index, e.Term)
		}
		index, term = e.Index, e.Term
	}
	for i, e := range response.Entries {
		err := local.Apply(e)
		if d := (*Difference)(nil); errors.As(err, &d) {
			if p.opts.OnDifference != nil {
				p.opts.OnDifference(s, d)
			}
			p.storeEntries(image.Index(), response.Entries[:i+1])
			return d
		}
		if err != nil && local.FatalError() != nil {
			return err
		}
	}
	p.storeEntries(image.Index(), response.Entries)
	return nil
}

// storeEntries writes applied entries to the store, if there is one. Its parameters have the same
// meaning as those of [Store.Append].
func (p *Puller) storeEntries(before wire.Index, entries []Entry) {
	if len(entries) > 0 && p.opts.Store != nil {
		p.logStoreError(p.opts.Store.Append(before, entries, p.opts.Copy))
	}
}

// logStoreError logs err, the result of a write to the store, unless it is nil. The Puller
// continues after an error, since the store is only a cache.
func (p *Puller) logStoreError(err error) {
	if err != nil {
		p.opts.Log.Warn("could not store fetched metadata", "error", err)
	}
}

// pullSnapshot fetches a whole snapshot from a source, in chunks, and restores it.
func (p *Puller) pullSnapshot(ctx context.Context, s Source) error {
	var received bytes.Buffer
	for snapshot := wire.Index(0); ; {
		c, err := s.Chunk(ctx, snapshot, int64(received.Len()), maxChunkBytes)
		if err != nil {
			return err
		}
		if snapshot != 0 && c.Snapshot != snapshot {
			return fmt.Errorf("requested snapshot %d, got snapshot %d", snapshot, c.Snapshot)
		}
		if c.Total < 0 || c.Total > maxSnapshotBytes || int64(received.Len())+int64(len(c.Bytes)) > c.Total || len(c.Bytes) == 0 && int64(received.Len()) < c.Total {
			return fmt.Errorf("wrong chunk of a snapshot of %d bytes: got a chunk of %d bytes after %d bytes", c.Total, len(c.Bytes), received.Len())
		}
		snapshot = c.Snapshot
		received.Write(c.Bytes)
		if int64(received.Len()) == c.Total {
			break
		}
	}
	if err := p.opts.Copy.Restore(&received); err != nil {
		return err
	}
	if p.opts.Store != nil {
		p.logStoreError(p.opts.Store.WriteSnapshot(p.opts.Copy))
	}
	return nil
}
