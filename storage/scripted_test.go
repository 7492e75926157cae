package storage

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// These methods let a test write the history of each replica by hand. Transactions are those of
// producer 0.

// scriptedPartition returns three empty replicas.
func scriptedPartition(t *testing.T) (p *testPartition, a, b, c *testReplica) {
	p = newTestPartition(t, 1, map[string]int{})
	return p, p.replicas[0], p.replicas[1], p.replicas[2]
}

// put appends a record whose value has the given size.
func (p *testPartition) put(r *testReplica, epoch wire.LeaderEpoch, isTransactional bool, key string, size int) {
	var b batch.Builder
	b.Reset(batch.Template{Idempotent: isTransactional, Transactional: isTransactional})
	p.must(b.Append(wire.Timestamp(p.now.UnixMilli()), []byte(key), fmt.Appendf(nil, "%0*d", size, 1), nil))
	h, err := b.Finish()
	p.must(err)
	p.appendBatch(r, epoch, h)
}

func (p *testPartition) mark(r *testReplica, marker string) {
	p.appendBatch(r, 0, testBatch{idPlusOne: 1, marker: marker, timestamp: wire.Timestamp(p.now.UnixMilli())}.encode())
}

func (p *testPartition) appendBatch(r *testReplica, epoch wire.LeaderEpoch, h []byte) {
	if _, code, err := r.AppendAsLeader(Append{Batches: h, LeaderEpoch: epoch, Origin: FromCoordinator}); code != 0 || err != nil {
		p.fail("AppendAsLeader returned %v, %v; want no error", code, err)
	}
}

// cleanAll seals the active segment, and cleans the whole log.
func (p *testPartition) cleanAll(r *testReplica) {
	p.must(r.Roll())
	_, err := r.Clean(Cleaning{Limit: p.checkpoint(r), Keys: clean.NewOffsetMap(4096, clean.Seed{})})
	p.must(err)
}

// repairAt replaces the segment that starts at an offset.
func (p *testPartition) repairAt(r, from *testReplica, base wire.Offset) error {
	_, err := r.Repair(base, Repair{Limit: p.checkpoint(r), Copy: func(q Wanted) (Copied, error) { return Source{from.Log}.Copy(q, from.End()) }})
	return err
}
