package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/storage/wal/waltest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// numberedBatch returns a batch that differs from those with other numbers. size is the number of
// bytes after its header.
func numberedBatch(number, size int) []byte {
	b := make([]byte, batch.HeaderSize+size)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-batch.Overhead))
	b[16] = batch.Magic
	binary.BigEndian.PutUint64(b[35:], uint64(number)) // maximum timestamp
	binary.BigEndian.PutUint64(b[43:], 1<<64-1)        // no producer id
	for i := range size {
		b[batch.HeaderSize+i] = byte(number + i)
	}
	batch.Header(b).SetCRC()
	return b
}

// walMachine is a directory with a write-ahead log, and a simple model of what each log must
// contain.
type walMachine struct {
	fs         *vfs.Mem
	hooks      *hooked
	full       atomic.Bool // no room for segments and the write-ahead log
	disk       *Disk
	models     map[Replica]*walModel
	lastNumber int
	restored   int64
	// restoredCompressed is the part of restored from write-ahead logs with compressed groups.
	restoredCompressed int64
	// compresses says whether the next Open compresses the write-ahead log.
	compresses bool
	// history is printed after a failure, because another run with the same seed does not always
	// repeat the failure: the goroutines run in another order.
	history []string

	mu      sync.Mutex
	moved   *sync.Cond // signalled when a durable end has moved, or the directory went offline
	offline error
}

// walModel is what a log must contain. The batches below start were deleted, but stay in the model.
type walModel struct {
	batches     [][]byte    // each has one offset
	first       wire.Offset // the offset of the first element of batches
	start       wire.Offset // the start of the log, at or above the field first
	lowestStart wire.Offset // lowest possible start after a crash, since retention does not sync the new start
	options     storage.Options
}

// reset makes the model that of an empty log which starts at an offset.
func (m *walModel) reset(at wire.Offset) {
	m.batches, m.first, m.start, m.lowestStart = nil, at, at, at
}

func (m *walModel) end() wire.Offset { return m.first + wire.Offset(len(m.batches)) }

func (m *walMachine) open(t *rapid.T) {
	t.Helper()
	m.hooks = newHooked(m.fs)
	m.hooks.setHook(m.defaultHook)
	m.compresses = rapid.Bool().Draw(t, "compresses")
	hadCompressed := waltest.HasCompressedGroup(m.fs, "/d")
	d, report, err := Open(m.options(m.hooks))
	if err != nil {
		t.Fatal(err)
	}
	m.disk = d
	m.restored += report.Restored
	if hadCompressed {
		m.restoredCompressed += report.Restored
	}
}

// defaultHook is called before each operation, unless a test sets another hook. While full is set,
// it simulates a full disk.
func (m *walMachine) defaultHook(op vfs.Op, name string) error {
	if !m.full.Load() || !isWAL(name) && !isSegment(name) {
		return nil
	}
	switch {
	case op == vfs.OpCreate && isWAL(name):
		return syscall.ENOSPC
	case op == vfs.OpWrite && isSegment(name):
		return &vfs.Torn{Bytes: 40, Err: syscall.ENOSPC}
	}
	return nil
}

func (m *walMachine) options(fs vfs.FS) Options {
	return Options{
		Dir: "/d", FS: fs, BootID: func() string { return "boot-1" }, WALBytes: 64 << 10, WALFileBytes: 16 << 10, CheckpointInterval: time.Hour, RetentionInterval: time.Hour,
		MayCompressWAL: func() bool { return true }, CompressesWALAlways: m.compresses,
		LogOptions: func(r Replica) storage.Options {
			if model := m.models[r]; model != nil {
				return model.options
			}
			return storage.Options{}
		},
		OnDurable: func(wire.TopicIDPartition, wire.Offset) { m.mu.Lock(); m.moved.Broadcast(); m.mu.Unlock() },
		OnOffline: func(err error) { m.mu.Lock(); m.offline = err; m.moved.Broadcast(); m.mu.Unlock() },
	}
}

// waitDurable waits until everything that was appended is durable. It leaves out the logs with
// Options.Replicated: an append to such a log requests no sync.
func (m *walMachine) waitDurable(t *rapid.T) {
	deadline := time.Now().Add(time.Minute)
	defer time.AfterFunc(time.Minute, func() { m.mu.Lock(); m.moved.Broadcast(); m.mu.Unlock() }).Stop()
	m.mu.Lock()
	defer m.mu.Unlock()
	for r := range m.models {
		l := m.disk.Log(r.Key())
		for l.Durable() < l.End() && !m.models[r].options.Replicated {
			if m.offline != nil {
				t.Fatalf("the directory went offline (%v) while records wait to become durable; want it online", m.offline)
			}
			if !time.Now().Before(deadline) {
				t.Fatalf("after a minute, %v is durable up to %d, want %d", r, l.Durable(), l.End())
			}
			m.moved.Wait()
		}
	}
}

// check compares every log with its model.
func (m *walMachine) check(t *rapid.T) {
	t.Helper()
	for r, model := range m.models {
		l := m.disk.Log(r.Key())
		if l.Start() != model.start || l.End() != model.end() || l.Durable() > l.End() {
			t.Fatalf("%v: start %d, durable %d, end %d; want the model's %d to %d, and durable not above the end", r, l.Start(), l.Durable(), l.End(), model.start, model.end())
		}
		for o := l.Start(); o < l.End(); o++ {
			m.checkBatch(t, l, o, model.batches[o-model.first])
		}
	}
}

func (m *walMachine) checkBatch(t *rapid.T, l *storage.Log, o wire.Offset, want []byte) {
	t.Helper()
	s, code, err := l.Read(o, 1, l.End(), true)
	if err != nil || code != 0 {
		t.Fatalf("read from offset %d returned %v, %v; want a batch", o, code, err)
	}
	defer s.Release()
	got := make([]byte, s.Len())
	if _, err := s.ReadInto(got); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Fatalf("offset %d has batch %d, want %d", o, batch.Header(got).MaxTimestamp(), batch.Header(want).MaxTimestamp())
	}
}

// draw picks a replica, and returns it with its model and its log.
func (m *walMachine) draw(t *rapid.T) (Replica, *walModel, *storage.Log) {
	r := rapid.SampledFrom([]Replica{firstReplica, secondReplica}).Draw(t, "replica")
	m.history = append(m.history, fmt.Sprint(r.Partition, " ", m.models[r].start, " ", m.models[r].end()))
	return r, m.models[r], m.disk.Log(r.Key())
}

func (m *walMachine) append(t *rapid.T, model *walModel, l *storage.Log) {
	t.Helper()
	// On one processor, the write-ahead log would otherwise seldom run before the next power cut.
	for range rapid.IntRange(0, 20).Draw(t, "pauses") {
		runtime.Gosched()
	}
	m.lastNumber++
	size := rapid.IntRange(0, 700).Draw(t, "size")
	if model.options.SegmentBytes > 50_000 && rapid.IntRange(0, 9).Draw(t, "large") == 0 {
		size = rapid.IntRange(20_000, 50_000).Draw(t, "size")
	}
	b := numberedBatch(m.lastNumber, size)
	_, code, err := l.AppendAsLeader(storage.Append{Batches: b})
	if m.refused(err) {
		return
	}
	if code != 0 || err != nil {
		t.Fatalf("AppendAsLeader returned %v, %v; want success", code, err)
	}
	model.batches = append(model.batches, slices.Clone(b))
}

// refused reports whether an error is the expected one of a full disk.
func (m *walMachine) refused(err error) bool { return m.full.Load() && errors.Is(err, syscall.ENOSPC) }

// follow appends several batches at once, as a follower does.
func (m *walMachine) follow(t *rapid.T, model *walModel, l *storage.Log) {
	t.Helper()
	var all []byte
	var each [][]byte
	for i := range rapid.IntRange(1, 12).Draw(t, "batches") {
		m.lastNumber++
		b := numberedBatch(m.lastNumber, rapid.IntRange(0, 3000).Draw(t, "size"))
		batch.Header(b).SetBaseOffset(l.End() + wire.Offset(i))
		batch.Header(b).SetLeaderEpoch(0)
		all, each = append(all, b...), append(each, b)
	}
	before := l.End()
	_, code, err := l.AppendAsFollower(all)
	if err != nil && !m.refused(err) || code != 0 {
		t.Fatalf("AppendAsFollower returned %v, %v; want success", code, err)
	}
	model.batches = append(model.batches, each[:l.End()-before]...)
}

// promises has, for each log, the lowest and the highest end that it may have after a crash: its
// durable offset and its end from before the crash.
type promises struct{ durable, end map[Replica]wire.Offset }

// durableOffsets returns the durable offsets, and addEnds adds the log ends later. durableOffsets
// must be called before a crash is simulated. The logs stay in use, so more records may become
// durable right after the crash. A log may lack these records when it is opened again.
func (m *walMachine) durableOffsets() promises {
	p := promises{map[Replica]wire.Offset{}, map[Replica]wire.Offset{}}
	for r := range m.models {
		p.durable[r] = m.disk.Log(r.Key()).Durable()
	}
	return p
}

// addEnds adds the present log ends to p.
func (m *walMachine) addEnds(p promises) promises {
	for r := range m.models {
		p.end[r] = m.disk.Log(r.Key()).End()
	}
	return p
}

// afterPowerCut returns the file system as a power cut would leave it now.
func (m *walMachine) afterPowerCut(t *rapid.T) *vfs.Mem {
	return m.fs.Crash(rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)))
}

// crash cuts the power, so that data that was not synced may be lost. The power cut may come in the
// middle of a write to the write-ahead log.
func (m *walMachine) crash(t *rapid.T) {
	p := m.durableOffsets()
	after := m.afterPowerCut(t)
	p = m.addEnds(p)
	m.reopen(t, after)
	m.checkPromises(t, p)
}

// reopen closes the present directory, and opens it in the file system `after`.
func (m *walMachine) reopen(t *rapid.T, after *vfs.Mem) {
	m.full.Store(false)
	_ = m.disk.Close()
	m.mu.Lock()
	m.offline = nil
	m.mu.Unlock()
	m.fs = after
	m.open(t)
}

// checkPromises checks that each log has the records that were durable before the crash, and
// shortens the models to what the logs have.
func (m *walMachine) checkPromises(t *rapid.T, p promises) {
	t.Helper()
	for r, model := range m.models {
		l := m.disk.Log(r.Key())
		if l.End() < p.durable[r] {
			t.Fatalf("%v: log ends at %d after the crash, want at least %d, which was durable (suspect: %s)", r, l.End(), p.durable[r], l.Suspect())
		}
		if l.End() > p.end[r] {
			t.Fatalf("%v: log ends at %d after the crash, want at most %d, the end before it", r, l.End(), p.end[r])
		}
		if l.Suspect() != "" && p.durable[r] == p.end[r] {
			t.Fatalf("%v: suspect after the crash (%s); want it not suspect, since all records were durable", r, l.Suspect())
		}
		if l.Start() < model.lowestStart || l.Start() > model.start {
			t.Fatalf("%v: log starts at %d after the crash, want a start from %d to %d", r, l.Start(), model.lowestStart, model.start)
		}
		model.start, model.lowestStart = l.Start(), l.Start()
		if err := l.ClearSuspect(); err != nil {
			t.Fatal(err)
		}
		if l.End() < model.first {
			t.Fatalf("%v: log ends at %d, want at least its first offset, %d", r, l.End(), model.first)
		}
		model.batches = model.batches[:l.End()-model.first]
	}
	m.check(t)
}

// cutPowerDuring calls act, and cuts the power before one of its operations on the file system, or
// after act if it has too few operations. It returns the file system as the power cut leaves it.
func (m *walMachine) cutPowerDuring(t *rapid.T, act func()) (after *vfs.Mem) {
	operationsLeft := rapid.IntRange(1, 60).Draw(t, "operations")
	seed := rapid.Uint64().Draw(t, "seed")
	var mu sync.Mutex
	h := m.hooks
	h.setHook(func(op vfs.Op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		// A goroutine of the write-ahead log may still call this hook after it was replaced.
		if operationsLeft--; operationsLeft == 0 && after == nil {
			after = m.fs.Crash(rand.New(rand.NewPCG(seed, 0)))
		}
		return m.defaultHook(op, name)
	})
	act()
	h.setHook(m.defaultHook)
	mu.Lock()
	defer mu.Unlock()
	if after == nil {
		after = m.fs.Crash(rand.New(rand.NewPCG(seed, 0)))
	}
	return after
}

// crashDuringChange cuts the power while a log is being changed.
func (m *walMachine) crashDuringChange(t *rapid.T) {
	r, model, l := m.draw(t)
	p := m.addEnds(m.durableOffsets())
	what := rapid.SampledFrom([]string{"truncate", "startAnew", "deleteRecords", "checkpoint", "close", "roll"}).Draw(t, "what")
	m.history = append(m.history, what)
	oldStart, newStart := model.start, wire.Offset(-1) // newStart is set only by startAnew
	after := m.cutPowerDuring(t, func() {
		var err error
		switch what {
		case "truncate":
			to := wire.Offset(rapid.Int64Range(int64(model.start), int64(model.end())).Draw(t, "to"))
			if _, err = l.Truncate(to); err == nil {
				p.durable[r] = min(p.durable[r], to)
			}
		case "startAnew":
			newStart = model.end() + wire.Offset(rapid.IntRange(0, 3).Draw(t, "gap"))
			err = l.TruncateFullyAndStartAt(newStart)
		case "deleteRecords":
			to := wire.Offset(rapid.Int64Range(int64(model.start), int64(model.end())).Draw(t, "to"))
			_, err = l.SetLogStart(to)
			model.start = to
		case "checkpoint":
			_, err = l.Checkpoint()
		case "roll":
			for range 8 {
				m.append(t, model, l)
			}
			p = m.addEnds(p)
		case "close":
			err = m.disk.Close()
		}
		if err != nil && !m.refused(err) {
			t.Fatalf("%s returned %v, want no error, or that of a full disk", what, err)
		}
	})
	m.reopen(t, after)
	l = m.disk.Log(r.Key())
	// This is true if startAnew was complete before the power cut.
	if newStart >= 0 && l.Start() == newStart && l.End() == newStart {
		model.reset(newStart)
		p.durable[r], p.end[r] = newStart, newStart
		if err := l.ClearSuspect(); err != nil {
			t.Fatal(err)
		}
	}
	if what == "deleteRecords" {
		if l.Start() != model.start && (l.Start() < model.lowestStart || l.Start() > oldStart) {
			t.Fatalf("%v: log starts at %d after the crash; want the new start %d, or one from %d to the old start %d", r, l.Start(), model.start, model.lowestStart, oldStart)
		}
		model.start = l.Start()
	}
	m.checkPromises(t, p)
}

// crashInOpen cuts the power again while the directory is being opened.
func (m *walMachine) crashInOpen(t *rapid.T) {
	p := m.durableOffsets()
	after := m.afterPowerCut(t)
	p = m.addEnds(p)
	_ = m.disk.Close()
	m.full.Store(false)
	for range rapid.IntRange(1, 3).Draw(t, "times") {
		m.fs = after
		m.hooks = newHooked(m.fs)
		after = m.cutPowerDuring(t, func() {
			d, _, err := Open(m.options(m.hooks))
			if err != nil {
				t.Fatal(err)
			}
			m.disk = d
		})
		_ = m.disk.Close()
	}
	m.reopen(t, after)
	m.checkPromises(t, p)
}

// kill ends the process but not the machine, so that nothing is lost.
func (m *walMachine) kill(t *rapid.T) {
	p := m.addEnds(m.durableOffsets())
	m.hooks.setHook(func(vfs.Op, string) error { return errors.New("killed") })
	before := m.restored
	m.reopen(t, m.fs)
	if m.restored != before {
		t.Fatalf("%d bytes were restored after a kill, want none", m.restored-before)
	}
	for r, end := range p.end {
		if l := m.disk.Log(r.Key()); l.End() != end || l.Suspect() != "" {
			t.Fatalf("%v: log ends at %d after a kill, suspect %q; want the end %d, and not suspect", r, l.End(), l.Suspect(), end)
		}
	}
	m.checkPromises(t, p)
}

func (m *walMachine) actions() map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){
		"": m.check, // rapid calls the action without a name after each of the others
		"append": func(t *rapid.T) {
			_, model, l := m.draw(t)
			for range rapid.IntRange(1, 12).Draw(t, "batches") {
				m.append(t, model, l)
			}
		},
		// Each batch is durable before the next is appended. A log adds a small batch to the
		// write-ahead log if all batches before it are durable, and if the name of its segment is
		// durable too. So all small batches go through the write-ahead log, except the first one of
		// a segment.
		"trickle": func(t *rapid.T) {
			_, model, l := m.draw(t)
			for range rapid.IntRange(1, 30).Draw(t, "batches") {
				m.append(t, model, l)
				m.waitDurable(t)
			}
		},
		"settle": m.waitDurable,
		"truncate": func(t *rapid.T) {
			_, model, l := m.draw(t)
			to := wire.Offset(rapid.Int64Range(int64(model.start), int64(model.end())).Draw(t, "to"))
			if _, err := l.Truncate(to); m.refused(err) {
				return
			} else if err != nil {
				t.Fatal(err)
			}
			model.batches = model.batches[:to-model.first]
		},
		"startAnew": func(t *rapid.T) {
			_, model, l := m.draw(t)
			at := model.end() + wire.Offset(rapid.IntRange(0, 3).Draw(t, "gap"))
			if err := l.TruncateFullyAndStartAt(at); m.refused(err) {
				return
			} else if err != nil {
				t.Fatal(err)
			}
			model.reset(at)
		},
		"deleteRecords": func(t *rapid.T) {
			_, model, l := m.draw(t)
			to := wire.Offset(rapid.Int64Range(int64(model.start), int64(l.End())).Draw(t, "to"))
			if code, err := l.SetLogStart(to); code != 0 || err != nil {
				t.Fatalf("SetLogStart returned %v, %v; want success", code, err)
			}
			model.start, model.lowestStart = max(model.start, to), max(model.lowestStart, to)
		},
		"retain": func(t *rapid.T) {
			_, model, l := m.draw(t)
			if _, err := l.Retain(l.End()); err != nil {
				t.Fatal(err)
			}
			if l.Start() < model.start || l.Start() > l.End() {
				t.Fatalf("log starts at %d after Retain, want a start from %d to %d", l.Start(), model.start, l.End())
			}
			model.start = l.Start()
		},
		"follow": func(t *rapid.T) {
			_, model, l := m.draw(t)
			m.follow(t, model, l)
		},
		"durability": func(t *rapid.T) {
			_, model, l := m.draw(t)
			model.options.Replicated = !model.options.Replicated
			if err := l.SetOptions(model.options); err != nil {
				t.Fatal(err)
			}
		},
		"full": func(t *rapid.T) { m.full.Store(!m.full.Load()) },
		"checkpoint": func(t *rapid.T) {
			_, _, l := m.draw(t)
			if _, err := l.Checkpoint(); err != nil {
				t.Fatal(err)
			}
		},
		"deleteAndAdd": func(t *rapid.T) {
			r, model, _ := m.draw(t)
			if err := m.disk.Delete(r.Key()); err != nil {
				t.Fatal(err)
			}
			deadline := time.Now().Add(time.Minute)
			for err := m.disk.Add(r); err != nil; err = m.disk.Add(r) {
				if !m.refused(err) || time.Now().After(deadline) {
					t.Fatal(err)
				}
				m.full.Store(false)
			}
			model.reset(0)
		},
		"restart": func(t *rapid.T) {
			if err := m.disk.Close(); err != nil {
				t.Fatal(err)
			}
			m.full.Store(false)
			m.open(t)
		},
		"crash":             m.crash,
		"crashDuringChange": m.crashDuringChange,
		"crashInOpen":       m.crashInOpen,
		"kill":              m.kill,
	}
}

// After a power cut at any moment, the logs have all records that the write-ahead log made durable.
// Records that were truncated or deleted do not come back: at the offset of such a record, the log
// has the record that was appended there later, or none.
func TestWALAgainstModel(t *testing.T) {
	var restored, restoredCompressed int64
	rapid.Check(t, func(t *rapid.T) {
		m := &walMachine{fs: vfs.NewMem(), models: map[Replica]*walModel{
			firstReplica:  {options: storage.Options{SegmentBytes: 6000, RetentionAge: storage.Unlimited}},
			secondReplica: {options: storage.Options{SegmentBytes: 60_000, RetentionAge: storage.Unlimited, RetentionBytes: 100_000}},
		}}
		m.moved = sync.NewCond(&m.mu)
		if err := m.fs.Mkdir("/d"); err != nil {
			t.Fatal(err)
		}
		if err := m.fs.SyncDir("/"); err != nil {
			t.Fatal(err)
		}
		m.open(t)
		if err := m.disk.Add(firstReplica, secondReplica); err != nil {
			t.Fatal(err)
		}
		actions := m.actions()
		for name, act := range actions {
			actions[name] = func(t *rapid.T) {
				defer func() {
					if t.Failed() {
						fmt.Println(m.history)
					}
				}()
				if name != "" {
					m.history = append(m.history, name)
				}
				act(t)
			}
		}
		// Repeat runs about 30 actions by default, too few to fill files and to reuse them.
		for range 5 {
			t.Repeat(actions)
		}
		if err := m.disk.Close(); err != nil {
			t.Fatal(err)
		}
		restored += m.restored
		restoredCompressed += m.restoredCompressed
	})
	if restoredCompressed == 0 || restored == restoredCompressed {
		t.Fatalf("%d bytes were restored, %d of them beside compressed groups; want some of each, or the test checks nothing", restored, restoredCompressed)
	}
}
