package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"hash"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// digest identifies a run of batches by their headers. These have the offsets, the leader epoch, the
// times and the checksum of the records, which each reader has checked.
type digest struct {
	hash hash.Hash
	end  logcopy.Position // of the last batch
}

func newDigest() *digest { return &digest{hash: sha256.New()} }

// add adds the batches that begin below an offset.
func (d *digest) add(batches []byte, below wire.Offset) {
	for len(batches) > 0 && batch.Header(batches).BaseOffset() < below {
		h := batch.Header(batches)
		d.hash.Write(h[:batch.HeaderSize])
		d.end = logcopy.Position{Offset: h.NextOffset(), LastEpoch: h.LeaderEpoch()}
		batches = batches[h.Size():]
	}
}

// matches reports whether both have the same batches, and at least one.
func (d *digest) matches(other *digest) bool {
	return d.end.Offset > 0 && bytes.Equal(d.hash.Sum(nil), other.hash.Sum(nil))
}

// digestOfFiles reads the batches of a log's own files that have offsets in [from, to).
func digestOfFiles(ctx context.Context, log *storage.Log, from, to wire.Offset) (_ *digest, err error) {
	d := newDigest()
	var batches []byte
	for from < to && ctx.Err() == nil {
		batches, err = storage.Source{Log: log}.Append(batches[:0], from, portionBytes, log.End(), new(logcopy.Description))
		if err != nil {
			return nil, err
		}
		d.add(batches, to)
		if d.end.Offset <= from {
			break
		}
		from = d.end.Offset
	}
	return d, ctx.Err()
}

// digestOfRow reads the batches of a row that have offsets in [from, to).
func digestOfRow(ctx context.Context, b *bucket.Bucket, p *bucket.Point, row bucket.Row, from, to wire.Offset) (*digest, error) {
	if to <= row.Chain.End.Offset { // terabytes may follow
		row.Chain.End.Offset = to
		row = withoutPacks(row)
	}
	d := newDigest()
	visit := func(batches []byte) error {
		d.add(batches, to)
		return nil
	}
	_, err := b.ReadAround(ctx, p, []bucket.Log{{Row: &row, From: from, Visit: visit}}, nil)
	return d, err
}

// withoutPacks returns a row that ends with its pieces.
func withoutPacks(r bucket.Row) bucket.Row {
	if r.Chain.ID != 0 {
		r.End, r.PacksFrom = r.Chain.End, 0
	}
	return r
}

// tierRow returns a row with the tiered records of a log. It has no chain if there are none.
func tierRow(id wire.TopicIDPartition, log *storage.Log) (bucket.Row, error) {
	t := log.Tiers().Remote()
	if t == nil {
		return bucket.Row{Partition: id}, nil
	}
	place, err := bucket.DecodePlace(t.Place)
	chain := place.AsChain(t.Start, logcopy.Position{Offset: t.End, LastEpoch: log.EpochAt(t.End - 1)})
	return bucket.Row{Partition: id, Chain: chain, End: chain.End, IsTiered: true}, err
}
