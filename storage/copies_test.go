package storage

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// Three real logs with different segment sizes copy from each other, are cleaned and repaired, lose
// power, and are emptied. Any complete one may lead, and may leave the others out when it allows the
// removal of tombstones. Each complete log must show a read_committed consumer what was committed,
// and must have each leader epoch start no later than it did. COPIES_SEEDS sets the number of runs.
func TestRandomCopiesOfACompactedLog(t *testing.T) {
	seeds := 40
	if n, err := strconv.Atoi(os.Getenv("COPIES_SEEDS")); err == nil {
		seeds = n
	}
	counts := map[string]int{}
	for seed := range uint64(seeds) {
		p := newTestPartition(t, seed, counts)
		for range 500 {
			p.step()
		}
	}
	for _, what := range []string{"began again", "repaired", "inherited", "had a tombstone removed"} {
		if counts[what] == 0 {
			t.Errorf("no log %s, want that some did", what)
		}
	}
}

// testPartition is the replicas of a compacted partition, and what was written to it.
type testPartition struct {
	t        *testing.T
	seed     uint64
	random   *rand.Rand
	now      time.Time
	replicas [3]*testReplica
	leader   *testReplica
	epochs   []wire.EpochStart
	written  []writtenRecord // by offset
	trace    []string
	counts   map[string]int
}

type testReplica struct {
	*Log
	name         string
	fs           *vfs.Mem
	keeper       *testCheckpointStore
	options      Options
	hasOneSource bool
}

type writtenRecord struct {
	key, value        string // an empty value is a tombstone, and an empty key a marker
	producer          wire.ProducerID
	isOpen, isAborted bool
}

func newTestPartition(t *testing.T, seed uint64, counts map[string]int) *testPartition {
	p := &testPartition{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 38)), now: time.UnixMilli(1_000_000), epochs: []wire.EpochStart{{}}, counts: counts}
	for i := range p.replicas {
		r := &testReplica{name: fmt.Sprint("replica ", i), fs: testFS(t), keeper: &testCheckpointStore{}, options: Options{
			SegmentBytes: int32(1024 + 300*i), IndexInterval: 200, Compaction: &Compaction{MaxLag: time.Hour},
		}}
		p.replicas[i] = r
		p.open(r)
	}
	p.leader = p.replicas[0]
	return p
}

func (p *testPartition) fail(format string, args ...any) {
	p.t.Helper()
	p.t.Fatalf("broken: seed %d: %s\nlast steps:\n%s", p.seed, fmt.Sprintf(format, args...), strings.Join(p.trace[max(0, len(p.trace)-40):], "\n"))
}

func (p *testPartition) must(err error) {
	p.t.Helper()
	if err != nil {
		p.fail("%v", err)
	}
}

func (p *testPartition) open(r *testReplica) {
	config := testConfig(r.fs, r.keeper)
	config.Now = func() time.Time { return p.now }
	l, report, err := Open(config, r.options)
	if p.must(err); report.Suspect != "" {
		// A valid batch follows the lost ones. A follower then empties its log.
		p.must(errors.Join(l.TruncateFullyAndStartAt(0), l.ClearSuspect()))
	}
	r.Log, r.hasOneSource = l, false
}

func (p *testPartition) isComplete(r *testReplica) bool { return r.End() == p.leader.End() }

func (p *testPartition) step() {
	p.now = p.now.Add(time.Second)
	r, other := p.replicas[p.random.IntN(3)], p.replicas[p.random.IntN(3)]
	what := ""
	switch n := p.random.IntN(100); {
	case n < 25:
		what, r = "writes", p.leader
		p.write()
	case n < 60 && r != p.leader:
		what = "fetches"
		for n := 1 + p.random.IntN(4); n > 0; n-- {
			p.fetch(r)
		}
	case n < 60:
		return
	case n < 75:
		what = "cleans"
		if p.random.IntN(2) == 0 {
			p.must(r.Roll())
		}
		_, err := r.Clean(Cleaning{Limit: p.checkpoint(r), Keys: clean.NewOffsetMap([]int{100, 4096}[p.random.IntN(2)], clean.Seed{})})
		p.must(err)
	case n < 83:
		what, r = "allows removal, and asks "+other.name, p.leader
		r.AllowRemovalBelow(logcopy.RemovalOffset(r.Compacted(), slices.Values([]logcopy.Compaction{other.Compacted()}), r.End()))
	case n < 90 && r != other && p.isComplete(other):
		what = "repairs from " + other.name
		p.repair(r, other)
	case n < 94 && p.isComplete(r):
		what, p.leader = "leads", r
		p.must(r.BeginLeading())
		p.epochs = append(slices.DeleteFunc(p.epochs, func(e wire.EpochStart) bool { return e.Start == r.End() }), wire.EpochStart{Epoch: wire.LeaderEpoch(len(p.trace) + 1), Start: r.End()})
		r.AssignEpoch(p.epochs[len(p.epochs)-1].Epoch)
		for _, r := range p.replicas {
			r.hasOneSource = false
		}
	case n < 98 && r != p.leader:
		what = "loses power"
		r.fs = r.fs.Crash(p.random)
		p.open(r)
	case r != p.leader:
		what, r.fs, r.keeper = "is replaced", testFS(p.t), &testCheckpointStore{}
		p.open(r)
	}
	p.trace = append(p.trace, fmt.Sprintf("%s %s: end %d, %+v", r.name, what, r.End(), r.Compacted()))
	if p.isComplete(r) {
		p.check(r)
	}
}

func (p *testPartition) checkpoint(r *testReplica) wire.Offset {
	point, err := r.Checkpoint()
	p.must(err)
	r.keeper.kept.RecoveryPoint = point
	return point
}

// write appends records or a marker on the leader.
func (p *testPartition) write() {
	producer := wire.ProducerID(p.random.IntN(3)) - 1
	b := testBatch{idPlusOne: producer + 1, marker: []string{"commit", "abort"}[p.random.IntN(2)], timestamp: wire.Timestamp(p.now.UnixMilli())}
	h := batch.Header(b.encode())
	if producer == wire.NoProducerID || p.random.IntN(2) == 0 {
		var builder batch.Builder
		builder.Reset(batch.Template{Idempotent: producer != wire.NoProducerID, ProducerID: producer, Transactional: producer != wire.NoProducerID})
		for n := 1 + p.random.IntN(2); n > 0; n-- {
			w := writtenRecord{key: fmt.Sprint("key", p.random.IntN(8)), producer: producer, isOpen: producer != wire.NoProducerID}
			var value []byte
			if p.random.IntN(3) > 0 {
				value = fmt.Appendf(nil, "%0100d", len(p.written))
			}
			w.value = string(value)
			p.written = append(p.written, w)
			p.must(builder.Append(b.timestamp, []byte(w.key), value, nil))
		}
		var err error
		h, err = builder.Finish()
		p.must(err)
	} else {
		for i, w := range p.written {
			if w.isOpen && w.producer == producer {
				p.written[i].isOpen, p.written[i].isAborted = false, b.marker == "abort"
			}
		}
		p.written = append(p.written, writtenRecord{})
	}
	if _, code, err := p.leader.AppendAsLeader(Append{Batches: h, LeaderEpoch: p.epochs[len(p.epochs)-1].Epoch, Origin: FromCoordinator}); code != 0 || err != nil {
		p.fail("AppendAsLeader returned %v, %v; want no error", code, err)
	}
}

// fetch copies a few batches from the leader.
func (p *testPartition) fetch(r *testReplica) {
	var d logcopy.Description
	own := Receiver{r.Log}.State()
	own.HasOneSource = r.hasOneSource
	slice, _, err := Source{p.leader.Log}.Read(r.End(), 100+p.random.IntN(600), p.leader.End(), true, &d)
	p.must(err)
	defer slice.Release()
	b := make([]byte, slice.Len())
	_, err = slice.ReadInto(b)
	p.must(errors.Join(err, CheckCopied(b, r.End(), &d)))
	offer := logcopy.Offer{Comparison: logcopy.Compare(own.End, p.leader.EpochEndOffset), Source: &d, HasBatches: len(b) > 0}
	if offer.HasBatches {
		offer.FirstBatchStart, offer.FirstBatchLast = batch.Header(b).BaseOffset(), batch.Header(b).LastOffset()
	}
	decision := logcopy.Decide(own, offer)
	switch decision.Kind {
	case logcopy.Begin:
		r.hasOneSource = true
		p.counts["inherited"]++
	case logcopy.BeginAgain:
		p.counts["began again"]++
	case logcopy.Fail, logcopy.Wait:
		p.fail("%s got the decision %+v for the offer %+v", r.name, decision, offer)
	}
	p.must(Receiver{r.Log}.Apply(decision, b, &d))
	if p.random.IntN(2) == 0 {
		p.must(r.Sync())
	}
}

func (p *testPartition) repair(r, from *testReplica) {
	segments := r.currentSegments()
	if len(segments) < 2 {
		return
	}
	errRefused := errors.New("refused")
	_, err := r.Repair(segments[p.random.IntN(len(segments)-1)].Base, Repair{Limit: p.checkpoint(r), Copy: func(q Wanted) (Copied, error) {
		if from.CleanedTo() < q.CleanedTo {
			return Copied{}, errRefused
		}
		return Source{from.Log}.Copy(q, from.End())
	}})
	if !errors.Is(err, errRefused) && (!errors.Is(err, ErrUnfit) || from.CleanedTo() >= from.Compacted().RemovedBelow) {
		p.must(err)
		p.counts["repaired"]++
	}
}

// check compares a complete replica with what was written.
func (p *testPartition) check(r *testReplica) {
	stable := r.End()
	if first := slices.IndexFunc(p.written, func(w writtenRecord) bool { return w.isOpen }); first >= 0 {
		stable = wire.Offset(first)
	}
	if got := r.LastStableOffset(r.End()); got != stable {
		p.fail("%s has the last stable offset %d, want %d", r.name, got, stable)
	}
	want := map[string]string{}
	for _, w := range p.written[:stable] {
		if w.key != "" && !w.isAborted {
			want[w.key] = w.value
		}
	}
	got := readCommittedValues(p.t, r.Log, 100+p.random.IntN(2000))
	if len(got) < len(want) {
		p.counts["had a tombstone removed"]++
	}
	isDeleted := func(_, value string) bool { return value == "" }
	maps.DeleteFunc(got, isDeleted)
	if maps.DeleteFunc(want, isDeleted); !maps.Equal(got, want) {
		p.fail("%s shows a read_committed consumer %v, want %v", r.name, strings.ReplaceAll(fmt.Sprint(got), "0000000000", ""), strings.ReplaceAll(fmt.Sprint(want), "0000000000", ""))
	}
	for i, e := range p.epochs[1:] {
		if _, end := r.EpochEndOffset(p.epochs[i].Epoch); end > e.Start {
			p.fail("on %s, leader epoch %d ends at offset %d, but the next one started at %d", r.name, p.epochs[i].Epoch, end, e.Start)
		}
	}
	if p.random.IntN(10) == 0 {
		if damages, _ := verifyAll(p.t, r.Log); len(damages) > 0 {
			p.fail("%s has the corruption %v, want none", r.name, damages)
		}
	}
}
