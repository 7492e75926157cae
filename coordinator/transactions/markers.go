package transactions

import (
	"context"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// markerWriter sends markers to the leaders of partitions, until the partitions have them. For each
// broker, only one request is on its way at a time. The next request has all markers for this
// broker that were added meanwhile. Any goroutine may use it.
type markerWriter struct {
	c  *Coordinator
	mu sync.Mutex
	// queues has an element for each broker to which a goroutine sends markers at present: the
	// markers that it must send next.
	queues map[wire.BrokerID][]*marker
	// unknown has the markers for partitions that the metadata lacks, until the next call of
	// Options.CatchUp begins.
	unknown      []*marker
	isCatchingUp bool // a goroutine runs catchUp
	closed       bool
}

// marker is a marker for one partition.
type marker struct {
	*txn.Markers
	partition        wire.TopicPartition
	coordinatorEpoch int32
	pause            time.Duration               // before the last retry
	hasCaughtUp      bool                        // the metadata is known to be newer than the transaction
	onWritten        func([]wire.TopicPartition) // is called once for this partition, unless isStopped returns true before
	isStopped        func() bool                 // returns true when this broker does not coordinate the transaction any more
}

func newMarkerWriter(c *Coordinator) *markerWriter {
	return &markerWriter{c: c, queues: map[wire.BrokerID][]*marker{}}
}

// add starts to send the markers that end a transaction to the leaders of its partitions. The
// function onWritten is called, by any goroutine, with partitions that have their markers, or that
// do not exist any more. The result of isStopped is true when the markers are not needed any more.
func (w *markerWriter) add(t *txn.Markers, coordinatorEpoch int32, onWritten func([]wire.TopicPartition), isStopped func() bool) {
	list := make([]*marker, len(t.Partitions))
	for i, p := range t.Partitions {
		list[i] = &marker{Markers: t, partition: p, coordinatorEpoch: coordinatorEpoch, onWritten: onWritten, isStopped: isStopped}
	}
	w.send(list)
}

// send puts markers into the queues of the partitions' leaders. Markers for partitions without a
// leader wait.
func (w *markerWriter) send(list []*marker) {
	var later, gone []*marker
	w.mu.Lock()
	for _, m := range list {
		if w.closed || m.isStopped() {
			continue
		}
		leader, exists := w.c.opts.Leader(m.partition)
		switch queue, isSending := w.queues[leader]; {
		case !exists && (m.hasCaughtUp || w.c.opts.CatchUp == nil || mutant.SkipUnknownMarker.On()):
			gone = append(gone, m)
		case !exists:
			w.unknown = append(w.unknown, m)
			if !w.isCatchingUp {
				w.isCatchingUp = true
				w.c.running.Go(w.catchUp)
			}
		case leader == wire.NoBroker:
			later = append(later, m)
		case isSending:
			w.queues[leader] = append(queue, m)
		default:
			w.queues[leader] = []*marker{m}
			w.c.running.Go(func() { w.sendTo(leader) })
		}
	}
	w.mu.Unlock()
	for _, m := range gone {
		m.onWritten([]wire.TopicPartition{m.partition})
	}
	w.sendLater(later)
}

// catchUp makes this broker catch up with the controller's metadata, and then sends the markers in
// w.unknown again, until none is left. It has its own goroutine.
func (w *markerWriter) catchUp() {
	for {
		w.mu.Lock()
		list := w.unknown
		w.unknown, w.isCatchingUp = nil, len(list) > 0
		w.mu.Unlock()
		if len(list) == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(w.c.closing, markerTimeout)
		err := w.c.opts.CatchUp(ctx)
		cancel()
		if err != nil {
			w.c.opts.Log.Debug("could not catch up with the controller's metadata", "error", err)
			w.sendLater(list)
			continue
		}
		for _, m := range list {
			m.hasCaughtUp = true
		}
		w.send(list)
	}
}

// The pause before a marker is sent again is minRetryPause after the first attempt. It grows with
// each attempt, up to maxRetryPause.
const (
	minRetryPause = 10 * time.Millisecond
	maxRetryPause = time.Second
)

// sendLater sends markers again after a pause. The pause is longer after more attempts.
func (w *markerWriter) sendLater(list []*marker) {
	byPause := map[time.Duration][]*marker{}
	for _, m := range list {
		// No jitter: markers with the same pause share a timer and a request.
		m.pause = backoff.Double(m.pause, minRetryPause, maxRetryPause)
		byPause[m.pause] = append(byPause[m.pause], m)
	}
	for pause, list := range byPause {
		time.AfterFunc(pause, func() { w.send(list) })
	}
}

// sendTo sends the markers in the queue of a broker, until the queue is empty. It has its own
// goroutine.
func (w *markerWriter) sendTo(broker wire.BrokerID) {
	for {
		w.mu.Lock()
		list := w.queues[broker]
		if len(list) == 0 || w.closed {
			delete(w.queues, broker)
			w.mu.Unlock()
			return
		}
		w.queues[broker] = nil
		w.mu.Unlock()
		w.exchange(broker, list)
	}
}

// markerTimeout bounds one request to a broker. If it takes longer, the markers may still be
// written.
const markerTimeout = 10 * time.Second

// exchange sends one request with markers to a broker, and handles the response.
func (w *markerWriter) exchange(broker wire.BrokerID, list []*marker) {
	r, groups := markersRequest(list)
	ctx, cancel := context.WithTimeout(w.c.closing, markerTimeout)
	defer cancel()
	a, err := w.c.opts.WriteMarkers(ctx, broker, r)
	if err != nil {
		w.c.opts.Log.Debug("could not send the markers of transactions", "broker", broker, "error", err)
		w.sendLater(list)
		return
	}
	var again []*marker
	for i, group := range groups {
		codes := map[wire.TopicPartition]wire.ErrorCode{}
		if i < len(a.Markers) {
			for _, t := range a.Markers[i].Topics {
				for _, p := range t.Partitions {
					codes[wire.TopicPartition{Topic: t.Name, Partition: p.PartitionIndex}] = p.ErrorCode
				}
			}
		}
		var written []wire.TopicPartition
		for _, m := range group {
			code, ok := codes[m.partition]
			switch {
			case ok && w.isSettled(m, code):
				written = append(written, m.partition)
			case ok && code == wire.ErrTransactionCoordinatorFenced:
				// Another broker coordinates the transaction, and writes the markers.
			default:
				again = append(again, m)
			}
		}
		if len(written) > 0 {
			group[0].onWritten(written)
		}
	}
	w.sendLater(again)
}

// isSettled reports whether a partition that has responded with the code needs no marker any more.
func (w *markerWriter) isSettled(m *marker, code wire.ErrorCode) bool {
	if code == wire.ErrInvalidProducerEpoch {
		// The partition has records or a marker with a higher epoch. So the transaction has ended
		// there.
		w.c.opts.Log.Warn("a partition refused the marker of a transaction, since a later producer has written there", "topic", m.partition.Topic, "partition", m.partition.Partition,
			"producer_id", m.ProducerID, "epoch", m.Epoch)
		return true
	}
	return code == wire.ErrNone
}

// markersRequest returns a WriteTxnMarkers request with all markers in list. The field Markers of
// the request has one element for all markers that came from the same call of [markerWriter.add].
// Element i of the second result has the markers of list that are in element i of this field.
func markersRequest(list []*marker) (*message.WriteTxnMarkersRequest, [][]*marker) {
	r, groups, index := &message.WriteTxnMarkersRequest{}, [][]*marker(nil), map[*txn.Markers]int{}
	for _, m := range list {
		i, ok := index[m.Markers]
		if !ok {
			i = len(groups)
			index[m.Markers] = i
			groups = append(groups, nil)
			r.Markers = append(r.Markers, message.WriteTxnMarkersRequestMarker{
				ProducerID: m.ProducerID, ProducerEpoch: m.Epoch, TransactionResult: m.Commit, CoordinatorEpoch: m.coordinatorEpoch, TransactionVersion: int8(m.Version),
			})
		}
		groups[i] = append(groups[i], m)
		out := &r.Markers[i]
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Name != m.partition.Topic {
			out.Topics = append(out.Topics, message.WriteTxnMarkersRequestTopic{Name: m.partition.Topic})
		}
		last := &out.Topics[len(out.Topics)-1]
		last.PartitionIndexes = append(last.PartitionIndexes, m.partition.Partition)
	}
	return r, groups
}

// close ends the sending. The next coordinator sends the markers that are not written yet.
func (w *markerWriter) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
}
