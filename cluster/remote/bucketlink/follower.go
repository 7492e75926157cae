package bucketlink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// link is a follower's connection to a leader, whose responses may come through the bucket.
type link struct {
	replica.Link
	transport *Transport
	leader    wire.BrokerID
	downloads *breaker
	meter     meter
	ctx       context.Context
	cancel    context.CancelFunc
	object    *listen.Buffer // has the records of the last response; nil: it came directly
}

// Wrap returns a link that asks the leader for the way through the bucket while that pays.
func (t *Transport) Wrap(leader wire.BrokerID, direct replica.Link) replica.Link {
	b, _ := t.downloads.LoadOrStore(leader, &breaker{transport: t, part: fmt.Sprint("downloads from broker ", leader)})
	l := &link{Link: direct, transport: t, leader: leader, downloads: b.(*breaker), meter: newMeter(t.opts.MinBytes, time.Now())}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Fetch implements [replica.Link].
func (l *link) Fetch(m *message.FetchRequest) (*message.FetchResponse, error) {
	t := l.transport
	m.ViaBucket = l.meter.isBusy && t.opts.CrossesRacks(l.leader) && t.isUsable(l.downloads)
	response, err := l.Link.Fetch(m)
	if err != nil {
		return nil, err
	}
	if m.ViaBucket && len(response.BucketObject) > 0 {
		if response, err = l.download(response.BucketObject); err != nil {
			// The leader's session counts the response as sent, so the fetcher needs a new one.
			l.Release()
			return nil, fmt.Errorf("a response in the bucket: %w", err)
		}
	}
	l.meter.add(time.Now(), recordBytes(response))
	return response, nil
}

func (l *link) download(encoded []byte) (*message.FetchResponse, error) {
	r, err := decodeReference(encoded)
	if err != nil {
		return nil, err
	}
	name := r.name(l.transport.folder)
	buffer := listen.GetBuffer(int(r.Size))
	response := new(message.FetchResponse)
	err = l.downloads.try(l.ctx, func(ctx context.Context) error {
		object, err := l.transport.opts.Store.Get(ctx, name, int(r.Size), buffer.B)
		if errors.Is(err, store.ErrNotFound) {
			return fmt.Errorf("the bucket lacks %s, which broker %d has just uploaded: give all brokers the same %s", name, l.leader, config.ReplicationBucketURL)
		}
		if err != nil {
			return err
		}
		body, err := r.open(object)
		if err != nil {
			return fmt.Errorf("%s has other bytes than broker %d has uploaded", name, l.leader)
		}
		return response.Decode(body, replica.FetchVersion)
	})
	if err != nil {
		return nil, err // the buffer may still be in use
	}
	l.object = buffer
	return response, nil
}

func recordBytes(m *message.FetchResponse) (n int) {
	for _, t := range m.Topics {
		for i := range t.Partitions {
			n += len(t.Partitions[i].Records)
		}
	}
	return n
}

// Release implements [replica.Link].
func (l *link) Release() {
	l.Link.Release()
	if l.object != nil {
		l.object.Release()
		l.object = nil
	}
}

// Interrupt implements [replica.Link].
func (l *link) Interrupt() {
	l.cancel()
	l.Link.Interrupt()
}

// Close implements [replica.Link].
func (l *link) Close() error {
	l.cancel()
	return l.Link.Close()
}
