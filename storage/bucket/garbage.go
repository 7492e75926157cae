package bucket

import (
	"slices"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// needs is what the horizon of a sweep and its roots need.
type needs struct {
	horizon int64
	named   refSet        // tables, metadata and pieces
	packed  []numberRange // the points whose packs their rows need
	hidden  []numberRange // the pieces that unreadable lists may name
}

// fate is what a sweep does with an object, and why.
type fate string

const (
	keepForeign fate = "kept: kraftgo does not write such a name"
	keepRecent  fate = "kept: it was written for a point that is kept"
	keepNamed   fate = "kept: the horizon or a root names it"
	keepPacked  fate = "kept: rows need the packs of its point"
	keepHidden  fate = "kept: a list that cannot be read may name it"

	deletePartial fate = "deleted: its upload has never ended"
	deleteUnnamed fate = "deleted: no kept point names it"
)

// fateOf decides about a name that the listing of a folder has.
//
// A point after the horizon names an older object only if its parent does, or if it is a root. So
// garbage stays garbage, and a late sweep does no harm.
func (n *needs) fateOf(folder, name string) fate {
	ref, isOurs := refOfName(folder, store.WholeName(name))
	hasIt := func(r numberRange) bool { return r.first <= ref.Number && ref.Number <= r.last }
	isForPacks := folder == packsFolder || folder == pointsFolder
	switch {
	case !isOurs:
		return keepForeign
	case ref.Number >= n.horizon:
		return keepRecent
	case name != store.WholeName(name):
		return deletePartial
	case isForPacks && slices.ContainsFunc(n.packed, hasIt):
		// A pack has the number of its point. So no ancestor is read, and a lost one stops no sweep.
		return keepPacked
	case !isForPacks && n.named.mayHave(ref):
		return keepNamed
	case folder == piecesFolder && slices.ContainsFunc(n.hidden, hasIt):
		// Its content would not tell whose it is, since chains share pieces.
		return keepHidden
	}
	return deleteUnnamed
}

// refOfName returns the number and the id in the name of an object; false: it is not one of ours.
func refOfName(folder, name string) (Ref, bool) {
	if folder == pointsFolder {
		n, ok := parsePointName(name)
		return Ref{Number: n.Number, ID: n.ID}, ok
	}
	return parseRef(folder, name)
}
