package datadir

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// silent is an [Inquire] function for a cluster in which no other node responds.
func silent(context.Context, *Dir, [][]byte, string, wire.UUID) Finding { return Finding{} }

// The only voter of a cluster needs no recovery, and the report says so. If the recovery is run
// anyway, the node gets a new history, and the old metadata is kept.
func TestARecoveryBeginsANewHistory(t *testing.T) {
	path := newMember(t)
	r, err := OpenRecovery(path, silent)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	report, err := r.Report(t.Context())
	if !errors.Is(err, ErrQuorumLives) || report.Broker != 1 || !report.Voter || report.Index != 1 {
		t.Errorf("report %+v, %v; want broker 1, a voter with metadata up to index 1, and an ErrQuorumLives", report, err)
	}
	name, kept, err := r.Run()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := quorum.ReadStoredMetadata(kept); err != nil {
		t.Errorf("read the old metadata in %s: %v", kept, err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	d := reopen(t, path)
	now, err := quorum.ReadStoredMetadata(filepath.Join(path, metadataName))
	if err != nil {
		t.Fatal(err)
	}
	m := now.State.Image()
	if d.HistoryID != name || !d.SetAside || !d.HoldsHistory(m) || d.CheckHistory(m) != nil {
		t.Errorf("meta.json has recovery %q, setAside %t, and the metadata %s; want recovery %s in both, and setAside", d.HistoryID, d.SetAside, m.HistoryID(), name)
	}
	if err := d.ConfirmHistory(); err != nil || d.SetAside {
		t.Errorf("setAside is %t after a start in the new history (%v), want false", d.SetAside, err)
	}
	wantError(t, d.CheckHistory(firstMetadata(t)), "was cut short", "--data "+path)
}

// The only voter does not start with damaged metadata, so a recovery is its way to go on.
func TestTheOnlyVoterIsRecoveredIfItIsDamaged(t *testing.T) {
	for _, hasQuorum := range []bool{false, true} {
		path := newMember(t, &metadata.RegisterBroker{Broker: 2, Directory: wire.UUID{2}, Internal: "two"})
		name := filepath.Join(path, metadataName, "raft.db")
		b, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(name, bytes.ReplaceAll(b, []byte("CurrentTerm"), []byte("CurrentTerl")), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		r, err := OpenRecovery(path, func(_ context.Context, _ *Dir, _ [][]byte, address string, _ wire.UUID) Finding {
			if hasQuorum && address == "two" {
				return Finding{State: PeerHasQuorum, Identified: true}
			}
			return Finding{}
		})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		report, err := r.Report(t.Context())
		if hasQuorum {
			wantError(t, err, ErrQuorumLives.Error(), "'Corrupt metadata'")
		} else if err != nil || report.Damage == nil {
			t.Errorf("report %+v, %v; want the corruption, and no error", report, err)
		}
	}
}

// firstMetadata returns metadata of the first history of a cluster.
func firstMetadata(t *testing.T) *metadata.Image {
	t.Helper()
	state := metadata.NewState()
	if _, err := state.Apply(1, 1, metadata.Command{Term: 1, Records: []metadata.Record{&metadata.Cluster{ID: "c"}}}); err != nil {
		t.Fatal(err)
	}
	return state.Image()
}

// If no node of a recovery responds, another node follows it only if the operator is certain of the
// name. Undo puts the old metadata back as long as the node has no metadata of the recovery.
func TestFollowCanBeUndone(t *testing.T) {
	path, name := newMember(t), metadata.HistoryID{Generation: 4, ID: wire.UUID{9}}.String()
	if _, err := Follow(t.Context(), path, name, true, silent); err != nil {
		t.Fatal(err)
	}
	_, err := OpenRecovery(path, silent)
	wantError(t, err, "was set to follow recovery "+name, "--undo")
	if err := Undo(path); err != nil {
		t.Fatal(err)
	}
	if _, err := Follow(t.Context(), path, name, false, silent); !errors.Is(err, ErrUnheard) {
		t.Errorf("follow a recovery of which no node responds: %v, want an ErrUnheard", err)
	}
	wantError(t, Undo(path), "there is nothing to undo")
	d := reopen(t, path)
	if d.HistoryID != "" {
		t.Errorf("the node is of recovery %q, want the first history", d.HistoryID)
	}
}

// While the former quorum works, its nodes must not follow a recovery, even if a node of the
// recovery responds first.
func TestNoNodeFollowsWhileTheQuorumWorks(t *testing.T) {
	recovery := metadata.HistoryID{Generation: 4, ID: wire.UUID{9}}
	recovered := Finding{State: PeerHasQuorum, Identified: true, HistoryID: recovery, HoldsHistory: true}
	for _, responses := range []map[string]Finding{
		{"two": recovered, "three": {State: PeerHasQuorum, Identified: true}},
		{"two": {State: PeerHasQuorum, Identified: true}, "three": recovered},
	} {
		path := newMember(t, &metadata.RegisterBroker{Broker: 2, Directory: wire.UUID{2}, Internal: "two"}, &metadata.RegisterBroker{Broker: 3, Directory: wire.UUID{3}, Internal: "three"})
		inquire := func(_ context.Context, _ *Dir, _ [][]byte, address string, _ wire.UUID) Finding {
			return responses[address]
		}
		if _, err := Follow(t.Context(), path, recovery.String(), true, inquire); !errors.Is(err, ErrQuorumLives) {
			t.Errorf("with the responses %+v, Follow returned %v; want ErrQuorumLives", responses, err)
		}
	}
}

// If a newer kraftgo wrote the metadata, this program cannot read it, and so does not know the
// other nodes that it would have to call. Follow must not give up such metadata.
func TestNewerMetadataIsNotGivenUp(t *testing.T) {
	path, state := newMember(t), metadata.NewState()
	raise := metadata.Command{Term: 1, Records: []metadata.Record{&metadata.Feature{Name: metadata.VersionFeature, Level: metadata.MaxLevel + 1, Release: "7.5"}}}
	if _, err := state.Apply(1, 1, raise); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(path, metadataName)
	if err := errors.Join(os.RemoveAll(dir), quorum.WriteRecovered(dir, wire.UUID{1}, "127.0.0.1:1", state)); err != nil {
		t.Fatal(err)
	}
	_, err := Follow(t.Context(), path, metadata.HistoryID{Generation: 4, ID: wire.UUID{9}}.String(), true, silent)
	wantError(t, err, "install kraftgo 7.5 or newer")
}

// A crash between the two renames of a recovery leaves the node without the metadata directory. The
// next attempt first puts the old metadata back.
func TestARecoveryThatWasCutShortIsRunAgain(t *testing.T) {
	path := newMember(t)
	// When a real recovery renames the directory, meta.json has the generation of the new history
	// already, and the name ends with this generation. In this test, meta.json still has the first
	// history, whose generation is 0.
	if err := os.Rename(filepath.Join(path, metadataName), filepath.Join(path, "metadata.before-recovery-0")); err != nil {
		t.Fatal(err)
	}
	r, err := OpenRecovery(path, silent)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, _, err := r.Run(); err != nil {
		t.Error(err)
	}
}

// Of two nodes with different histories, the node with the older one must stop. The errors on both
// nodes name the node that has to follow the recovery. A node that has only the name of a recovery
// makes no other node stop.
func TestTheNodeWithTheOlderHistoryMustStop(t *testing.T) {
	first, second := metadata.HistoryID{Generation: 1, ID: wire.UUID{1}}.String(), metadata.HistoryID{Generation: 1, ID: wire.UUID{2}}.String()
	us, them := wire.UUID{7}, wire.UUID{8}
	for _, c := range []struct {
		ours, theirs               string // histories
		weHold, theyHold, mustStop bool   // weHold and theyHold: the node has metadata of its history
		texts                      []string
	}{
		{"", first, true, true, true, []string{"directory " + us.String() + " has the metadata from before", "--follow " + first}},
		{first, "", true, true, false, []string{"directory " + them.String() + " has the metadata from before", "--follow " + first}},
		{"", first, true, false, false, []string{"directory " + them.String() + " was set to follow", "--undo"}},
		{first, "", false, true, false, []string{"directory " + us.String() + " was set to follow", "--undo"}},
		{first, second, true, true, false, []string{"recovered twice"}},
		{first, "junk", true, true, false, []string{"junk"}},
	} {
		mustStop, err := CompareHistories(NodeHistory{us, c.ours, c.weHold}, NodeHistory{them, c.theirs, c.theyHold})
		if mustStop != c.mustStop {
			t.Errorf("histories %q and %q: this node must stop: %t, want %t", c.ours, c.theirs, mustStop, c.mustStop)
		}
		wantError(t, err, c.texts...)
	}
}
