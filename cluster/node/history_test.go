package node

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// If two nodes have metadata of different histories, each refuses the other. The node with the
// older history stops. The error of each node names the directory that has to follow the newer
// history. If neither history is older, neither node stops.
func TestNodesOfDifferentHistoriesRefuseEachOther(t *testing.T) {
	first, rival := metadata.HistoryID{Generation: 1, ID: wire.UUID{1}}.String(), metadata.HistoryID{Generation: 1, ID: wire.UUID{2}}.String()
	later := metadata.HistoryID{Generation: 2, ID: wire.UUID{3}}.String()
	ourDirectory, theirDirectory := wire.UUID{7}, wire.UUID{8}
	for _, c := range []struct {
		ours, theirs string   // the histories of this node and of the other
		wantStop     bool     // of this node
		wantTexts    []string // in the error
	}{
		{"", first, true, []string{"recovery " + first, "directory " + ourDirectory.String(), "--follow " + first}},
		{first, "", false, []string{"recovery " + first, "directory " + theirDirectory.String(), "--follow " + first}},
		{first, later, true, []string{"directory " + ourDirectory.String(), "--follow " + later}},
		{first, rival, false, []string{"recovered twice", first, rival, "--follow RECOVERY"}},
		{first, "junk", false, []string{"junk"}},
	} {
		n := &Node{dir: &datadir.Dir{ID: ourDirectory, Identity: datadir.Identity{HistoryID: c.ours}}, run: newRunState(slog.New(slog.DiscardHandler))}
		ctx, cancel := context.WithCancel(t.Context())
		n.run.cancel = cancel
		n.run.starting.Store(true)
		peer := rpc.Identity{Directory: theirDirectory, HistoryID: c.theirs, HoldsHistory: true}
		err := n.refuseOtherHistory(peer, true)
		if err == nil {
			t.Fatalf("histories %q and %q: the node is accepted, want a refusal", c.ours, c.theirs)
		}
		for _, s := range c.wantTexts {
			if !strings.Contains(err.Error(), s) {
				t.Errorf("histories %q and %q: got error %q, want one with %q", c.ours, c.theirs, err, s)
			}
		}
		if stops := len(n.run.failed) == 1; stops != c.wantStop || (ctx.Err() != nil) != c.wantStop {
			t.Errorf("histories %q and %q: this node stops: %v (its start ended with %v), want %v", c.ours, c.theirs, stops, ctx.Err(), c.wantStop)
		}
		cancel()
	}
}

// A node that was set to follow a recovery has only the name of the recovery at first. It gets the
// metadata of the recovery later. Such a node makes no other node stop, since the name may be
// wrong. The error with which the nodes refuse each other says how to undo the setting.
func TestTheNameOfARecoveryStopsNoNode(t *testing.T) {
	name := metadata.HistoryID{Generation: 7, ID: wire.UUID{1}}.String()
	ourDirectory, theirDirectory := wire.UUID{7}, wire.UUID{8}
	for _, follower := range []wire.UUID{ourDirectory, theirDirectory} { // the directory of the node that has only the name
		n := &Node{dir: &datadir.Dir{ID: ourDirectory}, run: newRunState(slog.New(slog.DiscardHandler))}
		peer := rpc.Identity{Directory: theirDirectory, HistoryID: name}
		if follower == ourDirectory {
			n.dir.HistoryID, peer.HistoryID, peer.HoldsHistory = name, "", true
		}
		err := n.refuseOtherHistory(peer, follower == theirDirectory)
		for _, want := range []string{"directory " + follower.String() + " was set to follow", name, "--undo"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got error %v, want one with %q", err, want)
			}
		}
		if len(n.run.failed) > 0 {
			t.Errorf("with follower %s, this node stops; want that it continues", follower)
		}
	}
}
