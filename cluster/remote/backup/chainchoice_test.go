package backup

import (
	"slices"
	"testing"
)

func TestChooseBase(t *testing.T) {
	present := []base{presentEnd, lastPoint, presentPieces}
	presentOrNew := append(slices.Clone(present), newChain)
	for _, c := range []struct {
		name    string
		state   chainState
		fitting []base
		want    base
	}{
		{"a log goes on", chainState{}, presentOrNew, presentEnd},
		{"a small new log", chainState{}, []base{newChain}, newChain},
		{"a large new log", chainState{}, nil, noBase},
		{"a replacement is complete", chainState{}, []base{presentEnd, nextChain}, nextChain},
		{"a replacement of a lost chain is complete", chainState{isLost: true}, []base{newChain, nextChain}, nextChain},
		{"a small log has lost a piece", chainState{isLost: true}, presentOrNew, newChain},
		{"a large log has lost a piece", chainState{isLost: true}, present, noBase},
		{"an outdated chain", chainState{isCheapToRenew: true}, presentOrNew, newChain},
		{"an outdated chain without a replacement", chainState{isCheapToRenew: true}, present, presentEnd},
		{"the log was cut within the packs", chainState{}, []base{presentPieces, newChain}, presentPieces},
		{"a deleted log is left from its packs on", chainState{isDeleted: true}, []base{lastPoint}, lastPoint},
		{"a live log keeps its new pieces", chainState{}, []base{lastPoint}, noBase},
	} {
		fits := func(b base) bool { return slices.Contains(c.fitting, b) }
		if got := chooseBase(c.state, fits); got != c.want {
			t.Errorf("%s: got base %d, want %d", c.name, got, c.want)
		}
	}
}
