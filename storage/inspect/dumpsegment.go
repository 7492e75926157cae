package inspect

import (
	"cmp"
	"errors"
	"path/filepath"

	"github.com/kraftgo/kraftgo/storage/inspect/decode"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// maxPlainBytes is the maximum size of the uncompressed records of a batch that are shown.
const maxPlainBytes = 256 << 20

// dumpSegment shows the batches of a segment.
func (d *dumper) dumpSegment(path string, base wire.Offset) error {
	dir := filepath.Dir(path)
	partition := cmp.Or(d.source.partition, filepath.Base(dir))
	owner, _ := splitDirName(partition)
	var patches []patch
	if l := d.source.directory; l != nil && l.wal != nil {
		if r := l.logs[partition]; r != nil {
			patches = l.wal.patchesOf(segmentKey{r.replica, base})
		}
	}
	r, err := openReader(d.fsys, path, patches)
	if err != nil {
		return err
	}
	defer r.close()
	for position := int64(0); position < r.size && !d.isDone(); {
		s, err := r.headAt(position)
		if err == nil {
			isValid := r.checkCRC(&s) == nil
			if d.countIfShown(s.last) {
				d.emitBatch(r, &s, isValid, owner.Topic)
			}
			if isValid || r.hasBatchOrEndAt(s.end) {
				position = s.end
				continue
			}
			err = errLength
		}
		to := r.size
		if following, found := r.findNext(position, base, 0); found {
			to = following.position
		}
		if r.isBad(position, to) { // the disk could not return all of these bytes
			err = errorWithoutPath(r.err)
		}
		d.emit(&Invalid{From: position, To: to, Reason: err.Error()})
		position = to
	}
	return nil
}

// errLength means that a batch with a wrong checksum does not end where its length says.
var errLength = errors.New("the length of the batch is wrong")

// hasBatchOrEndAt reports whether a batch seems to begin at a position, or the file ends there.
func (r *reader) hasBatchOrEndAt(position int64) bool {
	_, err := r.headAt(position)
	return err == nil || position == r.size
}

// emitBatch shows a batch, and its records if that is wanted.
func (d *dumper) emitBatch(r *reader, s *storedBatch, isValid bool, topic string) {
	b := describeBatch(s)
	b.Valid, b.Restored = isValid, r.isPatched(s.position, s.end)
	var whole []byte
	if d.options.Records || b.Control && s.end-s.position <= maxMarkerBytes {
		whole = r.readAll(s.position, s.end)
	}
	if b.Control && whole != nil {
		if kind, _, err := batch.ParseControl(whole); err == nil {
			b.ControlType = controlName(kind)
		}
	}
	d.emit(b)
	if !d.options.Records {
		return
	}
	var err error
	if s.magic == batch.Magic {
		err = d.emitRecords(whole, topic)
	} else {
		var list []Record
		list, err = oldRecords(whole)
		for i := range list {
			d.emit(&list[i])
		}
	}
	if err != nil && isValid { // a wrong checksum already explains the error
		d.emit(&Invalid{From: s.position, To: s.end, Reason: "the records cannot be read: " + err.Error()})
	}
}

// describeBatch returns what the header of a batch says.
func describeBatch(s *storedBatch) *Batch {
	b := &Batch{
		Position: s.position, Size: s.end - s.position, Magic: s.magic, BaseOffset: s.base, LastOffset: s.last, LeaderEpoch: s.epoch,
		Codec: s.codec().String(), TimestampType: "CreateTime", MaxTimestamp: s.maxTimestamp, CRC: s.crc,
		Count: 1, ProducerID: wire.NoProducerID, ProducerEpoch: -1, BaseSequence: wire.NoSequence, LastSequence: wire.NoSequence,
	}
	if s.attributes&8 != 0 {
		b.TimestampType = "LogAppendTime"
	}
	if s.magic == 0 {
		b.TimestampType = "none"
	}
	if s.magic != batch.Magic {
		// The message is compressed, and its header does not say how many records are in it.
		if s.base == noOffset {
			b.Count = -1
		}
		return b
	}
	h := s.header()
	b.Count, b.ProducerID, b.ProducerEpoch = h.Count(), h.ProducerID(), h.ProducerEpoch()
	b.BaseSequence, b.LastSequence = h.BaseSequence(), h.LastSequence()
	b.Transactional, b.Control = h.Transactional(), h.Control()
	if h.HasDeleteHorizon() {
		horizon := h.BaseTimestamp()
		b.DeleteHorizon = &horizon
	}
	return b
}

// controlName returns the name of a kind of control batches.
func controlName(kind batch.ControlType) string {
	names := map[batch.ControlType]string{
		batch.ControlAbort: "abort", batch.ControlCommit: "commit", batch.ControlLeaderChange: "leader-change", batch.ControlSnapshotBegin: "snapshot-begin",
		batch.ControlSnapshotEnd: "snapshot-end", batch.ControlKRaftVersion: "kraft-version", batch.ControlKRaftVoters: "kraft-voters",
	}
	if name := names[kind]; name != "" {
		return name
	}
	return "unknown"
}

// emitRecords shows the records of a batch of format 2.
func (d *dumper) emitRecords(whole batch.Header, topic string) error {
	plain, err := whole.Plain(nil, maxPlainBytes)
	if err != nil {
		return err
	}
	var r batch.Record
	it := whole.Iterate(plain)
	for it.Next(&r) && d.err == nil {
		item := &Record{Offset: r.Offset, Timestamp: r.Timestamp, Sequence: wire.NoSequence, Key: r.Key, Value: r.Value, Headers: r.Headers(nil)}
		if first := whole.BaseSequence(); first != wire.NoSequence {
			item.Sequence = batch.AddSequence(first, int32(r.Offset-whole.BaseOffset()))
		}
		if whole.Control() {
			item.Decoded = decode.Marker(r.Key, r.Value)
		} else {
			item.Decoded = decode.Record(topic, r.Key, r.Value)
		}
		d.emit(item)
	}
	return it.Err()
}
