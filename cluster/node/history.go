package node

import (
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
)

// The functions in this file are for nodes whose metadata is of another history. A recovery (see
// datadir.OpenRecovery) begins a new history of the metadata. Some nodes may still have metadata of the
// previous history.

// refuseOtherHistory is called when another node has a different history of the metadata. It
// returns the error with which this node refuses the other one. If the other node has metadata of a
// later history, this node is not part of the cluster any more, and stops, also if it has started
// already.
//
// The parameter holdsHistory is true if this node has metadata of its history. It is false if the
// node was set to follow a recovery, and has only the id of the new history so far.
func (n *Node) refuseOtherHistory(other rpc.Identity, holdsHistory bool) error {
	mustStop, err := datadir.CompareHistories(datadir.NodeHistory{Directory: n.dir.ID, HistoryID: n.dir.HistoryID, HoldsHistory: holdsHistory},
		datadir.NodeHistory{Directory: other.Directory, HistoryID: other.HistoryID, HoldsHistory: other.HoldsHistory})
	if mustStop {
		n.run.failStart(err)
	}
	return err
}

// logAwaitedRecovery logs a warning if this node was set to follow a recovery, and has no metadata
// of that recovery yet.
func (n *Node) logAwaitedRecovery() {
	if n.dir.HistoryID != "" && n.dir.Broker >= 0 && !n.dir.HoldsHistory(n.metadata.Image()) {
		n.log.Warn("this node was set to follow a recovery, and waits for a node that has the metadata of this recovery; if the name of the recovery was wrong, stop this node, and run 'kraftgo cluster recover --data DIR --undo' to put its old metadata back",
			"recovery", n.dir.HistoryID, "data directory", n.config.Data)
	}
}
