package tiering

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

func TestWhichFileMayGo(t *testing.T) {
	// The file ends at offset 50, the chain at 80, and the log at 100.
	type state struct {
		bucket.Row
		replicaState
	}
	behind := func(follows bool, p pressure) func(*state) {
		return func(s *state) { s.stable, s.highWatermark, s.follows, s.pressure = 60, 60, follows, p }
	}
	for name, c := range map[string]struct {
		change func(*state)
		match  match
		want   verdict
	}{
		"all is well":                    {func(*state) {}, agrees, mayGo},
		"the chain ends with the file":   {func(s *state) { s.Chain.End.Offset = 50 }, agrees, mayGo},
		"the chain lacks one record":     {func(s *state) { s.Chain.End.Offset = 49 }, agrees, notUploaded},
		"only packs have the rest":       {func(s *state) { s.Chain.End.Offset, s.End.Offset = 30, 100 }, agrees, notUploaded},
		"a transaction after the file":   {func(s *state) { s.stable = 50 }, agrees, mayGo},
		"a transaction, on a short disk": {func(s *state) { s.stable, s.pressure = 49, short }, agrees, notStable},
		"tiering was just switched on":   {func(s *state) { s.IsTiered = false }, agrees, notProtected},
		"the bucket is away":             {func(s *state) { s.Row = bucket.Row{} }, noPieces, noChain},
		"only the next chain has it":     {func(s *state) { s.Next, s.Chain = s.Chain, s.Next }, noPieces, noChain},
		"the topic was compacted":        {func(s *state) { s.Chain.IsOfCompacted = true }, ofCompacted, noChain},
		"the log is suspect":             {func(s *state) { s.isSound = false }, unsoundLog, noChain},
		"a new chain catches up":         {func(s *state) { s.Chain.End.Offset = 19 }, endsInTier, noChain},
		"after an unclean election":      {func(s *state) { s.Chain.End.LastEpoch = 2 }, otherHistory, noChain},
		"a leader lacks records":         {behind(false, short), notReached, noChain},
		"a follower catches up":          {behind(true, relaxed), notReached, noChain},
		"a crowded follower catches up":  {behind(true, crowded), isAhead, mayGo},
	} {
		s := state{
			bucket.Row{IsTiered: true, Chain: bucket.Chain{ID: 1, Head: bucket.Ref{Number: 1}}},
			replicaState{localStart: 20, stable: 100, highWatermark: 100, isSound: true, epochAt: func(wire.Offset) wire.LeaderEpoch { return 3 }},
		}
		s.Chain.End.Offset, s.Chain.End.LastEpoch = 80, 3
		c.change(&s)
		if got := matchChain(&s.Chain, s.replicaState); got != c.match {
			t.Errorf("%s: got %q, want %q", name, got, c.match)
		}
		if got := judgeFile(50, &s.Row, s.replicaState); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestWhatHappensToTheActiveSegment(t *testing.T) {
	for _, c := range []struct {
		pressure pressure
		bytes    int64
		want     activeStep
	}{
		{relaxed, 1 << 30, keepActive},
		{crowded, minSealedBytes - 1, keepActive},
		{crowded, minSealedBytes, sealActive},
		{short, 1, giveUpActive},
		{short, 0, keepActive},
	} {
		if got := judgeActive(replicaState{pressure: c.pressure, bytes: c.bytes}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestWhenAFollowerUsesTheReserve(t *testing.T) {
	for name, c := range map[string]struct {
		due             []wire.Offset
		hasBucket, want bool
	}{
		"its oldest file waits for a marker": {[]wire.Offset{11}, true, true},
		"its oldest file waits for a piece":  {[]wire.Offset{10, 20}, true, false},
		"the bucket is away":                 {[]wire.Offset{11}, false, false},
		"it has no file":                     {nil, true, false},
	} {
		if got := mustCopyToMakeRoom(c.due, replicaState{stable: 10, pressure: short}, c.hasBucket); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestALeaderAsksForPiecesSeldomWhileAFollowerLags(t *testing.T) {
	var l laggards
	begin := time.Now()
	for i, c := range []struct {
		after time.Duration
		lags  bool
		want  wire.Offset
	}{{0, true, 0}, {lagPatience, true, 1}, {time.Minute, true, 1}, {lagPatience + lagRepeat, true, 3}, {time.Hour, false, 0}} {
		l.note(begin.Add(c.after), c.lags, wire.Offset(i))
		if l.awaited != c.want {
			t.Errorf("%+v: pieces are awaited up to offset %d", c, l.awaited)
		}
	}
}
