package batch

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// FirstAtOrAfter returns the offset and the time of the first record of h with an offset >=
// minOffset and a time >= timestamp. found is false if there is none. h must have the whole batch,
// and not only its header. If the largest time in the header is too low, nothing is decompressed.
// If the uncompressed records have more than limit bytes, they are decompressed in pieces.
func FirstAtOrAfter(h Header, timestamp wire.Timestamp, minOffset wire.Offset, limit int) (o wire.Offset, t wire.Timestamp, found bool, err error) {
	if h.MaxTimestamp() < timestamp || h.LastOffset() < minOffset {
		return 0, 0, false, nil
	}
	err = h.forEachTime(limit, func(offset wire.Offset, recordTime wire.Timestamp) bool {
		if offset >= minOffset && recordTime >= timestamp {
			o, t, found = offset, recordTime, true
		}
		return !found
	})
	return o, t, found, err
}

// MaxTimestampRecord returns the offset and the time of the first record of h that has the largest
// time. found is false if no record has a time. h must have the whole batch, and not only its
// header. limit has the same meaning as in [FirstAtOrAfter].
func MaxTimestampRecord(h Header, limit int) (o wire.Offset, t wire.Timestamp, found bool, err error) {
	t = wire.NoTimestamp
	err = h.forEachTime(limit, func(offset wire.Offset, recordTime wire.Timestamp) bool {
		if recordTime > t {
			o, t, found = offset, recordTime, true
		}
		return true
	})
	return o, t, found, err
}

// forEachTime calls visit with the offset and the time of each record of h, until visit returns
// false. Producers may send batches of any uncompressed size. So forEachTime reads the records in
// pieces if they have more than limit bytes.
func (h Header) forEachTime(limit int, visit func(o wire.Offset, t wire.Timestamp) bool) error {
	return h.eachRecord(limit, Selection{}, func(r *Record) bool { return visit(r.Offset, r.Timestamp) })
}

// forEachRecord calls visit with each record of h, until visit returns false. The bytes of the
// records must not be used after forEachRecord has returned, since their buffer may then be used
// for other batches.
func (h Header) forEachRecord(limit int, visit func(r *Record) bool) error {
	plain := h.Records()
	if h.Codec() != compress.None {
		buffer := borrowScratch()
		defer buffer.release()
		var err error
		if plain, err = buffer.decompress(plain, h.Codec(), limit); err != nil {
			return err
		}
	}
	var r Record
	it := h.Iterate(plain)
	for it.Next(&r) {
		if !visit(&r) {
			return nil
		}
	}
	return it.Err()
}
