package quorum

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/wire"
)

// Only one of three voters survives. Its snapshot and its log together have all acknowledged
// commands. The quorum is re-created from them, with the survivor as the only voter. It begins a
// new history, whose indexes and terms are higher than all earlier ones. Then another voter is
// added, and gets the whole state.
func TestTheLastVoterOfThreeIsRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, all := startThreeVoters(t)
		l := waitForLeader(t, all)
		for i := range 20 {
			commitSetting(t, l, i)
		}
		survivor := others(all, l)[0]
		checkEqualStates(t, commitSetting(t, l, 20), all)
		if err := survivor.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		index := commitSetting(t, l, 21)
		checkEqualStates(t, index, all)
		for _, v := range all {
			if err := v.Close(); err != nil {
				t.Fatal(err)
			}
		}
		written := time.Now().Add(-time.Hour).Truncate(time.Second)
		for _, name := range []string{"raft.db", "feed.log", "feed.snapshot"} {
			if err := os.Chtimes(filepath.Join(survivor.opts.Dir, name), written, written); err != nil && !errors.Is(err, os.ErrNotExist) {
				t.Fatal(err)
			}
		}
		stored, err := ReadStoredMetadata(survivor.opts.Dir)
		if err != nil || stored.Damage != nil {
			t.Fatalf("read the stored metadata: error %v, corruption %v; want neither", err, stored.Damage)
		}
		// Reading must not change the modification times of the files: an operator compares them to
		// find the node that ran last.
		if second, err := ReadStoredMetadata(survivor.opts.Dir); err != nil || !stored.Written.Equal(written) || !second.Written.Equal(written) {
			t.Errorf("StoredMetadata.Written is %s, and %s when the directory is read again; want %s in both; error %v", stored.Written, second.Written, written, err)
		}
		m := stored.State.Image()
		if m.Index() != index || len(stored.Members) != 3 || stored.Term < m.Term() || m.Config(allBrokers)["log.retention.ms"] != "21" || stored.Written.IsZero() {
			t.Fatalf("stored metadata has index %d, want %d; members %v, term %d, settings %v; want three members and the last setting", m.Index(), index, stored.Members, stored.Term, m.Config(allBrokers))
		}
		term := stored.State.BeginHistory(metadata.HistoryID{Generation: 1, ID: wire.UUID{9}}, stored.Term)
		dir := filepath.Join(t.TempDir(), "recovered")
		if err := WriteRecovered(dir, survivor.id, survivor.addr, stored.State); err != nil {
			t.Fatal(err)
		}
		recovered := openIn(t, n, survivor, dir)
		waitUntilLeader(t, recovered.Quorum)
		s, err := recovered.Status()
		if err != nil || len(s.Members) != 1 || s.Term <= term || recovered.Image().Config(allBrokers)["log.retention.ms"] != "21" || recovered.Image().HistoryID().Generation != 1 {
			t.Fatalf("re-created quorum: %+v, error %v, history %v; want one member, a higher term, the last setting, and generation 1", s, err, recovered.Image().HistoryID())
		}
		newVoter := openIn(t, n, others(all, survivor)[0], t.TempDir()) // in an empty directory, as a new node
		for _, kind := range []ChangeKind{Stage, Promote} {
			if s, err = recovered.Status(); err != nil {
				t.Fatal(err)
			}
			if err := recovered.ChangeMembers(t.Context(), Change{kind, newVoter.id, newVoter.addr}, s.Members); err != nil {
				t.Fatal(err)
			}
		}
		checkEqualStates(t, commitSetting(t, recovered, 22), []*voter{recovered, newVoter})
	})
}

// openIn opens a Quorum in a directory, with an empty LocalCopy. Its other options are those of the
// voter v, which is closed.
func openIn(t *testing.T, n *network, v *voter, dir string) *voter {
	t.Helper()
	o := v.opts
	o.Dir, o.Bootstrap, o.Streams = dir, false, n.addHost(v.addr)
	o.Metadata = feed.NewLocalCopy(feed.Options{})
	t.Cleanup(o.Metadata.Close)
	q, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := q.Close(); err != nil {
			t.Error(err)
		}
	})
	return &voter{Quorum: q, store: v.store, id: v.id, addr: v.addr}
}

// settingEntry returns an entry with a command that sets log.retention.ms to the value.
func settingEntry(index wire.Index, term wire.Term, value int) feed.Entry {
	c := retentionCommand(value)
	c.Term = term
	return feed.Entry{Index: index, Term: term, Data: c.AppendTo(nil)}
}

// writeRaftLog writes entries to raft's log in a directory.
func writeRaftLog(t *testing.T, dir string, entries ...feed.Entry) {
	t.Helper()
	store, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if err := store.StoreLog(&raft.Log{Index: uint64(e.Index), Term: uint64(e.Term), Type: raft.LogCommand, Data: e.Data}); err != nil {
			t.Fatal(err)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// writeFetched writes entries to the files in which a broker keeps the commands that it fetched.
func writeFetched(t *testing.T, dir string, entries ...feed.Entry) {
	t.Helper()
	r := feed.NewLocalCopy(feed.Options{})
	defer r.Close()
	s, _, err := feed.OpenStore(dir, r)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		before := r.Image().Index()
		if err := r.Apply(e); err != nil {
			t.Fatal(err)
		}
		if err := s.Append(before, []feed.Entry{e}, r); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// ReadStoredMetadata returns the state after the newest command, whether this is a fetched command
// or an entry of raft's log. An entry of raft's log after the last fetched command is not used if
// the fetched command has a later term. Such an entry was never committed.
func TestStoredMetadataIsFetchedCommandsAndRaftLog(t *testing.T) {
	for name, c := range map[string]struct {
		fetched, raftLog []feed.Entry
		wantSetting      string
		wantIndex        wire.Index
	}{
		"only fetched commands":                                      {fetched: []feed.Entry{settingEntry(3, 1, 3), settingEntry(5, 2, 5)}, wantSetting: "5", wantIndex: 5},
		"only raft's log":                                            {raftLog: []feed.Entry{settingEntry(1, 1, 1), settingEntry(2, 2, 2)}, wantSetting: "2", wantIndex: 2},
		"raft's log has more than was fetched":                       {fetched: []feed.Entry{settingEntry(1, 1, 1)}, raftLog: []feed.Entry{settingEntry(1, 1, 1), settingEntry(2, 1, 2), settingEntry(3, 4, 3)}, wantSetting: "3", wantIndex: 3},
		"raft's log ends where the node was removed from the quorum": {fetched: []feed.Entry{settingEntry(1, 1, 1), settingEntry(9, 3, 9)}, raftLog: []feed.Entry{settingEntry(1, 1, 1), settingEntry(2, 1, 2)}, wantSetting: "9", wantIndex: 9},
		"raft's log has entries that were never committed":           {fetched: []feed.Entry{settingEntry(1, 1, 1), settingEntry(4, 3, 4)}, raftLog: []feed.Entry{settingEntry(1, 1, 1), settingEntry(2, 2, 2), settingEntry(3, 2, 3), settingEntry(4, 2, 44), settingEntry(5, 2, 55)}, wantSetting: "4", wantIndex: 4},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			writeFetched(t, dir, c.fetched...)
			writeRaftLog(t, dir, c.raftLog...)
			r, err := ReadStoredMetadata(dir)
			if err != nil {
				t.Fatal(err)
			}
			if m := r.State.Image(); m.Index() != c.wantIndex || m.Config(allBrokers)["log.retention.ms"] != c.wantSetting {
				t.Fatalf("stored metadata has index %d and settings %v; want index %d and log.retention.ms %s", m.Index(), m.Config(allBrokers), c.wantIndex, c.wantSetting)
			}
		})
	}
}

// A voter was stopped for a long time, and then got a snapshot from the leader. Its log still has
// entries from before it was stopped, with an old configuration. They are not used, and the gap
// between them and the entries after the snapshot is no damage.
func TestStoredMetadataWithEntriesOlderThanTheSnapshot(t *testing.T) {
	state := metadata.NewState()
	c := retentionCommand(30)
	c.Term = 2
	if _, err := state.Apply(30, 2, c); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "metadata")
	if err := WriteRecovered(dir, wire.UUID{7}, "127.0.0.1:7", state); err != nil {
		t.Fatal(err)
	}
	writeRaftLog(t, dir, settingEntry(1, 1, 1), settingEntry(2, 1, 2), settingEntry(31, 2, 31), settingEntry(32, 2, 32))
	store, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err == nil {
		old := raft.Configuration{Servers: []raft.Server{{ID: "1", Address: memberAddress(wire.UUID{1}, "127.0.0.1:1")}, {ID: "2", Address: memberAddress(wire.UUID{2}, "127.0.0.1:2")}}}
		err = store.StoreLog(&raft.Log{Index: 3, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(old)})
	}
	if err == nil {
		err = store.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	r, err := ReadStoredMetadata(dir)
	if err != nil || r.Damage != nil {
		t.Fatalf("read the stored metadata: got %+v, error %v; want no corruption and no error", r, err)
	}
	if m := r.State.Image(); m.Index() != 32 || m.Config(allBrokers)["log.retention.ms"] != "32" || len(r.Members) != 1 || r.Members[0].ID != (wire.UUID{7}) {
		t.Errorf("stored metadata has index %d, settings %v, members %v; want index 32, its setting, and only the member of the snapshot", m.Index(), m.Config(allBrokers), r.Members)
	}
}

// Raft's log begins at index 7, and the fetched commands end at index 1. ReadStoredMetadata returns
// an error, since there may have been commands with the indexes 2 to 6.
func TestStoredMetadataWithAGapIsRefused(t *testing.T) {
	dir := t.TempDir()
	writeFetched(t, dir, settingEntry(1, 1, 1))
	writeRaftLog(t, dir, settingEntry(7, 1, 7))
	if _, err := ReadStoredMetadata(dir); !errors.Is(err, errGap) {
		t.Fatalf("read metadata with a gap: got error %v, want errGap", err)
	}
}

// The file with the fetched commands is damaged. ReadStoredMetadata uses the commands before the
// damage, and reports the damage. It changes nothing in the directory.
func TestStoredMetadataIsReadUpToADamage(t *testing.T) {
	dir := t.TempDir()
	writeFetched(t, dir, settingEntry(1, 1, 1), settingEntry(2, 1, 2))
	name := filepath.Join(dir, "feed.log")
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, append(bytes.Clone(b[:len(b)-1]), b[len(b)-1]^1), 0o600); err != nil {
		t.Fatal(err)
	}
	before := dirContent(t, dir)
	r, err := ReadStoredMetadata(dir)
	if after := dirContent(t, dir); !maps.Equal(before, after) {
		t.Errorf("reading changed the directory from\n%q to\n%q", before, after)
	}
	if err != nil || r.Damage == nil || r.State.Image().Index() != 1 {
		t.Fatalf("read corrupt metadata: error %v, corruption %v, index %d; want no error, some corruption, and index 1", err, r.Damage, r.State.Image().Index())
	}
}

// dirContent returns the contents of the files in a directory, by name. A folder has no content.
func dirContent(t *testing.T, dir string) map[string]string {
	t.Helper()
	list, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, e := range list {
		var b []byte
		if !e.IsDir() {
			b, err = os.ReadFile(filepath.Join(dir, e.Name()))
		}
		if err != nil {
			t.Fatal(err)
		}
		out[e.Name()] = string(b)
	}
	return out
}

// Raft's only snapshot was written by a newer kraftgo. Neither reading the directory nor opening it
// treats this as damage: the errors name the release to install.
func TestASnapshotOfANewerVersionIsNotDamaged(t *testing.T) {
	state := metadata.NewState()
	raise := metadata.Command{Term: 1, Records: []metadata.Record{&metadata.Feature{Name: metadata.VersionFeature, Level: metadata.MaxLevel + 1, Release: "7.5"}}}
	if _, err := state.Apply(1, 1, raise); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "metadata")
	if err := WriteRecovered(dir, wire.UUID{1}, "127.0.0.1:1", state); err != nil {
		t.Fatal(err)
	}
	_, readErr := ReadStoredMetadata(dir)
	local := feed.NewLocalCopy(feed.Options{})
	defer local.Close()
	_, openErr := Open(Options{Dir: dir, ID: wire.UUID{1}, Address: "127.0.0.1:1", Metadata: local, Streams: newNetwork().addHost("127.0.0.1:1")})
	for what, err := range map[string]error{"ReadStoredMetadata": readErr, "Open": openErr} {
		if !errors.Is(err, metadata.ErrUnknownRecord) || !strings.Contains(err.Error(), "install kraftgo 7.5 or newer") {
			t.Errorf("%s: got error %v; want ErrUnknownRecord, and the release 7.5", what, err)
		}
	}
}
