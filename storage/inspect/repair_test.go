package inspect

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// openTestRepair opens a repair of the directory /d.
func openTestRepair(t testing.TB, fsys vfs.FS) *Repair {
	t.Helper()
	r := &Repair{fsys: fsys, freeBytes: func(string) (int64, error) { return 1 << 40, nil }, random: rand.NewChaCha8([32]byte{1})}
	if err := r.open("/d"); err != nil {
		r.Close()
		t.Fatal(err)
	}
	return r
}

// repairAll repairs all that it can, and returns the plans. The files of the log directory itself
// are repaired too.
func repairAll(t testing.TB, fsys vfs.FS, cut bool) []*Plan {
	t.Helper()
	r := openTestRepair(t, fsys)
	defer r.Close()
	plans, _, err := r.Plan(nil, CheckOptions{})
	if err != nil {
		t.Fatal(err)
	}
	err = r.Run(plans, cut, func(Repaired) {})
	if errors.Is(err, ErrDamageLeft) && slices.ContainsFunc(plans, (*Plan).CompletesCompaction) {
		// The partition could not be checked before its last repair was completed.
		if plans, _, err = r.Plan(nil, CheckOptions{}); err == nil {
			err = r.Run(plans, cut, func(Repaired) {})
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return plans
}

// consume returns the records that a consumer gets from a node that starts in a directory. If
// committed is set, the consumer uses read_committed, and drops aborted transactions as Kafka's
// consumer does.
func consume(t testing.TB, fsys *vfs.Mem, committed bool) map[wire.Offset]string {
	t.Helper()
	n := &node{fs: fsys.Copy()}
	n.now.Store(5000)
	n.start(t)
	defer n.stop(t)
	records := map[wire.Offset]string{}
	end := n.log.End()
	if committed {
		end = n.log.LastStableOffset(end)
	}
	for next := n.log.Start(); next < end; {
		s, _, err := n.log.Read(next, 1<<20, end, true)
		b := make([]byte, s.Len())
		_, rerr := s.ReadInto(b)
		if committed && err == nil && len(b) == 0 {
			// An open transaction has begun with a record that is lost. So the last stable offset
			// is in the middle of the empty batch that the repair wrote there, and Read does not
			// return that batch.
			break
		}
		if err != nil || rerr != nil || len(b) == 0 {
			t.Fatalf("read at offset %d: %d bytes, %v, %v; want batches", next, len(b), err, rerr)
		}
		s.Release()
		aborted, err := n.log.AbortedTransactions(next, end)
		if err != nil {
			t.Fatal(err)
		}
		drops := map[wire.ProducerID]bool{}
		for len(b) > 0 {
			h, rest, err := batch.Next(b)
			if err != nil {
				t.Fatal(err)
			}
			for _, a := range aborted {
				if committed && a.FirstOffset <= h.LastOffset() {
					drops[a.ProducerID] = true
				}
			}
			aborted = slices.DeleteFunc(aborted, func(a segment.AbortedTransaction) bool { return a.FirstOffset <= h.LastOffset() })
			b, next = rest, h.NextOffset()
			if h.Control() {
				if kind, _, err := batch.ParseControl(h); err == nil && kind == batch.ControlAbort {
					delete(drops, h.ProducerID())
				}
				continue
			}
			if h.Transactional() && drops[h.ProducerID()] {
				continue
			}
			plain, err := h.Plain(nil, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			var r batch.Record
			for it := h.Iterate(plain); it.Next(&r); {
				records[r.Offset] = fmt.Sprintf("%s=%s", r.Key, r.Value)
			}
		}
	}
	return records
}

// without returns the records that are not in a lost range.
func without(records map[wire.Offset]string, lost []LostRange) map[wire.Offset]string {
	out := maps.Clone(records)
	maps.DeleteFunc(out, func(o wire.Offset, _ string) bool {
		return slices.ContainsFunc(lost, func(l LostRange) bool { return l.From <= o && o < l.To })
	})
	return out
}

// mustBeRepaired fails the test if a check finds damage. It also starts a node, and fails if the
// node finds the log suspect for another reason than the repair, or if the log does not end at the
// offset `end`.
func mustBeRepaired(t testing.TB, fsys *vfs.Mem, end wire.Offset) {
	t.Helper()
	found, _ := checkPath(t, fsys, "/d")
	if damage := damageIn(found); len(damage) > 0 {
		t.Fatalf("after the repair, the check found %+v; want no corruption", damage)
	}
	n := &node{fs: fsys.Copy()}
	n.now.Store(5000)
	r := n.start(t).Replicas[orders.Key()]
	defer n.stop(t)
	if r.Suspect != "" && format.KindOfReason(r.Suspect) != format.Repaired {
		t.Fatalf("after the repair, the node finds the log suspect: %s", r.Suspect)
	}
	if n.log.End() != end {
		t.Fatalf("after the repair, the log ends at offset %d; want %d", n.log.End(), end)
	}
	n.epoch = 9
	n.append(t, batch.Template{}, 1, storage.FromClient)
}

// Whatever is damaged, a repair keeps all other records at their offsets, and the log still ends at
// the same offset.
func TestRepairKeepsAllOtherRecords(t *testing.T) {
	_, size := uniformLog(t, 1, true)
	for _, c := range []struct {
		name   string
		killed bool
		damage func(t *testing.T, fsys *vfs.Mem)
		lost   string
	}{
		{"a byte of a record", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 3*size+80, 0xee) }, "3-4"},
		{"the first batch", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 80, 0xee) }, "0-1"},
		{"two places", false, func(t *testing.T, m *vfs.Mem) {
			overwrite(t, m, segment0, 3*size+80, 0xee)
			overwrite(t, m, segment1, size+80, 0xee)
		}, "3-4 12-13"},
		{"zeros over the ends of two batches", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 4*size-10, make([]byte, 100)...) }, "3-5"},
		{"a lower offset", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 4*size+7, 1) }, "4-5"},
		{"a higher offset", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 4*size+7, 200) }, "4-5"},
		{"a higher offset at the end of a segment", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 10*size+7, 200) }, "10-11"},
		{"a higher offset at the end of the log", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment1, 3*size+7, 200) }, "14-15"},
		{"the last batch", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment1, 3*size+80, 200) }, "14-15"},
		{"another leader epoch", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, segment0, 4*size+15, 7) }, ""},
		{"a segment that was cut", false, func(t *testing.T, m *vfs.Mem) { resize(t, m, segment0, 7*size-1) }, "6-11"},
		{"a segment that is gone", false, func(t *testing.T, m *vfs.Mem) { remove(t, m, segment1) }, "11-15"},
		{"the first segment is gone", false, func(t *testing.T, m *vfs.Mem) { remove(t, m, segment0) }, "0-11"},
		{"all segments are gone", false, func(t *testing.T, m *vfs.Mem) { remove(t, m, segment0); remove(t, m, segment1) }, "0-15"},
		{"the directory is gone", false, func(t *testing.T, m *vfs.Mem) { remove(t, m, "/d/orders-0") }, "0-15"},
		{"an interrupted compaction of two segments", false, func(t *testing.T, m *vfs.Mem) {
			var merged []byte
			for _, name := range []string{segment0, segment1} {
				b, err := readWhole(m, name)
				if err != nil {
					t.Fatal(err)
				}
				merged = append(merged, b...)
			}
			if err := vfs.WriteFile(m, segment0+swapSuffix, merged); err != nil {
				t.Fatal(err)
			}
		}, ""},
		{"the offset index", false, func(t *testing.T, m *vfs.Mem) {
			overwrite(t, m, strings.TrimSuffix(segment0, logSuffix)+indexSuffix, 5, 9)
		}, ""},
		{"the time index", false, func(t *testing.T, m *vfs.Mem) {
			overwrite(t, m, strings.TrimSuffix(segment0, logSuffix)+timeIndexSuffix, 5, 9)
		}, ""},
		{"the leader epochs", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, "/d/orders-0/"+format.EpochsFile, 2, 'x') }, ""},
		{"the owner", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, "/d/orders-0/"+format.OwnerFile, 2, 'x') }, ""},
		{"the recovery points", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, "/d/"+format.RecoveryPointFile, 2, 'x') }, ""},
		{"a slot", false, func(t *testing.T, m *vfs.Mem) { overwrite(t, m, "/d/"+format.SlotsFile, 30, 'x') }, ""},
		{"a batch of a killed node", true, func(t *testing.T, m *vfs.Mem) { removeWAL(t, m); overwrite(t, m, segment0, 3*size+80, 0xee) }, "3-4"},
		{"a batch of a killed node, and an unfinished end", true, func(t *testing.T, m *vfs.Mem) {
			removeWAL(t, m)
			overwrite(t, m, segment1, size+80, 0xee)
			overwrite(t, m, segment1, 4*size, make([]byte, 50)...)
		}, "12-13"},
		{"a durable batch at the end of a killed node's log", true, func(t *testing.T, m *vfs.Mem) { resize(t, m, segment1, 4*size-1); removeWAL(t, m) }, "14-15"},
	} {
		t.Run(c.name, func(t *testing.T) {
			fsys, _ := uniformLog(t, 15, !c.killed)
			before := consume(t, fsys, false)
			c.damage(t, fsys)
			plans := repairAll(t, fsys, false)
			if len(plans) == 0 {
				t.Fatal("there is no plan, want one")
			}
			var lost []string
			for _, p := range plans {
				for _, l := range p.Lost {
					lost = append(lost, fmt.Sprintf("%d-%d", l.From, l.To))
				}
			}
			if got := strings.Join(lost, " "); got != c.lost {
				t.Errorf("the plan says that the offsets %q are lost; want %q", got, c.lost)
			}
			mustBeRepaired(t, fsys, 15)
			if got, want := consume(t, fsys, false), without(before, plans[0].Lost); !maps.Equal(got, want) {
				t.Errorf("consumers get %v; want %v", got, want)
			}
		})
	}
}

// Records that only the write-ahead log of a killed node has are written into the segments before
// these are repaired.
func TestRepairAppliesTheWriteAheadLog(t *testing.T) {
	for end := time.Now().Add(30 * time.Second); ; {
		fsys, size := uniformLog(t, 15, false)
		before := consume(t, fsys, false)
		resize(t, fsys, segment1, size+5)
		overwrite(t, fsys, "/d/orders-0/"+format.OwnerFile, 2, 'x')
		d, err := openDirectory(fsys, "/d")
		if err != nil {
			t.Fatal(err)
		}
		// A record is not in the write-ahead log if its segment was synced first.
		if d.wal == nil || d.wal.missing[orders.Key()] < 3*size-5 {
			if time.Now().After(end) {
				t.Fatal("after 30 s no write-ahead log had the last three records, want one that has them")
			}
			continue
		}
		repairAll(t, fsys, false)
		names, err := fsys.List("/d")
		if err != nil || slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, format.WALPrefix) }) {
			t.Errorf("after the repair, the directory has %q, %v; want no write-ahead log", names, err)
		}
		mustBeRepaired(t, fsys, 15)
		if got := consume(t, fsys, false); !maps.Equal(got, before) {
			t.Errorf("consumers get %v; want %v", got, before)
		}
		return
	}
}

// Files that cannot be read, but can be made anew, do not keep a node from starting after a repair.
func TestRepairOfUnreadableFiles(t *testing.T) {
	fsys := smallLog(t)
	before := consume(t, fsys, true)
	names, err := fsys.List("/d/orders-0")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, logSuffix) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			fsys := fsys.Copy()
			isReplaced := false // true: the repair has given the name to a new file
			repairAll(t, vfs.Inject(fsys, func(op vfs.Op, file string) error {
				file = strings.TrimPrefix(file, "/d/orders-0/")
				if op == vfs.OpOpen && file == name && !isReplaced {
					return syscall.EIO
				}
				isReplaced = isReplaced || op == vfs.OpRename && file == name || op == vfs.OpCreate && file == name+".tmp"
				return nil
			}), false)
			mustBeRepaired(t, fsys, 19)
			if got := consume(t, fsys, true); !maps.Equal(got, before) {
				t.Errorf("consumers with read_committed get %v; want %v", got, before)
			}
		})
	}
}

// A suspect replica stays suspect if its mark cannot be read, also if the repair is killed.
func TestRepairKeepsAnUnreadableMark(t *testing.T) {
	for allowed := range 20 {
		fsys, mark := smallLog(t), "/d/orders-0/"+format.SuspectFile
		if err := vfs.WriteFile(fsys, mark, []byte("records are missing\n")); err != nil {
			t.Fatal(err)
		}
		operations := 0
		r := openTestRepair(t, vfs.Inject(fsys, func(op vfs.Op, name string) error {
			switch op {
			case vfs.OpOpen:
				if name == mark && operations == 0 {
					return syscall.EIO
				}
			case vfs.OpRead, vfs.OpStat, vfs.OpList, vfs.OpLock:
			default:
				if operations++; operations > allowed {
					return errKilled
				}
			}
			return nil
		}))
		plans, _, err := r.Plan(nil, CheckOptions{})
		if err != nil {
			t.Fatal(err)
		}
		err = r.Run(plans, false, func(Repaired) {})
		r.Close()
		if _, statErr := fsys.Stat(mark); statErr != nil {
			t.Fatalf("after %d operations, and the error %v, the mark is gone: %v", allowed, err, statErr)
		}
		if err == nil {
			return
		}
	}
	t.Fatal("the repair was not complete after 20 operations")
}

// A repair keeps a copy of a corrupt write-ahead log, and leaves it to the start. Otherwise the replicas
// would not be suspect.
func TestRepairOfTheWriteAheadLog(t *testing.T) {
	fsys, name, second := threeGroups(t)
	overwrite(t, fsys, name, second.from+100, 0xee, 0xee)
	damaged, err := readWhole(fsys, name)
	if err != nil {
		t.Fatal(err)
	}
	before := consume(t, fsys, false)
	r := openTestRepair(t, fsys)
	plans, _, err := r.Plan(nil, CheckOptions{})
	if err = errors.Join(err, r.Run(plans, false, func(Repaired) {})); !errors.Is(err, errCorruptWAL) {
		t.Errorf("the repair returned %v, want that it asks for a start", err)
	}
	r.Close()
	if _, err := fsys.Stat(name); err != nil || !hasCopy(t, fsys, damaged) {
		t.Errorf("the corrupt file of the write-ahead log is gone (%v); want it, and a copy", err)
	}
	if got := consume(t, fsys, false); !maps.Equal(got, before) {
		t.Errorf("consumers get %v; want %v", got, before)
	}
}

// On a disk without room for the new files, a repair changes nothing.
func TestRepairNeedsRoom(t *testing.T) {
	fsys, size := uniformLog(t, 15, true)
	overwrite(t, fsys, segment0, 3*size+80, 0xee)
	r := openTestRepair(t, vfs.Inject(fsys, func(op vfs.Op, name string) error {
		if op == vfs.OpWrite || op == vfs.OpCreate || op == vfs.OpRemove || op == vfs.OpRename || op == vfs.OpMkdir {
			t.Errorf("%s %s; want no change", op, name)
		}
		return nil
	}))
	defer r.Close()
	r.freeBytes = func(string) (int64, error) { return 1 << 20, nil }
	plans, _, err := r.Plan(nil, CheckOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Run(plans, false, func(Repaired) {}); err == nil || !strings.Contains(err.Error(), "Nothing was changed") {
		t.Errorf("Run returned %v; want that the disk has no room", err)
	}
}

// A repair that cuts the log keeps what is before the damage.
func TestRepairCutsTheLog(t *testing.T) {
	for _, at := range []int64{0, 3, 10, 11, 13} {
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			fsys, size := uniformLog(t, 15, true)
			before := consume(t, fsys, false)
			if at < 11 {
				overwrite(t, fsys, segment0, at*size+80, 0xee)
			} else {
				overwrite(t, fsys, segment1, (at-11)*size+80, 0xee)
			}
			plans := repairAll(t, fsys, true)
			if c := plans[0].Cut; c == nil || c.From != wire.Offset(at) || c.To != 15 || c.Records != 14-at {
				t.Errorf("the plan says that a cut loses %+v; want the offsets from %d to 15, with %d valid records", c, at, 14-at)
			}
			mustBeRepaired(t, fsys, wire.Offset(at))
			if got, want := consume(t, fsys, false), without(before, []LostRange{{From: wire.Offset(at), To: 15}}); !maps.Equal(got, want) {
				t.Errorf("consumers get %v; want %v", got, want)
			}
		})
	}
}

// If a cut removes the marker of an aborted transaction, the repair also removes the entry for that
// transaction from the transaction index.
func TestRepairCutsTransactions(t *testing.T) {
	whole := smallLog(t)
	all := consume(t, whole, false)
	for _, b := range batchesOfOrders(t, whole) {
		t.Run(fmt.Sprint(b.base), func(t *testing.T) {
			fsys := whole.Copy()
			overwrite(t, fsys, b.file, b.position+20, 0xee)
			repairAll(t, fsys, true)
			mustBeRepaired(t, fsys, b.base)
			if got, want := consume(t, fsys, false), without(all, []LostRange{{From: b.base, To: 19}}); !maps.Equal(got, want) {
				t.Errorf("consumers get %v; want %v", got, want)
			}
		})
	}
}

// batchInFile is a batch with its file.
type batchInFile struct {
	storedBatch
	file string
}

// batchesOfOrders returns the batches of the partition orders-0. It fails the test if there are
// fewer than 10.
func batchesOfOrders(t *testing.T, fsys vfs.FS) (batches []batchInFile) {
	t.Helper()
	if batches = batchesIn(t, fsys, "/d/orders-0"); len(batches) < 10 {
		t.Fatalf("the log has %d batches; want 10 or more", len(batches))
	}
	return batches
}

// batchesIn returns the batches in a partition's directory.
func batchesIn(t *testing.T, fsys vfs.FS, dir string) (batches []batchInFile) {
	t.Helper()
	names, err := fsys.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, logSuffix) {
			continue
		}
		file := dir + "/" + name
		r, err := openReader(fsys, file, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer r.close()
		for position := int64(0); position < r.size; {
			s, err := r.batchAt(position)
			if err != nil {
				t.Fatal(err)
			}
			batches, position = append(batches, batchInFile{s, file}), s.end
		}
	}
	return batches
}

// A consumer with read_committed gets the same records as before, except for the lost ones,
// whatever batch or marker of a transaction is lost.
func TestRepairKeepsTheEndsOfTransactions(t *testing.T) {
	whole := smallLog(t)
	before, all := consume(t, whole, true), consume(t, whole, false)
	for _, b := range batchesOfOrders(t, whole) {
		fsys := whole.Copy()
		overwrite(t, fsys, b.file, b.position+20, 0xee)
		plans := repairAll(t, fsys, false)
		found, _ := checkPath(t, fsys, "/d")
		if damage := damageIn(found); len(damage) > 0 {
			t.Errorf("without the batch at offset %d, the check found %+v after the repair; want no corruption", b.base, damage)
		}
		if got, want := consume(t, fsys, false), without(all, plans[0].Lost); !maps.Equal(got, want) {
			t.Errorf("without the batch at offset %d, consumers get %v; want %v", b.base, got, want)
		}
		if got, want := consume(t, fsys, true), without(before, plans[0].Lost); !maps.Equal(got, want) {
			t.Errorf("without the batch at offset %d, consumers with read_committed get %v; want %v", b.base, got, want)
		}
	}
}

// An operator may remove all index files of a segment, and the next start makes them anew. If the
// segment is repaired before that start, no index says which transactions were aborted. The repair
// then finds them in the batches.
func TestRepairMakesLostTransactionIndexes(t *testing.T) {
	fsys := smallLog(t)
	before := consume(t, fsys, true)
	for _, suffix := range []string{indexSuffix, timeIndexSuffix, txnIndexSuffix} {
		remove(t, fsys, strings.TrimSuffix(segment0, logSuffix)+suffix)
	}
	overwrite(t, fsys, segment0, 80, 0xee)
	plans := repairAll(t, fsys, false)
	if got, want := consume(t, fsys, true), without(before, plans[0].Lost); len(plans[0].Lost) != 1 || !maps.Equal(got, want) {
		t.Errorf("consumers with read_committed get %v; want %v", got, want)
	}
}

// After any damage to a few bytes of any file of a log, a repair leaves no damage, and keeps all
// records that the plan does not name as lost.
func TestRepairOfRandomDamage(t *testing.T) {
	whole := smallLog(t)
	all, committed := consume(t, whole, false), consume(t, whole, true)
	names, err := whole.List("/d/orders-0")
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range randomDamages {
		name := names[random.IntN(len(names))]
		fsys := whole.Copy()
		b, err := vfs.ReadFile(fsys, "/d/orders-0/"+name, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		if len(b) == 0 {
			continue
		}
		at := random.IntN(len(b))
		for i := range b[at:min(len(b), at+1+random.IntN(3)*random.IntN(60))] {
			b[at+i] ^= byte(1 + random.IntN(255))
		}
		overwrite(t, fsys, "/d/orders-0/"+name, 0, b...)
		found, _ := checkPath(t, fsys, "/d")
		if len(damageIn(found)) == 0 {
			continue
		}
		// The damage has left another valid topic id. The repair then rightly asks the operator.
		if name == "partition.metadata" && slices.ContainsFunc(found, func(f Finding) bool { return f.Kind == WrongOwner }) {
			continue
		}
		t.Run(fmt.Sprintf("%s at %d", name, at), func(t *testing.T) {
			var lost []LostRange
			for _, p := range repairAll(t, fsys, false) {
				if p.Refusal != "" {
					t.Fatalf("the repair is refused: %s", p.Refusal)
				}
				lost = append(lost, p.Lost...)
			}
			mustBeRepaired(t, fsys, 19)
			if got, want := consume(t, fsys, false), without(all, lost); !maps.Equal(got, want) {
				t.Errorf("consumers get %v; want %v", got, want)
			}
			if got, want := consume(t, fsys, true), without(committed, lost); !maps.Equal(got, want) {
				t.Errorf("consumers with read_committed get %v; want %v", got, want)
			}
		})
	}
}

// randomDamages is how many files are damaged. A run with 3000 takes 20 seconds.
const randomDamages = 150
