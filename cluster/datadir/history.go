package datadir

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/wire"
)

// The functions in this file detect nodes whose metadata is of different histories. A recovery (see
// [OpenRecovery]) begins a new history of the metadata. Some nodes may still have metadata of the
// previous history.

// HoldsHistory reports whether m, the metadata of this node, is of the history that meta.json
// names. After [Follow], a node has no such metadata until it has fetched it from a node of the
// recovery.
func (id *Identity) HoldsHistory(m *metadata.Image) bool {
	return m.ClusterID() != "" && m.HistoryID().String() == id.HistoryID
}

// CheckHistory returns an error if m, the metadata of this node, is not of the history that
// meta.json names. The cause is either a recovery of this directory that was cut short, or a
// meta.json that does not belong to this metadata. A node without metadata passes the check.
func (d *Dir) CheckHistory(m *metadata.Image) error {
	if m.ClusterID() == "" || d.HoldsHistory(m) {
		return nil
	}
	return fmt.Errorf("data directory %s says recovery %q in meta.json and recovery %q in its metadata: 'kraftgo cluster recover' was cut short in this directory, or meta.json does not belong to this metadata. Run that command again with --data %s", d.Path, d.HistoryID, m.HistoryID(), escape.Word(d.Path))
}

// ConfirmHistory notes in meta.json that the node has started with metadata of its present history.
// The first such start after a recovery keeps the replicas that the metadata does not know, under
// another name. After ConfirmHistory, later starts delete such replicas.
func (d *Dir) ConfirmHistory() error {
	if !d.SetAside {
		return nil
	}
	d.SetAside = false
	return d.Write()
}

// NodeHistory describes one of the two nodes that [CompareHistories] compares.
type NodeHistory struct {
	Directory    wire.UUID
	HistoryID    string
	HoldsHistory bool // the node has metadata of this history; false: it has only the name of the history
}

// CompareHistories decides what happens when this node is connected to another one whose metadata
// is of a different history. The parameter ours describes this node, and theirs the other one. This
// node must refuse the connection in any case: the error is never nil, and has the reason. The
// result mustStop is true if this node has to stop too.
//
// This node must stop if the other one has the later history. Then this node is not part of the
// cluster any more, and the cluster would fork if this node went on.
//
// There is one exception. An operator may have set the other node to follow a recovery, by the name
// of the recovery. Until the other node has fetched metadata of this recovery, it has only the
// name, and the operator may have mistyped the name. So this node does not stop.
func CompareHistories(ours, theirs NodeHistory) (mustStop bool, err error) {
	a, err1 := metadata.ParseHistoryID(ours.HistoryID)
	b, err2 := metadata.ParseHistoryID(theirs.HistoryID)
	if err := errors.Join(err1, err2); err != nil {
		return false, err
	}
	if a.Generation == b.Generation {
		return false, fmt.Errorf("the metadata was recovered twice, from the directories of two nodes (recoveries %s and %s): stop the nodes of one recovery, and run 'kraftgo cluster recover --data DIR --follow RECOVERY' on each, with the name of the other recovery", a, b)
	}
	newer, ahead, behind := a, ours, theirs
	if b.Generation > a.Generation {
		newer, ahead, behind = b, theirs, ours
	}
	if !ahead.HoldsHistory {
		return false, fmt.Errorf("the node of directory %s was set to follow recovery %s, and has no metadata of it yet. The node of directory %s does not belong to that recovery. Start a node that does. If there is none, the name was wrong: stop the node that was set to follow, and run 'kraftgo cluster recover --data DIR --undo' with its directory to put its metadata back", ahead.Directory, newer, behind.Directory)
	}
	return newer == b, fmt.Errorf("the cluster's metadata was recovered when its quorum was lost (recovery %s), and the node of directory %s has the metadata from before. Stop that node, and run 'kraftgo cluster recover --data DIR --follow %s' with its directory: its metadata is given up, its partitions stay", newer, behind.Directory, escape.Word(newer.String()))
}
