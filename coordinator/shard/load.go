package shard

import (
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/segment"
)

// MaxLoadWait is how long a shard may load its state before the waiting requests are refused. Most
// loads take a few milliseconds. A client retries 100 ms after a refusal, so it loses nothing if
// its request waits for as long.
const MaxLoadWait = 100 * time.Millisecond

// These are the shortest and the longest pause between two checks whether the high watermark is
// settled ([Journal.Bounds]): whether it has reached the start of the leader epoch. The next
// fetches of the followers move the high watermark there, if enough replicas are in sync.
const (
	minSettlePoll = 5 * time.Millisecond
	maxSettlePoll = 100 * time.Millisecond
)

// loadRetryInterval is the pause after a failed attempt to load.
const loadRetryInterval = time.Second

// load applies the part of the log that the store does not have yet, and then loads the state from
// the store. It retries after errors. It returns true when the shard can serve requests, and false
// if the shard is stopped before.
func (s *Shard) load() bool {
	pause := minSettlePoll
	for !s.IsStopped() {
		if _, _, settled := s.opts.Journal.Bounds(s.id); settled {
			err := s.restore()
			if err == nil {
				return s.startServing()
			}
			s.noteFailure("could not load the state of a coordinator", err)
			if pause = loadRetryInterval; s.isAtDamage {
				pause = damagePoll
			}
		}
		select {
		case <-s.stopped:
		case <-time.After(pause):
		}
		pause = backoff.Double(pause, minSettlePoll, maxSettlePoll)
	}
	return false
}

// startServing ends the phase of loading, so that submit accepts requests. It returns false if the
// shard was stopped.
func (s *Shard) startServing() bool {
	s.inbox.Lock()
	defer s.inbox.Unlock()
	if s.inbox.phase == phaseStopped {
		return false
	}
	s.inbox.phase = phaseServing
	return true
}

// restore applies the rest of the log to the store, and then loads a new machine from the store.
func (s *Shard) restore() error {
	s.storeBehind = true
	if !s.isAtDamage { // or else what was skipped before that damage would be applied again and again
		if err := s.findStart(); err != nil {
			return err
		}
	}
	if err := s.applySoundLog(); err != nil {
		return err
	}
	s.storeBehind, s.isAtDamage, s.nextWake = false, false, never
	s.watchDamage(0)
	m := s.opts.NewMachine(s)
	if err := m.Load(s.store); err != nil {
		return err
	}
	s.machine = m
	return nil
}

// catchUp applies the rest of the log to the store. If that fails, it logs the error, and
// storeBehind stays true.
func (s *Shard) catchUp() {
	err := s.applySoundLog()
	s.storeBehind = err != nil
	if s.noteFailure("could not apply the log to the offset store", err); s.isAtDamage {
		now, _ := s.Now()
		s.WakeAt(now + damagePoll)
	}
}

// noteFailure logs the error of an attempt to apply the log, which may be nil. It logs damage only
// once, since the attempt is then repeated often.
func (s *Shard) noteFailure(message string, err error) {
	wasAtDamage := s.isAtDamage
	s.isAtDamage = errors.As(err, new(*segment.DamageError))
	if err != nil && err != ErrStopped && !(wasAtDamage && s.isAtDamage) {
		s.opts.Log.Error(message, "topic", s.opts.Topic, "partition", s.id.Partition, "error", err)
	}
}
