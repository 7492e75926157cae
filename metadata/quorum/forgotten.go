package quorum

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// lastPlacement returns the last entry of a log that gives replicas to brokers, or the zero value.
// It ignores entries up to the index applied, and those that cannot be read, which raft reports.
func lastPlacement(store Store, applied wire.Index) raft.Log {
	places := func(r metadata.Record) bool {
		change, isChange := r.(*metadata.PartitionChange)
		return r.Type() == metadata.TypePartition || isChange && change.Replicas != nil
	}
	last, _ := store.LastIndex()
	for index := last; index > uint64(applied); index-- {
		var entry raft.Log
		if store.GetLog(index, &entry) != nil {
			break
		}
		if entry.Type != raft.LogCommand {
			continue
		}
		if c, err := metadata.DecodeCommand(entry.Data); err == nil && slices.ContainsFunc(c.Records, places) {
			return raft.Log{Index: entry.Index, Term: entry.Term}
		}
	}
	return raft.Log{}
}

// MayHaveForgottenReplicas reports whether the cluster's metadata lacks a placement of replicas that
// this node's log had at its start. That entry was either never committed, or a voter from an older
// copy of its disk has formed a majority with one that lagged. A replica that the metadata lacks
// then need not be a deleted one. The caller must have applied a command that was proposed after Open.
func (q *Quorum) MayHaveForgottenReplicas() bool {
	return q.opts.Metadata.Lacks(wire.Index(q.placementAtOpen.Index), wire.Term(q.placementAtOpen.Term))
}
