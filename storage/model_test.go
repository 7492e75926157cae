package storage

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// model is the log in its simplest form: a list of batches. The real log must behave like the
// model.
type model struct {
	batches []batch.Header
	start   wire.Offset
	end     wire.Offset
}

// cut is the simple form of Truncate. It does not change start.
func (m *model) cut(to wire.Offset) {
	if to >= m.end {
		return
	}
	for n := len(m.batches); n > 0 && m.batches[n-1].LastOffset() >= to; n-- {
		to = min(to, m.batches[n-1].BaseOffset())
		m.batches = m.batches[:n-1]
	}
	m.end = to
}

// bytes returns the batches below upTo, starting with the batch that holds the offset `from`.
func (m *model) bytes(from, upTo wire.Offset) []byte {
	var all []byte
	for _, h := range m.batches {
		if h.LastOffset() >= from && h.LastOffset() < upTo {
			all = append(all, h...)
		}
	}
	return all
}

// epochEndOffset is the simple form of EpochEndOffset.
func (m *model) epochEndOffset(epoch wire.LeaderEpoch) (wire.LeaderEpoch, wire.Offset) {
	found, latest := wire.NoLeaderEpoch, wire.NoLeaderEpoch
	for _, h := range m.batches {
		if h.LastOffset() < m.start {
			continue
		}
		if latest = h.LeaderEpoch(); latest > epoch {
			if found == wire.NoLeaderEpoch {
				return epoch, max(h.BaseOffset(), m.start)
			}
			return found, h.BaseOffset()
		}
		found = latest
	}
	if latest < epoch {
		return wire.NoLeaderEpoch, noOffset
	}
	return found, m.end
}

// machine has the real log, the model, and the state of three producers. Its actions change log and
// model in the same way, and compare them.
type machine struct {
	fs     *vfs.Mem
	keeper *testCheckpointStore
	log    *Log
	model
	epoch    wire.LeaderEpoch // also the epoch of all producers
	sequence [3]wire.Sequence // next sequence of each producer
	open     [3]bool          // whether each producer has an open transaction
	options  Options
	now      wire.Timestamp // timestamp of the newest record
}

// noError fails the test if err is not nil.
func (m *machine) noError(t *rapid.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (m *machine) reopen(t *rapid.T) OpenReport {
	t.Helper()
	l, r, err := Open(testConfig(m.fs, m.keeper), m.options)
	m.noError(t, err)
	m.log = l
	return r
}

// check compares the offsets and all records of the log with the model.
func (m *machine) check(t *rapid.T) {
	t.Helper()
	l := m.log
	if l.Start() != m.start || l.End() != m.end || l.Durable() < l.Start() || l.Durable() > l.End() {
		t.Fatalf("log has start %d, durable %d and end %d; want the model's %d to %d, and durable between them", l.Start(), l.Durable(), l.End(), m.start, m.end)
	}
	m.compare(t, m.start, m.end, 1<<20)
}

// compare reads the records in [from, upTo), at most maxBytes at once, and compares them with the
// model.
func (m *machine) compare(t *rapid.T, from, upTo wire.Offset, maxBytes int) {
	t.Helper()
	want := m.bytes(from, upTo)
	var got []byte
	for o := from; o < upTo; {
		s, code, err := m.log.Read(o, maxBytes, upTo, true)
		if err != nil || code != 0 {
			t.Fatalf("read from %d: %v, %v; want no error", o, code, err)
		}
		if s.Len() == 0 {
			break
		}
		b := make([]byte, s.Len())
		_, err = s.ReadInto(b)
		s.Release()
		m.noError(t, err)
		if first := batch.Header(b).Size(); len(b) > maxBytes && len(b) != first {
			t.Fatalf("read of at most %d bytes returned %d; want no more, unless it is one batch", maxBytes, len(b))
		}
		got = append(got, b...)
		for len(b) > 0 {
			h, rest, err := batch.Next(b)
			m.noError(t, err)
			o, b = h.NextOffset(), rest
		}
	}
	if !bytes.Equal(got, want) {
		t.Fatalf("reads of [%d, %d), at most %d bytes each, returned %d bytes, want the model's %d; the first difference is at byte %d", from, upTo, maxBytes, len(got), len(want), firstDifference(got, want))
	}
}

func (m *machine) addBatches(b []byte) {
	for len(b) > 0 {
		h, rest, _ := batch.Next(b)
		m.batches = append(m.batches, slices.Clone(h))
		m.end, b = h.NextOffset(), rest
	}
}

// startEpoch begins a new leader epoch. The producers begin a new epoch too, with sequence 0. So
// the test need not know which of their earlier batches the log still has after a truncation or
// power cut, and which sequence would come next.
func (m *machine) startEpoch() {
	m.epoch++
	for i := range m.sequence {
		m.sequence[i], m.open[i] = 0, false
	}
}

func (m *machine) actions() map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){
		"": m.check, // rapid calls the action without a name after each of the others
		"append": func(t *rapid.T) {
			m.now++
			var all []byte
			for range rapid.IntRange(1, 3).Draw(t, "batches") {
				// A timestamp may be older than those before it: a producer that copies old records
				// gives them old timestamps.
				all = append(all, testBatch{
					records: rapid.Int32Range(1, 4).Draw(t, "count"), valueBytes: rapid.IntRange(0, 300).Draw(t, "size"),
					timestamp: wire.Timestamp(rapid.Int64Range(1, int64(m.now)).Draw(t, "timestamp")),
				}.encode()...)
			}
			_, code, err := m.log.AppendAsLeader(Append{Batches: all, LeaderEpoch: m.epoch})
			if err != nil || code != 0 {
				t.Fatalf("AppendAsLeader returned %v, %v; want no error", code, err)
			}
			m.addBatches(all)
		},
		"produce": func(t *rapid.T) {
			i := rapid.IntRange(0, 2).Draw(t, "producer")
			m.now++
			b := testBatch{
				idPlusOne: wire.ProducerID(i + 1), epoch: wire.ProducerEpoch(m.epoch), sequence: m.sequence[i], timestamp: m.now, transactional: i > 0,
				records: rapid.Int32Range(1, 3).Draw(t, "count"),
			}
			if m.open[i] && rapid.Bool().Draw(t, "end") {
				b.marker, b.records = rapid.SampledFrom([]string{"commit", "abort"}).Draw(t, "kind"), 1
				m.open[i] = false
			} else {
				m.sequence[i] += wire.Sequence(b.records)
				m.open[i] = i > 0
			}
			raw := b.encode()
			_, code, err := m.log.AppendAsLeader(Append{Batches: raw, LeaderEpoch: m.epoch, Origin: originOf(b)})
			if err != nil || code != 0 {
				t.Fatalf("append of producer %d with sequence %d returned %v, %v; want no error", i, b.sequence, code, err)
			}
			m.addBatches(raw)
		},
		"read": func(t *rapid.T) {
			from := wire.Offset(rapid.Int64Range(int64(m.start), int64(m.end)).Draw(t, "from"))
			upTo := wire.Offset(rapid.Int64Range(int64(from), int64(m.end)).Draw(t, "upTo"))
			m.compare(t, from, upTo, rapid.IntRange(1, 3000).Draw(t, "max"))
		},
		"epochs": func(t *rapid.T) {
			// If all records were deleted, the log may still know their last epoch. The model does
			// not know it.
			if n := len(m.batches); n == 0 || m.batches[n-1].LastOffset() < m.start {
				return
			}
			e := wire.LeaderEpoch(rapid.Int32Range(0, int32(m.epoch)+1).Draw(t, "epoch"))
			gotEpoch, gotEnd := m.log.EpochEndOffset(e)
			if wantEpoch, wantEnd := m.epochEndOffset(e); gotEpoch != wantEpoch || gotEnd != wantEnd {
				t.Fatalf("EpochEndOffset(%d) returned %d, %d; want the model's %d, %d", e, gotEpoch, gotEnd, wantEpoch, wantEnd)
			}
		},
		"time": func(t *rapid.T) {
			at := wire.Timestamp(rapid.Int64Range(0, int64(m.now)+1).Draw(t, "time"))
			from := wire.Offset(rapid.Int64Range(0, int64(m.end)).Draw(t, "from"))
			s, err := m.log.BatchAtTimestamp(at, from)
			m.noError(t, err)
			defer s.Release()
			got := make([]byte, s.Len())
			_, err = s.ReadInto(got)
			m.noError(t, err)
			i := slices.IndexFunc(m.batches, func(h batch.Header) bool { return h.LastOffset() >= max(m.start, from) && h.MaxTimestamp() >= at })
			if i < 0 && len(got) > 0 || i >= 0 && !bytes.Equal(got, m.batches[i]) {
				t.Fatalf("BatchAtTimestamp(%d, %d) returned %d bytes, want the model's batch %d (-1: none)", at, from, len(got), i)
			}
		},
		"newLeader": func(*rapid.T) { m.startEpoch() },
		"sync": func(t *rapid.T) {
			m.noError(t, m.log.Sync())
			if m.log.Durable() != m.end {
				t.Fatalf("after a sync, records are durable up to %d; want %d", m.log.Durable(), m.end)
			}
		},
		"checkpoint": func(t *rapid.T) {
			p, err := m.log.Checkpoint()
			m.noError(t, err)
			m.keeper.kept.RecoveryPoint = p
		},
		"truncate": func(t *rapid.T) {
			to := wire.Offset(rapid.Int64Range(max(0, int64(m.start)-5), int64(m.end)).Draw(t, "to"))
			belowStart := to < m.start
			m.cut(to)
			end, err := m.log.Truncate(to)
			m.noError(t, err)
			if belowStart && end == to {
				// If a batch has records on both sides of `to`, the model has cut off the whole
				// batch, and ends where the batch began. But the log may have lost this batch
				// before: its segment was deleted, or a power cut came before its sync. In that
				// case the log ends at `to`.
				m.end = to
			}
			if m.end < m.start {
				m.start = m.end // `to` was below the start, or a batch with records on both sides of the start was cut off
			}
			if end != m.end {
				t.Fatalf("Truncate returned %d; want the model's end %d", end, m.end)
			}
			m.startEpoch()
			if m.log.Start() != m.start {
				t.Fatalf("log starts at %d; want the model's start %d", m.log.Start(), m.start)
			}
		},
		"deleteRecords": func(t *rapid.T) {
			to := wire.Offset(rapid.Int64Range(int64(m.start), int64(m.end)).Draw(t, "to"))
			code, err := m.log.SetLogStart(to)
			if err != nil || code != 0 {
				t.Fatalf("SetLogStart(%d) returned %v, %v; want no error", to, code, err)
			}
			m.start = to
		},
		"restart": func(t *rapid.T) {
			producers := m.log.ActiveProducers()
			m.noError(t, m.log.Close())
			m.keeper.kept.RecoveryPoint, m.keeper.kept.Clean = m.end, true
			r := m.reopen(t)
			m.keeper.kept.Clean = false
			if r.BytesRead != 0 || r.Suspect != "" {
				t.Fatalf("opened after a clean stop with %+v; want nothing read, and not suspect", r)
			}
			m.sameProducers(t, producers)
		},
		"kill": func(t *rapid.T) {
			producers, noted := m.log.ActiveProducers(), m.keeper.kept.Noted
			m.log.Abandon()
			r := m.reopen(t)
			if r.BytesCut != 0 || r.Suspect != "" {
				t.Fatalf("opened after a kill with %+v; want nothing cut, and not suspect (offset noted as durable: %d)", r, noted)
			}
			m.sameProducers(t, producers)
		},
		"powerCut": m.powerCut,
	}
}

// sameProducers fails the test if the log has other producers than want.
func (m *machine) sameProducers(t *rapid.T, want []Producer) {
	t.Helper()
	if got := m.log.ActiveProducers(); !reflect.DeepEqual(got, want) {
		t.Fatalf("producers are %+v after a restart, want %+v", got, want)
	}
}

// powerCut simulates a power cut, which loses what was not synced. The log must then be a prefix of
// the model, with all records that were durable. A second recovery must have the same result as the
// first.
func (m *machine) powerCut(t *rapid.T) {
	durable := m.log.Durable()
	m.log.Abandon()
	m.fs = m.fs.Crash(rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)))
	first := m.reopen(t)
	if m.log.End() < durable {
		t.Fatalf("log ends at %d after a power loss; want at least %d, which was durable (%+v)", m.log.End(), durable, first)
	}
	m.cut(m.log.End())
	if m.end < m.start {
		m.end, m.batches = m.start, nil // the batches that survived are all below the start
	}
	if m.end != m.log.End() {
		t.Fatalf("log ends at %d, within a batch; want the model's end %d", m.log.End(), m.end)
	}
	m.startEpoch()
	m.check(t)
	producers := m.log.ActiveProducers()
	m.log.Abandon()
	second := m.reopen(t)
	if second.BytesCut != 0 || second.Suspect != first.Suspect {
		t.Fatalf("first recovery returned %+v, second %+v; want that the second cuts nothing, and agrees whether the log is suspect", first, second)
	}
	m.sameProducers(t, producers)
	m.check(t)
	m.noError(t, m.log.ClearSuspect())
}

func TestLogAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &machine{fs: vfs.NewMem(), keeper: &testCheckpointStore{}, options: Options{
			SegmentBytes: 4500, IndexInterval: rapid.Int32Range(1, 600).Draw(t, "interval"), RetentionAge: Unlimited,
			ProducerIDExpiration: 1 << 60,
		}}
		m.noError(t, m.fs.Mkdir("/data"))
		m.noError(t, m.fs.SyncDir("/"))
		m.reopen(t)
		t.Repeat(m.actions())
	})
}
