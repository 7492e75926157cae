package lifecycle

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// Deletions keeps the controller from creating a topic while an unfenced broker may still have a
// deleted topic with the same name. Markers of transactions and commits of offsets name their topic
// without its id, so such a broker would apply them to the deleted topic.
//
// Every node follows the deletions, since any voter may become the controller. Any goroutine may
// use a Deletions.
type Deletions struct {
	self          wire.UUID
	awaitOwn      func(ctx context.Context, index wire.Index) error
	awaitMetadata func(ctx context.Context, b *metadata.BrokerInfo, index wire.Index) error
	// waiting has a token while a goroutine waits for the brokers. One such call at a time leaves
	// room on the connections for other calls.
	waiting chan struct{}

	mu     sync.Mutex      // no other mutex is locked while this one is
	image  *metadata.Image // the last one that Follow got; nil: none
	byName map[string]wire.Index
	// unnamed is the index up to which topics may have been deleted that byName lacks.
	unnamed wire.Index
	// applied is an index that all unfenced brokers have applied. A broker that is unfenced later
	// catches up before it serves again ([Agent.MayServeReads]).
	applied wire.Index
}

// maxNamedDeletions limits the memory for the names of deleted topics.
const maxNamedDeletions = 10_000

// NewDeletions returns the Deletions of the node with the data directory self. awaitOwn must return
// when Follow was called for an index, and awaitMetadata when another broker has applied it.
func NewDeletions(self wire.UUID, awaitOwn func(context.Context, wire.Index) error, awaitMetadata func(context.Context, *metadata.BrokerInfo, wire.Index) error) *Deletions {
	return &Deletions{self: self, awaitOwn: awaitOwn, awaitMetadata: awaitMetadata, waiting: make(chan struct{}, 1), byName: map[string]wire.Index{}}
}

// Follow must be called with every new image of the metadata, in order. records has the changes
// since the last image, and is nil after a snapshot.
func (d *Deletions) Follow(m *metadata.Image, records []metadata.Record) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range records {
		if r, ok := r.(*metadata.RemoveTopic); ok && d.image != nil {
			if t := d.image.TopicByID(r.Topic); t != nil {
				d.byName[t.Name] = m.Index()
			}
		}
	}
	if records == nil || len(d.byName) > maxNamedDeletions {
		d.unnamed = m.Index()
		clear(d.byName)
	}
	d.image = m
}

// blocks reports whether records, which were planned for the image m, have to wait for
// [Deletions.await]. A nil Deletions blocks nothing.
func (d *Deletions) blocks(ctx context.Context, m *metadata.Image, records []metadata.Record) (bool, error) {
	var names []string
	for _, r := range records {
		if r, ok := r.(*metadata.TopicRecord); ok {
			names = append(names, r.Name)
		}
	}
	if d == nil || len(names) == 0 {
		return false, nil
	}
	if err := d.awaitOwn(ctx, m.Index()); err != nil {
		return false, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range names {
		if max(d.byName[name], d.unnamed) > d.applied {
			return true, nil
		}
	}
	return false, nil
}

// await returns when each broker has applied the deletions so far, or is fenced.
func (d *Deletions) await(ctx context.Context) error {
	select {
	case d.waiting <- struct{}{}:
		defer func() { <-d.waiting }()
	case <-ctx.Done():
		return fmt.Errorf("wait until all brokers know which topics are deleted: %w", ctx.Err())
	}
	m := d.lastImage()
	var running errgroup.Group
	for _, b := range m.Unfenced() {
		if b.Directory != d.self {
			running.Go(func() error { return d.awaitBroker(ctx, b, m.Index()) })
		}
	}
	if err := running.Wait(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.applied = m.Index()
	return nil
}

// fencingCheckInterval is how often awaitBroker looks whether its broker was fenced.
const fencingCheckInterval = 50 * time.Millisecond

// awaitBroker returns when b has applied the index, is fenced, or has registered again.
func (d *Deletions) awaitBroker(ctx context.Context, b *metadata.BrokerInfo, index wire.Index) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan error, 1)
	for isAsking := false; ; {
		if now := d.lastImage().Broker(b.Broker); now == nil || now.Fenced || now.Epoch != b.Epoch {
			return nil
		}
		if !isAsking {
			isAsking = true
			go func() { result <- d.awaitMetadata(ctx, b, index) }()
		}
		select {
		case err := <-result:
			if err == nil {
				return nil
			}
			isAsking = false
			time.Sleep(fencingCheckInterval)
		case <-time.After(fencingCheckInterval):
		case <-ctx.Done():
			return fmt.Errorf("broker %d may still have a deleted topic with this name; try again when it has caught up or is fenced: %w", b.Broker, ctx.Err())
		}
	}
}

func (d *Deletions) lastImage() *metadata.Image {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.image
}
