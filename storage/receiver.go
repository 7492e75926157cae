package storage

import (
	"fmt"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// Receiver carries out the decisions of package logcopy on a log that copies from another one. One
// goroutine at a time may call Apply.
type Receiver struct{ Log *Log }

// Position returns the end of the log, and the leader epoch of its last record.
func (r Receiver) Position() logcopy.Position {
	end := r.Log.End()
	if end <= r.Log.PresentStart() {
		return logcopy.Position{Offset: end, LastEpoch: wire.NoLeaderEpoch}
	}
	return logcopy.Position{Offset: end, LastEpoch: r.Log.EpochAt(end - 1)}
}

// State returns what [logcopy.Decide] needs to know of the log.
func (r Receiver) State() logcopy.Receiver {
	l := r.Log
	_, _, isMissing := l.Missing()
	return logcopy.Receiver{
		Start: l.PresentStart(), TierEnd: l.Tiers().tierEnd(), End: r.Position(), Ends: l.epochEnds, Compaction: l.Compacted(),
		MissesOnlyStart: isMissing && l.Suspect() == "" || Deleter{Log: l}.HasOnlyLostStart(),
	}
}

// Apply carries out a decision. The batches and the description are those of the offer; source may
// be nil. The caller has checked the batches with [CheckCopied].
func (r Receiver) Apply(d logcopy.Decision, batches []byte, source *logcopy.Description) error {
	switch l := r.Log; d.Kind {
	case logcopy.Truncate:
		_, err := l.Truncate(d.Offset)
		return err
	case logcopy.BeginAgain:
		return l.TruncateFullyAndStartAt(d.Offset)
	case logcopy.Begin:
		if err := l.TruncateFullyAndStartAt(d.Offset); err != nil {
			return err
		}
		d.MustStore = d.MustStore || l.Compacted().RemovedBelow != d.Compaction.RemovedBelow
	case logcopy.Continue:
	default:
		return nil
	}
	if d.MustStore {
		if err := r.store(d); err != nil {
			return fmt.Errorf("store how far %s is compacted: %w", r.Log.config.Dir, err)
		}
	} else if source != nil {
		r.Log.AllowRemovalBelow(d.Compaction.RemovedBelow)
	}
	if len(batches) == 0 {
		return nil
	}
	if source == nil {
		source = &logcopy.Description{}
	}
	_, code, err := r.Log.appendCopied(batches, source.Epochs, source.Producers)
	if err == nil && code != wire.ErrNone {
		err = fmt.Errorf("%w: the batches cannot follow offset %d of %s: %w", ErrCorrupt, r.Log.End(), r.Log.config.Dir, code)
	}
	return err
}

// store makes the compaction state of a decision durable.
func (r Receiver) store(d logcopy.Decision) error {
	l := r.Log
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkWritableLocked(); err != nil {
		return err
	}
	if d.Kind == logcopy.Continue { // a repair may have lowered it since the decision
		d.Compaction.CleanedTo = min(d.Compaction.CleanedTo, l.CleanedTo())
	}
	if err := l.makeDirLocked(); err != nil {
		return err
	}
	return l.compacted.store(d.Compaction, true)
}

// makeDirLocked creates the directory of the log, for a file that comes before the first segment.
func (l *Log) makeDirLocked() error {
	if !l.mu.dirMade {
		if err := l.config.FS.Mkdir(l.config.Dir); err != nil {
			return err
		}
		l.mu.dirMade = true
	}
	return nil
}
