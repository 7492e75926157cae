package inspect

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/storage/base/platform"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// kafkaRecords returns the records of a log that Kafka wrote, by offset. The markers of
// transactions are left out. The result end is the offset past the last batch.
func kafkaRecords(t *testing.T, fsys vfs.FS, partition string) (records map[wire.Offset]string, end wire.Offset) {
	t.Helper()
	p, err := locate(fsys, "/d/"+partition)
	if err != nil {
		t.Fatal(err)
	}
	s, err := openPlace(fsys, p)
	if err != nil {
		t.Fatal(err)
	}
	records = map[wire.Offset]string{}
	isControl := false
	if err := s.Dump(DumpOptions{Records: true}, func(item Item) error {
		switch i := item.(type) {
		case *Batch:
			end, isControl = i.LastOffset+1, i.Control
		case *Record:
			if !isControl {
				records[i.Offset] = fmt.Sprintf("%s=%s", i.Key, i.Value)
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return records, end
}

// mustBeRepairedForKafka fails the test if a check finds damage, or if the log directory has a
// directory that is no partition: Kafka would not start.
func mustBeRepairedForKafka(t *testing.T, fsys vfs.FS) {
	t.Helper()
	found, _ := checkPath(t, fsys, "/d")
	if damage := damageIn(found); len(damage) > 0 {
		t.Fatalf("after the repair, the check found %+v; want no corruption", damage)
	}
	names, err := fsys.List("/d")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if info, err := fsys.Stat("/d/" + name); err == nil && info.IsDir && !partitionName.MatchString(name) {
			t.Fatalf("the log directory has the directory %s, with which Kafka does not start", name)
		}
	}
}

// If any one batch of a log that Kafka wrote is damaged, a repair keeps all other records at their
// offsets, and the log still ends at the same offset. If the repair cuts the log at the damage
// instead, only the records before the damage are left.
func TestRepairOfKafkasBatches(t *testing.T) {
	for _, dir := range []string{kafkaClean, kafkaKilled} {
		whole := loadDirectory(t, dir)
		for _, partition := range []string{"mixed-0", "table-0", "__consumer_offsets-0"} {
			all, end := kafkaRecords(t, whole, partition)
			for _, b := range batchesIn(t, whole, "/d/"+partition) {
				for _, cut := range []bool{false, true} {
					fsys := whole.Copy()
					overwrite(t, fsys, b.file, b.position+20, 0xee)
					plans := repairAll(t, fsys, cut)
					if len(plans) == 0 {
						continue // the last batch of a killed broker, which was perhaps not complete
					}
					if plans[0].Refusal != "" || len(plans[0].Lost) != 1 {
						t.Fatalf("%s of %s without the batch at offset %d: the plan is %+v; want one lost range", partition, dir, b.base, plans[0])
					}
					mustBeRepairedForKafka(t, fsys)
					lost, wantEnd := plans[0].Lost, end
					if cut {
						lost, wantEnd = []LostRange{{From: lost[0].From, To: end}}, lost[0].From
					}
					got, gotEnd := kafkaRecords(t, fsys, partition)
					if want := without(all, lost); !maps.Equal(got, want) {
						t.Errorf("%s of %s without the batch at offset %d, cut %v: the log has %v; want %v", partition, dir, b.base, cut, got, want)
					}
					if gotEnd != wantEnd && len(got) > 0 {
						t.Errorf("%s of %s without the batch at offset %d, cut %v: the log ends at %d; want %d", partition, dir, b.base, cut, gotEnd, wantEnd)
					}
				}
			}
		}
	}
}

// After damage to a few bytes of any file, a repair of Kafka's directory leaves no damage, and
// keeps all records that the plan does not name as lost.
func TestRepairOfRandomDamageInKafkasDirectory(t *testing.T) {
	whole := loadDirectory(t, kafkaClean)
	all, _ := kafkaRecords(t, whole, "mixed-0")
	var files []string
	for _, dir := range []string{"/d", "/d/mixed-0"} {
		names, err := whole.List(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if info, err := whole.Stat(dir + "/" + name); err == nil && !info.IsDir && info.Size > 0 && name != kafkaMetaName {
				files = append(files, dir+"/"+name)
			}
		}
	}
	random := rand.New(rand.NewPCG(3, 4))
	for range randomDamages {
		name := files[random.IntN(len(files))]
		fsys := whole.Copy()
		b, err := readWhole(fsys, name)
		if err != nil {
			t.Fatal(err)
		}
		at := random.IntN(len(b))
		for i := range b[at:min(len(b), at+1+random.IntN(3)*random.IntN(60))] {
			b[at+i] ^= byte(1 + random.IntN(255))
		}
		overwrite(t, fsys, name, 0, b...)
		t.Run(fmt.Sprintf("%s at %d", name, at), func(t *testing.T) {
			var lost []LostRange
			for _, p := range repairAll(t, fsys, false) {
				if p.Refusal != "" {
					// A damaged checkpoint may have the name of a partition that never existed.
					if _, err := fsys.Stat("/d/" + p.Partition); err == nil && name != "/d/mixed-0/"+format.OwnerFile {
						t.Errorf("%s cannot be repaired: %s", p.Partition, p.Refusal)
					}
					return
				}
				lost = append(lost, p.Lost...)
			}
			mustBeRepairedForKafka(t, fsys)
			got, _ := kafkaRecords(t, fsys, "mixed-0")
			if want := without(all, lost); !maps.Equal(got, want) {
				t.Errorf("the log has %v; want %v", got, want)
			}
		})
	}
}

// If a repair of Kafka's directory is interrupted at any moment, it can be repeated. A copy of the
// damaged file is kept in any case.
func TestInterruptedRepairOfKafkasDirectory(t *testing.T) {
	whole := loadDirectory(t, kafkaClean)
	all, _ := kafkaRecords(t, whole, "mixed-0")
	b := batchesIn(t, whole, "/d/mixed-0")[3]
	overwrite(t, whole, b.file, b.position+20, 0xee)
	damaged, err := readWhole(whole, b.file)
	if err != nil {
		t.Fatal(err)
	}
	for _, cut := range []bool{false, true} {
		for operations, isDone := 0, false; !isDone; operations++ {
			fsys := whole.Copy()
			var afterCrash *vfs.Mem
			r := openTestRepair(t, powerCutAfter(operations, fsys, 1, &afterCrash))
			plans, _, err := r.Plan(nil, CheckOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if err = r.Run(plans, cut, func(Repaired) {}); err != nil && !errors.Is(err, errKilled) {
				t.Fatalf("after %d operations, Run returned %v; want the error of the file system", operations, err)
			}
			r.Close()
			if isDone = afterCrash == nil; isDone {
				afterCrash = fsys
			}
			if _, err := readWhole(afterCrash, b.file); err != nil || !hasFileWith(t, afterCrash, "/d/mixed-0", string(damaged)) {
				t.Fatalf("after %d operations, the segment is gone (%v), or no file has the corrupt bytes any more", operations, err)
			}
			if plans := repairAll(t, afterCrash, cut); len(plans) > 0 && plans[0].Refusal != "" {
				// After the power cut, a file that was being renamed has both names, with and
				// without a suffix. When Kafka starts, it removes the name with the suffix.
				remove(t, afterCrash, b.file+cleanedSuffix)
				remove(t, afterCrash, b.file+swapSuffix)
				repairAll(t, afterCrash, cut)
			}
			mustBeRepairedForKafka(t, afterCrash)
			lost := []LostRange{{From: b.base, To: b.next()}}
			if cut {
				lost[0].To = 1000
			}
			got, _ := kafkaRecords(t, afterCrash, "mixed-0")
			if want := without(all, lost); !maps.Equal(got, want) {
				t.Fatalf("cut %v: after %d operations and a second repair, the log has the offsets %v; want %v", cut, operations, slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
			}
		}
	}
}

// hasFileWith reports whether a file in a directory, or in one below it, has this content.
func hasFileWith(t *testing.T, fsys vfs.FS, dir, content string) bool {
	t.Helper()
	names, err := fsys.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		name = dir + "/" + name
		if info, err := fsys.Stat(name); err == nil && info.IsDir {
			return hasFileWith(t, fsys, name, content)
		}
		b, err := readWhole(fsys, name)
		return err == nil && string(b) == content
	})
}

// Kafka does not use a log without the topic's id. The id is taken from another partition of the
// topic, or the repair says how to find it.
func TestRepairOfKafkasTopicID(t *testing.T) {
	alone := loadDirectory(t, kafkaClean)
	right, err := readWhole(alone, "/d/mixed-0/"+format.OwnerFile)
	if err != nil {
		t.Fatal(err)
	}
	overwrite(t, alone, "/d/mixed-0/"+format.OwnerFile, 15, '?')
	plans := repairAll(t, alone, false)
	if len(plans) != 1 || !strings.Contains(plans[0].Refusal, "kafka-topics.sh --describe") {
		t.Errorf("the plans are %+v; want a refusal that says where the topic's id can be found", plans)
	}

	two := loadDirectory(t, kafkaClean)
	for name, content := range map[string][]byte{format.OwnerFile: right, format.EpochsFile: []byte("0\n0\n")} {
		if err := errors.Join(two.Mkdir("/d/mixed-1"), vfs.WriteFile(two, "/d/mixed-1/"+name, content)); err != nil {
			t.Fatal(err)
		}
	}
	overwrite(t, two, "/d/mixed-0/"+format.OwnerFile, 15, '?')
	repairAll(t, two, false)
	if got, err := readWhole(two, "/d/mixed-0/"+format.OwnerFile); err != nil || string(got) != string(right) {
		t.Errorf("after the repair, %s has %q, %v; want %q", format.OwnerFile, got, err, right)
	}
}

// If all snapshots of the producers are damaged, the repair leaves one without producers at the
// start of the log. After a clean stop, Kafka reads the producers from a snapshot, and from the
// records after it. Without any snapshot, Kafka assumes that there are no producers.
func TestRepairLeavesASnapshotForKafka(t *testing.T) {
	fsys := loadDirectory(t, kafkaClean)
	for _, name := range []string{"24", "55", "58"} {
		overwrite(t, fsys, fmt.Sprintf("/d/mixed-0/%020s%s", name, format.SnapshotSuffix), 12, 0xee)
	}
	repairAll(t, fsys, false)
	mustBeRepairedForKafka(t, fsys)
	files, err := listPartition(fsys, "/d/mixed-0")
	if err != nil || !slices.Equal(files.snapshots, []wire.Offset{0}) {
		t.Fatalf("there are snapshots at %v, %v; want one at 0", files.snapshots, err)
	}
	b, err := readWhole(fsys, "/d/mixed-0/00000000000000000000"+format.SnapshotSuffix)
	if err != nil {
		t.Fatal(err)
	}
	if list, err := parseSnapshot(b); err != nil || len(list) > 0 {
		t.Errorf("the snapshot has %v, %v; want no producers", list, err)
	}
}

// Kafka's metadata log is not repaired, and neither is a partition whose compaction by Kafka was
// interrupted.
func TestWhatIsNotRepairedForKafka(t *testing.T) {
	for want, damage := range map[string]func(fsys *vfs.Mem) error{
		"the metadata of the cluster": func(fsys *vfs.Mem) error {
			b := batchesIn(t, fsys, "/d/mixed-0")[1]
			overwrite(t, fsys, b.file, b.position+20, 0xee)
			return fsys.Rename("/d/mixed-0", "/d/"+metadataTopic+"-0")
		},
		"Start the broker, which completes it": func(fsys *vfs.Mem) error {
			return errors.Join(vfs.WriteFile(fsys, "/d/mixed-0/00000000000000000000.log.swap", nil), vfs.WriteFile(fsys, "/d/mixed-0/00000000000000000000.index.swap", nil))
		},
	} {
		fsys := loadDirectory(t, kafkaClean)
		if err := damage(fsys); err != nil {
			t.Fatal(err)
		}
		r := openTestRepair(t, fsys)
		plans, _, err := r.Plan(nil, CheckOptions{})
		r.Close()
		if err != nil || !slices.ContainsFunc(plans, func(p *Plan) bool { return strings.Contains(p.Refusal, want) }) {
			t.Errorf("the plans are %+v, %v; want a refusal with %q", plans, err, want)
		}
	}
}

// While a broker of Kafka runs, its files are not repaired. While they are repaired, no broker can
// start.
func TestRepairLocksKafkasDirectory(t *testing.T) {
	if !platform.IsLinux {
		t.Skip("needs Linux, for F_OFD_SETLK")
	}
	dir := copyTestdata(t, kafkaClean)
	broker, err := os.Create(dir + "/" + kafkaLock)
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	// This lock is of another kind than that of a real broker. Two locks of the broker's kind would
	// not conflict within the process of the test.
	lock := func(kind int16) error {
		return unix.FcntlFlock(broker.Fd(), setOFDLock, &unix.Flock_t{Type: kind})
	}
	if err := lock(unix.F_WRLCK); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenRepair(dir); !errors.Is(err, ErrInUse) {
		t.Errorf("a broker runs, and OpenRepair returned %v; want ErrInUse", err)
	}
	if err := lock(unix.F_UNLCK); err != nil {
		t.Fatal(err)
	}
	r, err := OpenRepair(dir + "/mixed-0")
	if err != nil {
		t.Fatal(err)
	}
	if err := lock(unix.F_WRLCK); err == nil {
		t.Error("a broker could lock its directory during the repair, want an error")
	}
	r.Close()
	if err := lock(unix.F_WRLCK); err != nil {
		t.Errorf("after the repair, a broker cannot lock its directory: %v", err)
	}
}
