package quorum

import (
	"bytes"
	"errors"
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

// flipIn flips the lowest bit of the last byte of a text in a file. Free pages may have the text too.
func flipIn(t *testing.T, name, text string) {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil || !bytes.Contains(b, []byte(text)) {
		t.Fatalf("%s does not have %q (%v)", name, text, err)
	}
	flipped := []byte(text)
	flipped[len(text)-1] ^= 1
	f, err := os.OpenFile(name, os.O_WRONLY, 0) // in place, for a node that has mapped the file
	must(t, err)
	_, err = f.Write(bytes.ReplaceAll(b, []byte(text), flipped))
	must(t, err, f.Close())
}

func propose(t *testing.T, q *Quorum, c metadata.Command) {
	t.Helper()
	c.Term = q.Term()
	_, err := q.Propose(t.Context(), c)
	must(t, err)
}

func retention(q *Quorum) string { return q.Image().Config(allBrokers)["log.retention.ms"] }

// A sole voter has set the retention to 1110, taken a snapshot, and set it to 2220 and 3330.
func TestADamagedFileStopsOnlyANodeThatNeedsIt(t *testing.T) {
	for name, test := range map[string]struct {
		isCompacted bool   // the log lacks the entries that the snapshot has
		file, text  string // where a bit flips
		refusal     string // "": the node starts
		recovered   string // the retention that a recovery finds after a refusal
	}{
		"an entry after the snapshot":            {file: logFileName, text: "3330", refusal: logFileName, recovered: "2220"},
		"an entry that the snapshot has":         {file: logFileName, text: "1110"},
		"a snapshot that the log replaces":       {file: "snapshots/*/state.bin", text: "1110"},
		"its index, which the log replaces":      {file: "snapshots/*/meta.json", text: `"Index":4`},
		"a snapshot that the node needs":         {isCompacted: true, file: "snapshots/*/state.bin", text: "1110", refusal: snapshotsFolder},
		"the voters of a snapshot that it needs": {isCompacted: true, file: "snapshots/*/meta.json", text: `"Suffrage":0`, refusal: snapshotsFolder},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := Options{Dir: t.TempDir(), Bootstrap: true}
				if test.isCompacted {
					o.TrailingLogs = 1
				}
				q := startSoleVoter(t, o, nil)
				propose(t, q, retentionCommand(1110))
				must(t, q.raft.Snapshot().Error())
				propose(t, q, retentionCommand(2220))
				propose(t, q, retentionCommand(3330))
				must(t, q.Close())
				files, _ := filepath.Glob(filepath.Join(o.Dir, test.file))
				flipIn(t, files[0], test.text)

				o.Bootstrap = false
				if test.refusal == "" {
					for range 2 {
						q = startSoleVoter(t, o, nil)
						if got := retention(q); got != "3330" {
							t.Errorf("the retention is %s, want 3330", got)
						}
						must(t, q.Close())
					}
					return
				}
				if _, err := Open(o); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), filepath.Join(o.Dir, test.refusal)) {
					t.Fatalf("got %v, want ErrDamaged that names %s", err, test.refusal)
				}
				stored, err := ReadStoredMetadata(o.Dir)
				if test.recovered == "" && !errors.Is(err, errGap) {
					t.Errorf("a recovery gets %v, want errGap", err)
				}
				if test.recovered != "" && (err != nil || stored.Damage == nil || stored.State.Image().Config(allBrokers)["log.retention.ms"] != test.recovered) {
					t.Errorf("a recovery finds %+v (%v), want the corruption, and the retention %s", stored, err, test.recovered)
				}
			})
		})
	}
}

// raft refuses a damaged entry even if the node has also fetched its command. A recovery must know of that.
func TestARecoveryReportsDamageThatLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		q := startSoleVoter(t, Options{Dir: dir, Bootstrap: true}, nil)
		propose(t, q, retentionCommand(1110))
		empty := feed.NewLocalCopy(feed.Options{})
		defer empty.Close()
		fetched, _, err := feed.OpenStore(dir, empty)
		must(t, err)
		must(t, fetched.WriteSnapshot(q.opts.Metadata), fetched.Close(), q.Close())
		flipIn(t, filepath.Join(dir, logFileName), "1110")
		stored, err := ReadStoredMetadata(dir)
		if err != nil || stored.Damage == nil || stored.State.Image().Config(allBrokers)["log.retention.ms"] != "1110" {
			t.Errorf("a recovery finds %+v (%v), want the corruption, and the retention 1110", stored, err)
		}
	})
}

// A leader reads old entries for a new member. It must stop rather than send a damaged one, which the
// member would store with a valid checksum.
func TestALeaderSendsNoDamagedEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fatal := make(chan error, 8)
		n := newNetwork()
		open := func(id byte, address string, o Options) *Quorum {
			o.ID, o.Address, o.Streams, o.Metadata = wire.UUID{id}, address, n.addHost(address), feed.NewLocalCopy(feed.Options{})
			t.Cleanup(o.Metadata.Close)
			q, err := Open(o)
			must(t, err)
			t.Cleanup(func() { must(t, q.Close()) })
			return q
		}
		dir := t.TempDir()
		leader := open(1, "n1:9093", Options{Dir: dir, Bootstrap: true})
		waitUntilLeader(t, leader)
		propose(t, leader, retentionCommand(1110))
		status, err := leader.Status()
		must(t, err, leader.ChangeMembers(t.Context(), Change{Stage, wire.UUID{2}, "n2:9093"}, status.Members))
		must(t, leader.Close()) // the entry leaves raft's cache
		leader = open(1, "n1:9093", Options{Dir: dir, Fatal: func(err error) { fatal <- err }})
		waitUntilLeader(t, leader)

		flipIn(t, filepath.Join(dir, logFileName), "1110")
		member := open(2, "n2:9093", Options{Dir: t.TempDir()})
		time.Sleep(time.Minute)
		if len(fatal) == 0 {
			t.Fatal("the leader still runs, want it to stop")
		}
		if err := <-fatal; !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), logFileName) {
			t.Errorf("the leader stops with %v, want ErrDamaged with the file's name", err)
		}
		if got := retention(member); got != "" {
			t.Errorf("the new member has the retention %s, want none", got)
		}
	})
}

func TestASnapshotReplacesEntriesWithoutChecksums(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Options{Dir: t.TempDir()}
		self := raft.Server{ID: raft.ServerID(wire.UUID{7}.String()), Address: memberAddress(wire.UUID{7}, "127.0.0.1:9093")}
		older, err := raftboltdb.NewBoltStore(filepath.Join(o.Dir, logFileName))
		must(t, err)
		must(t, older.SetUint64([]byte(currentTermKey), 1), older.StoreLogs([]*raft.Log{
			{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{self}})},
			{Index: 2, Term: 1, Data: settingEntry(2, 1, 1110).Data},
		}), older.Close())

		q := startSoleVoter(t, o, nil)
		propose(t, q, metadata.Command{Records: []metadata.Record{&metadata.Feature{Name: metadata.VersionFeature, Level: metadata.MinLevel}}})
		time.Sleep(time.Minute)
		if first, _ := q.guarded.FirstIndex(); first != 3 {
			t.Errorf("the log begins at %d, want 3", first)
		}
		must(t, q.Close())
		q = startSoleVoter(t, o, nil)
		if got := retention(q); got != "1110" {
			t.Errorf("after a restart the retention is %q, want 1110", got)
		}
		must(t, q.Close())
	})
}
