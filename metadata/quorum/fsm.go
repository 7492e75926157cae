package quorum

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/wire"
)

// fsm is a feed.LocalCopy as raft's state machine. The LocalCopy may be ahead of raft, since it
// also gets commands that were fetched from other brokers. So the LocalCopy skips a command from
// raft that it has applied already. And the state in a snapshot may have a higher index than raft
// stores with the snapshot.
type fsm feed.LocalCopy

// Apply implements raft.FSM. It returns the error of the command, or nil. [Quorum.Propose] gets
// this value from raft.
func (f *fsm) Apply(l *raft.Log) any {
	if l.Type != raft.LogCommand {
		return nil
	}
	if err := (*feed.LocalCopy)(f).Apply(feed.Entry{Index: wire.Index(l.Index), Term: wire.Term(l.Term), Data: l.Data}); err != nil {
		return err
	}
	return nil
}

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	local := (*feed.LocalCopy)(f)
	// After a fatal error the state lacks commands, and must not replace them in the log.
	return fsmSnapshot{local.Snapshot()}, local.FatalError()
}

// Restore implements raft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	return errors.Join((*feed.LocalCopy)(f).Restore(r), r.Close())
}

// fsmSnapshot is a metadata.Snapshot as raft's snapshot.
type fsmSnapshot struct{ snapshot *metadata.Snapshot }

// Persist implements raft.FSMSnapshot. raft calls it while it applies further commands.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := s.snapshot.WriteTo(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s fsmSnapshot) Release() {}
