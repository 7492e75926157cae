package logdirs

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// broker has the directories of a broker in a test.
type broker struct {
	t             *testing.T
	first, second string
	refused       map[string]error
	returned      chan string
	moved         chan error
	options       Options
}

func newBroker(t *testing.T) *broker {
	dir := t.TempDir()
	b := &broker{t: t, first: filepath.Join(dir, "first"), second: filepath.Join(dir, "second"), refused: map[string]error{}, returned: make(chan string, 10), moved: make(chan error, 10)}
	if err := os.Mkdir(b.first, 0o700); err != nil {
		t.Fatal(err)
	}
	b.options = Options{
		First: disk.Options{Dir: b.first}, More: []string{b.second}, DiskOptions: func(string) disk.Options { return disk.Options{} },
		OnRefused: func(path string, why error) { b.refused[path] = why }, OnReturn: func(path string, _ disk.Report) { b.returned <- path },
		Exchange: func(_ disk.Replica, finish func() error) error { return finish() },
		OnMoved:  func(_ disk.Replica, _ string, err error) { b.moved <- err }, RetryInterval: time.Millisecond,
	}
	return b
}

// open opens the directories. They are closed when the test ends, or by the returned function.
func (b *broker) open() (*Set, func()) {
	b.t.Helper()
	s, _, err := Open(b.options)
	if err != nil {
		b.t.Fatal(err)
	}
	isClosed := false
	stop := func() {
		if !isClosed {
			isClosed = true
			if err := s.Close(); err != nil {
				b.t.Error(err)
			}
		}
	}
	b.t.Cleanup(stop)
	return s, stop
}

// replica returns the replica number n. Each number has its own topic.
func replica(n int) disk.Replica {
	return disk.Replica{TopicID: wire.UUID{byte(n + 1)}, Topic: string(rune('a' + n))}
}

// addTo adds the replica 0 to the directory at a path.
func addTo(t *testing.T, s *Set, path string) disk.Replica {
	t.Helper()
	r := replica(0)
	s.Prefer(wire.TopicPartition{Topic: r.Topic}, path)
	if err := s.Add(r); err != nil {
		t.Fatal(err)
	}
	return r
}

// write appends records with these values to the log of a replica, as writeTo does.
func write(t *testing.T, s *Set, r disk.Replica, epoch wire.LeaderEpoch, values ...string) {
	t.Helper()
	writeTo(t, s.Log(r.Key()), epoch, values...)
}

// writeTo appends records with these values to a log, each in a batch of its own, in a leader
// epoch.
func writeTo(t *testing.T, l *storage.Log, epoch wire.LeaderEpoch, values ...string) {
	t.Helper()
	for _, value := range values {
		var b batch.Builder
		b.Reset(batch.Template{BaseOffset: l.End(), LeaderEpoch: epoch})
		if err := b.Append(1, nil, []byte(value), nil); err != nil {
			t.Fatal(err)
		}
		records, err := b.Finish()
		if err != nil {
			t.Fatal(err)
		}
		if _, code, err := l.AppendAsFollower(records); err != nil || code != wire.ErrNone {
			t.Fatal(err, code)
		}
	}
}

// read returns the values of all records in a log, separated by spaces.
func read(t *testing.T, l *storage.Log) string {
	t.Helper()
	var values []string
	for at := l.Start(); at < l.End(); {
		slice, code, err := l.Read(at, 1<<20, l.End(), true)
		if err != nil || code != wire.ErrNone {
			t.Fatal(err, code)
		}
		b := make([]byte, slice.Len())
		if _, err := slice.ReadInto(b); err != nil {
			t.Fatal(err)
		}
		slice.Release()
		for len(b) > 0 {
			var h batch.Header
			if h, b, err = batch.Next(b); err != nil {
				t.Fatal(err)
			}
			var r batch.Record
			for it := h.Iterate(h.Records()); it.Next(&r); {
				values = append(values, string(r.Value))
			}
			at = h.NextOffset()
		}
	}
	return strings.Join(values, " ")
}

// A new replica is placed in the directory with the most free space per replica. So two directories
// on the same disk get half of the replicas each.
func TestNewReplicasAreSpread(t *testing.T) {
	s, _ := newBroker(t).open()
	for i := range 6 {
		if err := s.Add(replica(i)); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(s.others[0].disk.Replicas()); n != 3 {
		t.Errorf("the second directory has %d of 6 replicas, want 3", n)
	}
}

// If the disk of a directory is missing when the broker starts, the replicas on that disk are
// offline, and get no new logs. When the disk is back, the replicas have their records.
func TestAMissingDiskIsAwaited(t *testing.T) {
	b := newBroker(t)
	s, stop := b.open()
	r := addTo(t, s, b.second)
	write(t, s, r, 1, "kept")
	stop()
	// Simulate that the disk is missing. listFile gets another mount point for the directory. At
	// its path there is now an empty log directory, as if the broker had made one there when the
	// disk was not mounted yet.
	list := filepath.Join(b.first, listFile)
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := b.second + "-unmounted"
	if err := errors.Join(os.Rename(b.second, elsewhere), os.Mkdir(b.second, 0o700),
		os.WriteFile(list, []byte(strings.NewReplacer(`"Mount": "`, `"Mount": "/missing`, `"checksum"`, `"edited"`).Replace(string(text))), 0o600)); err != nil {
		t.Fatal(err)
	}
	unused, _, err := disk.Open(disk.Options{Dir: b.second})
	if err != nil {
		t.Fatal(err)
	}
	if err := unused.Close(); err != nil {
		t.Fatal(err)
	}

	s, _ = b.open()
	if areOffline, err := s.MarkMissing([]wire.TopicIDPartition{r.Key()}); !s.MayLackReplicas() || s.Log(r.Key()) != nil || !areOffline || err != nil {
		t.Fatalf("the replica in the missing directory does not count as offline (%v)", err)
	}
	if err := s.Add(r); err != nil || s.Log(r.Key()) != nil || !s.IsOffline(r.Key()) {
		t.Fatalf("Add returned %v; want no error, and no new log for a replica that is offline", err)
	}
	if states := s.Directories(); len(states) != 2 || !errors.Is(states[1].Err, errMissing) {
		t.Errorf("got directories %+v, want the second one missing", states)
	}
	if err := errors.Join(os.RemoveAll(b.second), os.Rename(elsewhere, b.second)); err != nil {
		t.Fatal(err)
	}
	<-b.returned
	if l := s.Log(r.Key()); l == nil || read(t, l) != "kept" || s.IsOffline(r.Key()) {
		t.Error("the directory is back, but the replica or its record is not")
	}
}

// A directory was moved away on a disk that is still there. The broker waits for this directory,
// and does not make a new one. Otherwise a partition that has no replica on another broker would
// begin anew, without its records.
func TestAMovedDirectoryIsAwaited(t *testing.T) {
	b := newBroker(t)
	s, stop := b.open()
	r := addTo(t, s, b.second)
	write(t, s, r, 1, "kept")
	stop()
	elsewhere := b.second + "-moved"
	if err := os.Rename(b.second, elsewhere); err != nil {
		t.Fatal(err)
	}
	s, _ = b.open()
	if areOffline, err := s.MarkMissing([]wire.TopicIDPartition{r.Key()}); !areOffline || err != nil {
		t.Errorf("MarkMissing returned %t, %v; want that the replica is offline", areOffline, err)
	}
	if states := s.Directories(); len(states) != 2 || !errors.Is(states[1].Err, errMissing) {
		t.Errorf("got directories %+v, want the second one missing", states)
	}
	if err := os.Rename(elsewhere, b.second); err != nil {
		t.Fatalf("move the directory back: %v; want that the broker has made none meanwhile", err)
	}
	<-b.returned
	if l := s.Log(r.Key()); l == nil || read(t, l) != "kept" {
		t.Error("the directory is back, but the replica or its record is not")
	}
}

// A directory that was replaced by an empty one is used. Its replicas are lost, and not offline.
func TestAReplacedDiskIsUsed(t *testing.T) {
	b := newBroker(t)
	s, stop := b.open()
	r := addTo(t, s, b.second)
	write(t, s, r, 1, "lost")
	stop()
	if err := errors.Join(os.RemoveAll(b.second), os.MkdirAll(filepath.Join(b.second, "lost+found"), 0o700)); err != nil {
		t.Fatal(err)
	}
	_, stop = b.open() // the process ends before it has reported the loss
	stop()
	s, _ = b.open()
	if !s.MayLackReplicas() {
		t.Error("MayLackReplicas returns false, want true until MarkMissing was called")
	}
	if areOffline, err := s.MarkMissing([]wire.TopicIDPartition{r.Key()}); areOffline || err != nil || s.IsOffline(r.Key()) || s.MayLackReplicas() {
		t.Errorf("the replica counts as offline (%v), want it lost", err)
	}
	if err := s.AddLost(r); err != nil || s.Log(r.Key()).Suspect() == "" {
		t.Errorf("AddLost returned %v; want a new log that is suspect", err)
	}
}

// If a directory has replicas of this broker, and the settings do not name it any more, the broker
// does not start. It starts when the directory is gone.
func TestADirectoryWithReplicasMustStayNamed(t *testing.T) {
	b := newBroker(t)
	s, stop := b.open()
	addTo(t, s, b.second)
	stop()
	b.options.More = nil
	if _, _, err := Open(b.options); err == nil || !strings.Contains(err.Error(), b.second+" any more, and this directory has 1 replicas") {
		t.Fatalf("got error %v, want one that names the directory", err)
	}
	if err := os.Rename(b.second, b.second+"-old"); err != nil {
		t.Fatal(err)
	}
	if s, _ := b.open(); !s.MayLackReplicas() {
		t.Error("a directory was given up, and MayLackReplicas returns false")
	}
}

// A directory with something else in it is left alone.
func TestAForeignDirectoryIsLeftAlone(t *testing.T) {
	b := newBroker(t)
	if err := os.MkdirAll(filepath.Join(b.second, "photos"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := CheckNew(b.second); err == nil || !strings.Contains(err.Error(), "photos") {
		t.Errorf("CheckNew returned %v, want an error that names what is there", err)
	}
	if err := CheckNew("/proc/kraftgo"); err == nil {
		t.Error("CheckNew returned no error for a directory that cannot be made")
	}
	s, _ := b.open()
	if b.refused[b.second] == nil || len(s.Directories()) != 1 {
		t.Errorf("refused are %v, used are %+v; want the second directory refused", b.refused, s.Directories())
	}
	if names, err := os.ReadDir(b.second); err != nil || len(names) != 1 {
		t.Errorf("the directory has %v now (%v), want it unchanged", names, err)
	}
}

// If the process dies while it opens a directory for the first time, the next start uses the
// directory.
func TestAFirstOpenWasInterrupted(t *testing.T) {
	b := newBroker(t)
	if err := os.MkdirAll(b.second, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"kraftgo.lock", "kraftgo.manifest.tmp", "kraftgo.fault"} {
		if err := os.WriteFile(filepath.Join(b.second, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if s, _ := b.open(); len(s.Directories()) != 2 {
		t.Errorf("refused are %v, want both directories used", b.refused)
	}
}

// When a directory has failed, its replicas are reported again until a report succeeds. Only then
// is the directory opened again.
func TestAFailedDirectoryIsReportedFirst(t *testing.T) {
	b := newBroker(t)
	reported := make(chan []wire.TopicIDPartition, 100)
	attempts := 0
	b.options.OnOffline = func(ctx context.Context, replicas []wire.TopicIDPartition) error {
		if attempts++; attempts < 3 {
			return errors.New("no controller")
		}
		select {
		case reported <- replicas:
		case <-ctx.Done():
		}
		return nil
	}
	s, _ := b.open()
	r := replica(0)
	s.Prefer(wire.TopicPartition{Topic: r.Topic}, b.second)
	if err := s.Add(r, replica(1)); err != nil {
		t.Fatal(err)
	}
	s.Fail(b.second, syscall.EIO)
	if !s.IsOffline(r.Key()) || s.IsOffline(replica(1).Key()) || s.Log(r.Key()) != nil {
		t.Error("want the replica in the failed directory offline, and not the other one")
	}
	select {
	case <-b.returned:
		t.Error("the directory was opened before its replicas were reported")
	case list := <-reported:
		if len(list) != 1 || list[0] != r.Key() {
			t.Errorf("reported are %v, want the replica in the failed directory", list)
		}
	}
	<-b.returned
	if s.IsOffline(r.Key()) || s.Log(r.Key()) == nil {
		t.Error("the directory was opened again, and its replica is still offline")
	}
}

// While a directory is offline, another one may get a new log for one of its replicas. When the
// directory is back, its own log of the replica is outdated. That log is deleted before a caller
// can see it.
func TestAnOutdatedReplicaIsNeverSeen(t *testing.T) {
	b := newBroker(t)
	b.options.More = append(b.options.More, b.second+"-2")
	r := replica(0)
	var s *Set
	b.options.OnOffline = func(context.Context, []wire.TopicIDPartition) error {
		s.ForgetOffline(r.Key()) // the partition was moved away, and back
		s.Prefer(wire.TopicPartition{Topic: r.Topic}, b.second+"-2")
		return s.Add(r)
	}
	b.options.OnReturn = func(string, disk.Report) { b.returned <- s.DirOf(r.Key()) }
	s, _ = b.open()
	s.Prefer(wire.TopicPartition{Topic: r.Topic}, b.second)
	if err := s.Add(r); err != nil {
		t.Fatal(err)
	}
	s.Fail(b.second, syscall.EIO)
	if at := <-b.returned; at != b.second+"-2" || len(s.Replicas()) != 1 {
		t.Errorf("the replica is in %s, and the replicas are %v; want the one in the third directory", at, s.Replicas())
	}
}

// If a directory fails and its disk takes no writes then, the failure cannot be noted on that disk.
// Nevertheless, when the directory is opened again, its logs are recovered as after a failure that
// may have lost records. This loss was reported, so the next start does not report it once more.
func TestAFailureIsRememberedUntilItIsReported(t *testing.T) {
	b := newBroker(t)
	var fails atomic.Bool
	b.options.DiskOptions = func(string) disk.Options {
		return disk.Options{FS: vfs.Inject(vfs.OS, func(vfs.Op, string) error {
			if fails.Load() {
				return syscall.EIO
			}
			return nil
		})}
	}
	b.options.OnOffline = func(context.Context, []wire.TopicIDPartition) error { fails.Store(false); return nil }
	reports := make(chan disk.Report, 10)
	b.options.OnReturn = func(_ string, r disk.Report) { reports <- r }
	s, stop := b.open()
	fails.Store(true)
	s.Fail(b.second, syscall.EIO)
	if r := <-reports; !r.Lossy {
		t.Error("the directory was opened as if its disk had not failed")
	}
	stop()
	s, r, err := Open(b.options)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if r.Lossy {
		t.Error("the next start reports the loss again")
	}
}

// An attempt to open a directory may fail, and a later one succeed. The error of the first attempt
// may be handled only after that. It must not take the open directory offline.
func TestAnErrorOfAnEarlierAttemptIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBroker(t)
		b.options.OnOffline = func(context.Context, []wire.TopicIDPartition) error {
			t.Error("a directory that works was reported as failed")
			return nil
		}
		s, stop := b.open()
		s.others[0].onFailure(syscall.EIO)
		synctest.Wait()
		stop()
	})
}

// If a second move replaces the first one, the first move leaves the replica where it is, and the
// incomplete copy that it has made is never treated as the replica. SetMoveRate does not slow down
// the copy of the last records, since clients wait for these.
func TestAMoveIsReplaced(t *testing.T) {
	b := newBroker(t)
	third := b.second + "-2"
	b.options.More = append(b.options.More, third)
	s, _ := b.open()
	r := addTo(t, s, b.second)
	write(t, s, r, 1, "a")
	large := strings.Repeat("b", copyBytes-1000) // each takes a portion of its own
	exchanges := 0
	s.options.Exchange = func(_ disk.Replica, finish func() error) error {
		if exchanges++; exchanges == 1 {
			if err := s.Move(r.Key(), third); err != nil {
				t.Error(err)
			}
			if at := s.DirOf(r.Key()); at != b.second {
				t.Errorf("the replica is in %s, want it in %s until a move has ended", at, b.second)
			}
		} else {
			s.SetMoveRate(0.001)
			write(t, s, r, 1, large, large)
		}
		return finish()
	}
	if err := s.Move(r.Key(), b.first); err != nil {
		t.Fatal(err)
	}
	if err := <-b.moved; err != nil {
		t.Fatal(err)
	}
	if got := read(t, s.Log(r.Key())); s.DirOf(r.Key()) != third || got != "a "+large+" "+large || len(s.Replicas()) != 1 {
		t.Errorf("got replicas %v, and %d bytes of records in %s; want one with %d bytes in %s", s.Replicas(), len(got), s.DirOf(r.Key()), 3+2*len(large), third)
	}
}

// A replica does not move if its directory fails, or if damage is found in it, while it is copied.
func TestABadReplicaDoesNotMove(t *testing.T) {
	for name, spoil := range map[string]func(*broker, *Set, disk.Replica) error{
		"failed directory": func(b *broker, s *Set, _ disk.Replica) error { s.Fail(b.second, syscall.EIO); return nil },
		"damage":           func(_ *broker, s *Set, r disk.Replica) error { return s.Log(r.Key()).MarkSuspect("a test") },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBroker(t)
			s, _ := b.open()
			r := addTo(t, s, b.second)
			write(t, s, r, 1, "a")
			s.options.Exchange = func(_ disk.Replica, finish func() error) error {
				return errors.Join(spoil(b, s, r), finish())
			}
			if err := s.Move(r.Key(), b.first); err != nil {
				t.Fatal(err)
			}
			if err := <-b.moved; !errors.Is(err, ErrCannotMove) || s.first.Log(r.Key()) != nil {
				t.Errorf("the move returned %v, want ErrCannotMove and no copy", err)
			}
		})
	}
}

// While records are read for a copy, the source may be truncated, and get other records at the
// offsets that the copy has already. Then the records that were read do not continue the copy, and
// are not appended.
func TestACopyHasNoGapAfterATruncation(t *testing.T) {
	s, _ := newBroker(t).open()
	source, target := replica(0), replica(1)
	if err := s.Add(source, target); err != nil {
		t.Fatal(err)
	}
	write(t, s, target, 1, "a", "b", "c")
	write(t, s, source, 1, "a")
	write(t, s, source, 3, "d", "e", "f")
	from, to := s.Log(source.Key()), s.Log(target.Key())
	c := copier{source: from, to: to}
	if isInRange, err := c.read(from.End()); err != nil || !isInRange || len(c.portion) == 0 {
		t.Fatalf("read returned %v, %v and %d bytes; want records", isInRange, err, len(c.portion))
	}
	if _, err := c.write(true); err != nil {
		t.Fatal(err)
	}
	if got := read(t, to); got != "a" {
		t.Errorf("the copy has the records %q, want \"a\"", got)
	}
}

// A replica moves to another directory with all its records, also those that are written meanwhile.
// When the log was truncated and has other records at the same offsets, the copy gets those.
func TestAReplicaMoves(t *testing.T) {
	b := newBroker(t)
	b.options.More = append(b.options.More, b.second+"-2")
	s, stop := b.open()
	r := addTo(t, s, b.second)
	write(t, s, r, 1, "a", "b", "c")
	source := s.Log(r.Key())
	b.options.Exchange = nil
	s.options.Exchange = func(_ disk.Replica, finish func() error) error {
		if _, err := source.Truncate(1); err != nil {
			return err
		}
		write(t, s, r, 3, "d", "e", "f")
		return finish()
	}
	if err := s.Move(r.Key(), b.first); err != nil {
		t.Fatal(err)
	}
	if err := <-b.moved; err != nil {
		t.Fatal(err)
	}
	check := func(s *Set) {
		t.Helper()
		if got := read(t, s.Log(r.Key())); s.DirOf(r.Key()) != b.first || got != "a d e f" || s.Log(r.Key()).Suspect() != "" || len(s.Replicas()) != 1 {
			t.Errorf("got replicas %v, the records %q in %s, suspect %q; want \"a d e f\" in %s", s.Replicas(), got, s.DirOf(r.Key()), s.Log(r.Key()).Suspect(), b.first)
		}
	}
	check(s)
	stop()
	s, _ = b.open()
	check(s)
	if err := s.Move(r.Key(), "/nowhere"); !errors.Is(err, ErrUnknownDirectory) {
		t.Errorf("a move to an unknown directory returned %v, want ErrUnknownDirectory", err)
	}
}

// If two directories have the same replica when the broker starts, the one with newer leader epochs
// stays, even if it is shorter: the other one has records that were never acknowledged.
func TestTheNewerOfTwoReplicasStays(t *testing.T) {
	for _, newest := range []int{0, 1} {
		b := newBroker(t)
		s, stop := b.open()
		r := replica(0)
		for i, d := range []*disk.Disk{s.first, s.others[0].disk} {
			if err := d.Add(r); err != nil {
				t.Fatal(err)
			}
			if i == newest {
				writeTo(t, d.Log(r.Key()), 2, "new")
			} else {
				writeTo(t, d.Log(r.Key()), 1, "old", "old")
			}
		}
		stop()
		s, _ = b.open()
		if got := read(t, s.Log(r.Key())); got != "new" || len(s.Replicas()) != 1 {
			t.Errorf("got replicas %v with the records %q, want one with \"new\"", s.Replicas(), got)
		}
	}
}

// If the broker stops before a copy is complete, the next start deletes the copy, and the replica
// stays where it was.
func TestAnInterruptedMoveIsUndone(t *testing.T) {
	b := newBroker(t)
	s, stop := b.open()
	r := addTo(t, s, b.first)
	write(t, s, r, 1, "a")
	if err := s.others[0].disk.AddCopy(r); err != nil {
		t.Fatal(err)
	}
	stop()
	s, _ = b.open()
	if s.DirOf(r.Key()) != b.first || len(s.Replicas()) != 1 || read(t, s.Log(r.Key())) != "a" {
		t.Errorf("got replicas %v in %s, want one in %s", s.Replicas(), s.DirOf(r.Key()), b.first)
	}
}
