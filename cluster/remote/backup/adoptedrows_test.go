package backup

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

func TestAdoptedRows(t *testing.T) {
	const newID = 99
	at := func(o wire.Offset, epoch wire.LeaderEpoch) bucket.Mark {
		return bucket.Mark{Position: logcopy.Position{Offset: o, LastEpoch: epoch}}
	}
	own := bucket.Chain{ID: 1, Head: bucket.Ref{Number: 3}, End: at(100, 0)}
	renamed := bucket.Chain{ID: newID, Head: own.Head, End: own.End, IsGrafted: true}
	foreign := bucket.Chain{ID: 1, Start: 50, Head: bucket.Ref{Number: 7}, End: at(200, 1)}
	parked := bucket.Chain{ID: newID, Start: 50, Head: foreign.Head, End: at(200, parkedEpoch)}
	row := func(c bucket.Chain, isTiered bool) []bucket.Row {
		return []bucket.Row{{Chain: c, End: at(c.End.Offset+5, 1), PacksFrom: 4, IsTiered: isTiered}}
	}
	onlyParked := []bucket.Row{{End: bucket.EmptyAt(0), Next: parked, IsTiered: true}}
	for _, c := range []struct {
		name               string
		own, foreign, want []bucket.Row
	}{
		{"a log goes on from its own pieces", row(own, false), row(foreign, false), []bucket.Row{{Chain: own, End: own.End}}},
		{"a log whose own point is gone begins anew", nil, row(foreign, false), nil},
		{"a tier keeps its own start", row(own, true), row(foreign, true), []bucket.Row{{Chain: renamed, End: own.End, Next: parked, IsTiered: true}}},
		{"a tier that the other history has deleted", row(own, true), nil, []bucket.Row{{Chain: renamed, End: own.End, IsTiered: true}}},
		{"a tier whose own point is gone keeps its objects", nil, row(foreign, true), onlyParked},
		{"a second adoption keeps them too", nil, onlyParked, onlyParked},
	} {
		if got := adoptedRows(c.own, c.foreign, func() uint64 { return newID }); !slices.Equal(got, c.want) {
			t.Errorf("%s: got\n%+v, want\n%+v", c.name, got, c.want)
		}
	}
}
