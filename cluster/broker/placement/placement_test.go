package placement

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// The broker of these tests, and another one.
const (
	self  wire.BrokerID = 1
	other wire.BrokerID = 2
)

// testBroker has a log directory in memory, and metadata that the test changes.
type testBroker struct {
	*Placement
	t               *testing.T
	files           vfs.FS
	state           *metadata.State
	deletions       int // how often topics were deleted
	settingsApplied int // how often the settings of the broker were applied
	failed          error
	stop            func()
}

func newTestBroker(t *testing.T) *testBroker {
	t.Helper()
	files := vfs.NewMem()
	if err := files.Mkdir("/d"); err != nil {
		t.Fatal(err)
	}
	return openTestBroker(t, files, metadata.NewState())
}

func openTestBroker(t *testing.T, files vfs.FS, state *metadata.State) *testBroker {
	t.Helper()
	s, _, err := replica.OpenStorage(disk.Options{Dir: "/d", FS: files})
	if err != nil {
		t.Fatal(err)
	}
	b := &testBroker{t: t, files: files, state: state}
	m := s.Manage(replica.Options{Env: *replica.NewSingleBrokerEnv(self), Log: slog.New(slog.DiscardHandler)})
	b.Placement = New(Options{
		Broker: self, Settings: control.Settings{Broker: self}, Image: b.state.Image, Disk: s.Set, Partitions: m,
		AfterDiscard: func() error { return nil }, OnSettings: func(*settings.Broker) { b.settingsApplied++ }, OnTopicsDeleted: func() { b.deletions++ },
		Fail: func(err error) { b.failed = err }, Log: slog.New(slog.DiscardHandler),
	})
	b.stop = sync.OnceFunc(func() {
		b.End()
		m.Close()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(b.stop)
	return b
}

// change adds a command to the metadata, and passes the new image on.
func (b *testBroker) change(records ...metadata.Record) {
	b.t.Helper()
	index := b.state.Image().Index() + 1
	if applied, err := b.state.Apply(index, 1, metadata.Command{Term: 1, Records: records}); !applied || err != nil {
		b.t.Fatalf("command %d: applied %t, %v", index, applied, err)
	}
	b.Apply(b.state.Image(), b.state.AppliedRecords())
}

func topicID(name string) wire.TopicID { return wire.TopicID{name[0]} }

// topic returns the records of a topic with one partition, which its first replica leads.
func topic(name string, replicas ...wire.BrokerID) []metadata.Record {
	return []metadata.Record{
		&metadata.TopicRecord{Name: name, ID: topicID(name)},
		&metadata.PartitionRecord{Topic: topicID(name), Replicas: replicas, ISR: replicas, Leader: replicas[0]},
	}
}

// checkTopics fails the test unless exactly these topics have a partition open, and a log on the
// disk.
func (b *testBroker) checkTopics(names ...string) {
	b.t.Helper()
	var open, held []string
	for _, p := range b.opts.Partitions.All() {
		open = append(open, p.Name.Topic)
	}
	if slices.Sort(open); !slices.Equal(open, names) {
		b.t.Errorf("partitions of %v are open, want %v", open, names)
	}
	for _, r := range b.opts.Disk.Replicas() {
		held = append(held, r.Topic)
	}
	if slices.Sort(held); !slices.Equal(held, names) {
		b.t.Errorf("the log directory has replicas of %v, want %v", held, names)
	}
}

func (b *testBroker) appendRecord(key wire.TopicIDPartition) {
	var record batch.Builder // a replica without records has no directory
	record.Reset(batch.Template{})
	if err := record.Append(1, nil, []byte("kept"), nil); err != nil {
		b.t.Fatal(err)
	}
	raw, err := record.Finish()
	if err != nil {
		b.t.Fatal(err)
	}
	if _, code, err := b.opts.Disk.Log(key).AppendAsLeader(storage.Append{Batches: raw}); code != wire.ErrNone || err != nil {
		b.t.Fatal(code, err)
	}
}

// Images before Begin change nothing on the disk: Begin applies the newest one as a whole.
func TestImagesBeforeBeginAreIgnored(t *testing.T) {
	b := newTestBroker(t)
	if err := b.opts.Disk.Add(disk.Replica{TopicID: topicID("z"), Topic: "z"}); err != nil {
		t.Fatal(err)
	}
	b.change(topic("a", self)...)
	if held := b.opts.Disk.Replicas(); len(held) != 1 || held[0].Topic != "z" {
		t.Errorf("the log directory has replicas %v, want only that of z", held)
	}
}

// DirectoryFailed gets a list of the replicas in a directory that has failed. A replica may have
// been moved to another directory after the list was made. It stays open. In this test, the replica
// on the list is in a directory that works.
func TestAMovedReplicaOutlivesItsOldDirectory(t *testing.T) {
	b := newTestBroker(t)
	if err := b.Begin(); err != nil {
		t.Fatal(err)
	}
	b.change(topic("a", self)...)
	b.DirectoryFailed([]wire.TopicIDPartition{{Topic: topicID("a")}})
	b.checkTopics("a")
}

// A replica is opened when it is assigned to this broker, and removed when the topic is deleted or
// moved away. If that happened while the broker was down, the replica is removed at the start.
func TestMetadataChangesAreApplied(t *testing.T) {
	b := newTestBroker(t)
	if err := b.opts.Disk.Add(disk.Replica{TopicID: topicID("z"), Topic: "z"}); err != nil {
		t.Fatal(err)
	}
	b.change(topic("a", self, other)...)
	if err := b.Begin(); err != nil {
		t.Fatal(err)
	}
	b.checkTopics("a")
	b.change(append(topic("b", other), topic("c", self)...)...)
	b.checkTopics("a", "c")
	b.change(&metadata.PartitionChange{Topic: topicID("a"), Replicas: []wire.BrokerID{other}, ISR: []wire.BrokerID{other}, Leader: other})
	b.checkTopics("c")
	b.change(&metadata.RemoveTopic{Topic: topicID("c")})
	b.checkTopics()
	if b.deletions != 1 {
		t.Errorf("OnTopicsDeleted was called %d times, want once", b.deletions)
	}
	if all, unclean := b.Elections(); all != 1 || unclean != 0 {
		t.Errorf("%d elections, %d unclean; want 1 and 0", all, unclean)
	}
}

// An image that comes as a snapshot, without the commands that led to it, has the same effect as
// these commands.
func TestASnapshotIsTakenAsAWhole(t *testing.T) {
	b := newTestBroker(t)
	b.change(append(topic("a", self), topic("b", self)...)...)
	if err := b.Begin(); err != nil {
		t.Fatal(err)
	}
	missedRecords := append([]metadata.Record{&metadata.RemoveTopic{Topic: topicID("a")}}, topic("c", self)...)
	if _, err := b.state.Apply(2, 1, metadata.Command{Term: 1, Records: missedRecords}); err != nil {
		t.Fatal(err)
	}
	b.Apply(b.state.Image(), nil)
	b.checkTopics("b", "c")
}

// If the metadata was recovered, replicas that it does not know are kept under another name.
func TestUnknownReplicasAreKeptAfterARecovery(t *testing.T) {
	b := newTestBroker(t)
	b.opts.KeepUnknown = true
	callbackErr := errors.New("the metadata history was not confirmed")
	b.opts.AfterDiscard = func() error { return callbackErr }
	r := disk.Replica{TopicID: topicID("z"), Topic: "z"}
	if err := b.opts.Disk.Add(r); err != nil {
		t.Fatal(err)
	}
	b.appendRecord(r.Key())
	if err := b.Begin(); !errors.Is(err, callbackErr) {
		t.Errorf("Begin returns %v, want the error of AfterDiscard", err)
	}
	b.checkTopics()
	names, err := b.files.List(b.opts.Disk.Dir())
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, r.DirName()+".") && strings.HasSuffix(n, "-aside") }) {
		t.Errorf("the log directory has %q, want the replica in a directory whose name ends in -aside", names)
	}
}

// A changed setting of a topic is in force at once. A changed setting of the brokers is in force at
// once for all topics.
func TestChangedSettingsAreApplied(t *testing.T) {
	b := newTestBroker(t)
	b.change(topic("a", self)...)
	if err := b.Begin(); err != nil {
		t.Fatal(err)
	}
	maxBytes := func() int {
		return b.opts.Partitions.Partition(wire.TopicIDPartition{Topic: topicID("a")}).Settings().MaxMessageBytes
	}
	value := func(s string) *string { return &s }
	b.change(&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceBroker}, Name: "message.max.bytes", Value: value("2000")})
	if got := maxBytes(); got != 2000 || b.settingsApplied != 2 {
		t.Errorf("the limit is %d, and the broker's settings were applied %d times; want 2000, and 2: at the start and now", got, b.settingsApplied)
	}
	b.change(&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: "a"}, Name: "max.message.bytes", Value: value("3000")})
	if got := maxBytes(); got != 3000 || b.settingsApplied != 2 {
		t.Errorf("the limit is %d, and the broker's settings were applied %d times; want 3000 and 2", got, b.settingsApplied)
	}
}

// A replica that is not on this broker is reported as suspect, so that the controller does not rely
// on it.
func TestReplicaStates(t *testing.T) {
	b := newTestBroker(t)
	b.change(topic("a", self)...)
	if err := b.Begin(); err != nil {
		t.Fatal(err)
	}
	states := ReplicaStates(b.opts.Disk, []wire.TopicIDPartition{{Topic: topicID("a")}, {Topic: topicID("b")}})
	if len(states) != 2 || states[0].Suspect || !states[1].Suspect {
		t.Errorf("states %+v, want that only the second replica, which is not here, is suspect", states)
	}
	if b.failed != nil {
		t.Errorf("the node failed: %v", b.failed)
	}
}

func TestTheKeysOfTheCleanersFitASmallNode(t *testing.T) {
	for memory, want := range map[int64]int64{0: 128 << 20, 256 << 20: 64 << 20, 8 << 30: 128 << 20} {
		if got := fitCleaner(disk.CleanerOptions{MapBytes: 128 << 20}, memory).MapBytes; got != want {
			t.Errorf("with %d bytes of memory the keys get %d, want %d", memory, got, want)
		}
	}
}
