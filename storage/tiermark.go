package storage

import (
	"errors"
	"fmt"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// TierMark says outside a log's directory that the log has a tier. Without it, a log that has lost
// the files about its tier looks as if its older records had been deleted on purpose.
//
// The mark is set after these files are durable, and is cleared durably before they are removed. So
// no crash leaves a mark without files.
type TierMark struct {
	IsSet bool
	Start wire.Offset // the tier begins here or later
}

var errLostTier = errors.New("the log has lost its tier, and has not got it back yet")

// Lost returns where the tier began, if the log has lost it.
func (v Tiers) Lost() (start wire.Offset, isLost bool) {
	v.log.mu.Lock()
	defer v.log.mu.Unlock()
	return v.log.mu.tierMark.Start, v.isLostLocked()
}

func (v Tiers) isLostLocked() bool { return v.log.mu.tierMark.IsSet && v.log.tier.Load() == nil }

// setLocked gives the log a tier whose files are written.
func (v Tiers) setLocked(t *Tier) error {
	v.log.tier.Store(t)
	return v.markLocked()
}

// markLocked brings the mark of a log with a tier up to date.
func (v Tiers) markLocked() error {
	l := v.log
	t := l.tier.Load()
	if t == nil {
		return nil
	}
	return v.keepMarkLocked(TierMark{IsSet: true, Start: t.Start})
}

func (v Tiers) keepMarkLocked(m TierMark) error {
	l := v.log
	if m == l.mu.tierMark || l.config.KeepTierMark == nil {
		return nil
	}
	if err := l.config.KeepTierMark(m); err != nil {
		return l.fail(fmt.Errorf("mark the tier of %s: %w", l.config.Dir, err))
	}
	l.mu.tierMark = m
	return nil
}

// giveUpLost makes a log that has lost its tier begin at its first file for good.
func (v Tiers) giveUpLost() error {
	v.log.mu.Lock()
	defer v.log.mu.Unlock()
	if !v.isLostLocked() {
		return nil
	}
	return v.removeFiles()
}

// Regain gives a log its lost tier back: a place has the records from start up to a position, at
// which the log's files begin.
func (v Tiers) Regain(start wire.Offset, to logcopy.Position, place []byte) error {
	l := v.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpenLocked(); err != nil {
		return err
	}
	if !v.isLostLocked() || to.Offset != l.LocalStart() || start >= to.Offset {
		return ErrLogChanged
	}
	t := &Tier{start, to.Offset, place}
	last := wire.EpochStart{Epoch: to.LastEpoch, Start: to.Offset - 1}
	if err := v.writeTier(t, []wire.EpochStart{last}); err != nil {
		return fmt.Errorf("give %s its tier back: %w", l.config.Dir, err)
	}
	l.epochs.prepend([]wire.EpochStart{last}, to.Offset)
	return v.setLocked(t)
}
