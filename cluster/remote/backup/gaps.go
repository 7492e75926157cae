package backup

import (
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// maxEmptyOffsets is for how many offsets one batch without records stands. A segment has room for twice as many.
const maxEmptyOffsets = 1 << 30

// gapWriter writes a log whose backup may have gaps. All replicas that meet the same gaps get the same bytes.
//
// The marker of a transaction that is open before a gap may be in it. The producer's next marker would then
// end this transaction too, and could commit aborted records. So such a transaction is aborted.
type gapWriter struct {
	log   *storage.Log
	row   *bucket.Row
	write func(batches []byte) error

	loss partitionLoss
	// doubtful has the producers whose open transaction is listed as aborted, and has no marker yet.
	doubtful map[wire.ProducerID]bool
}

// visit appends batches of the backup.
func (w *gapWriter) visit(batches []byte) error {
	for at := 0; len(w.doubtful) > 0 && at < len(batches); {
		h, rest, err := batch.Next(batches[at:])
		if err != nil {
			return err
		}
		if !h.Control() || !w.doubtful[h.ProducerID()] {
			at += len(h)
			continue
		}
		// The gap had no offset left for this producer's marker, so its next one becomes the abort.
		marker, _ := batch.ParseMarker(h) // compaction may have emptied the batch
		p := storage.Producer{ID: h.ProducerID(), Epoch: h.ProducerEpoch(), CoordinatorEpoch: marker.CoordinatorEpoch, LastTimestamp: h.MaxTimestamp()}
		if err := w.write(batches[:at]); err != nil {
			return err
		}
		if err := w.writeAbort(p, h.BaseOffset(), h.LeaderEpoch()); err != nil {
			return err
		}
		batches, at = rest, 0
	}
	return w.write(batches)
}

// skip fills the offsets [from, to) with the markers of the open transactions, and with batches without records.
func (w *gapWriter) skip(from, to wire.Offset) error {
	if w.loss.Topic == control.TransactionTopic {
		// The gap may have newer states than those before it. With an old one, a coordinator would send the markers of an
		// earlier transaction, and give out epochs that are fenced. A producer that it has forgotten just gets a new id.
		from = w.row.Chain.Start
		w.loss.Gaps = nil
		if err := w.log.TruncateFullyAndStartAt(from); err != nil {
			return ofDisk(err)
		}
	}
	w.loss.Gaps = append(w.loss.Gaps, backupstatus.Gap{Topic: w.loss.Topic, Partition: w.loss.Partition, First: int64(from), Last: int64(to - 1)})
	epoch := w.lastEpoch()
	for _, p := range w.log.OpenTransactions() {
		w.doubt(p)
		if from == to {
			continue
		}
		if err := w.writeAbort(p, from, epoch); err != nil {
			return err
		}
		from++
	}
	for ; from < to; from += maxEmptyOffsets {
		h, err := batch.Empty(from, min(to, from+maxEmptyOffsets), epoch)
		if err != nil {
			return err
		}
		if err := w.write(h); err != nil {
			return err
		}
	}
	return nil
}

// finish aborts, after the last batch, the open transactions that are doubtful, or that their coordinator has
// forgotten. isForgotten may be nil.
func (w *gapWriter) finish(isForgotten func(wire.ProducerID) bool) error {
	epoch := w.lastEpoch()
	for _, p := range w.log.OpenTransactions() {
		// The coordinator of a mirrored transaction is in another cluster.
		if isForgotten != nil && isForgotten(p.ID) && !epoch.IsMirrored() {
			w.doubt(p)
		}
		if !w.doubtful[p.ID] {
			continue
		}
		if err := w.writeAbort(p, w.log.End(), epoch); err != nil {
			return err
		}
	}
	return nil
}

func (w *gapWriter) lastEpoch() wire.LeaderEpoch {
	return max(storage.Receiver{Log: w.log}.Position().LastEpoch, 0)
}

// doubt lists the open transaction of a producer as aborted.
func (w *gapWriter) doubt(p storage.Producer) {
	if w.doubtful[p.ID] {
		return
	}
	if w.doubtful == nil {
		w.doubtful = map[wire.ProducerID]bool{}
	}
	w.doubtful[p.ID] = true
	w.loss.Aborted = append(w.loss.Aborted, backupstatus.Transaction{
		Partition: w.loss.Partition, ProducerID: int64(p.ID), ProducerEpoch: int16(p.Epoch), FirstOffset: int64(p.TransactionStart),
	})
}

func (w *gapWriter) writeAbort(p storage.Producer, at wire.Offset, epoch wire.LeaderEpoch) error {
	marker := batch.Marker{ProducerID: p.ID, ProducerEpoch: max(p.Epoch, 0), CoordinatorEpoch: max(p.CoordinatorEpoch, 0)}
	h, err := batch.BuildMarker(new(batch.Builder), marker, p.LastTimestamp, epoch)
	if err != nil {
		return err
	}
	h.SetBaseOffset(at)
	delete(w.doubtful, p.ID)
	return w.write(h)
}
