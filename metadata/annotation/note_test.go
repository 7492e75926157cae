package annotation

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

type sample struct{ ID int }

func (s *sample) IsWhole() bool { return s.ID != 0 }

func TestNoteIsAbsentReadableOrAnError(t *testing.T) {
	note := JSON[sample](Point)
	for _, c := range []struct {
		parts        []string
		id           int
		isUnreadable bool
	}{
		{parts: nil},
		{parts: []string{`{"ID":1,"later":{}}`}, id: 1},
		{parts: []string{`{"ID":1`, `2}`}, id: 12},
		{parts: []string{`{"ID":1`, `2`}, isUnreadable: true},
		{parts: []string{`{"ID":"1"}`}, isUnreadable: true},
		{parts: []string{`{}`}, isUnreadable: true},
		{parts: []string{`null`}, isUnreadable: true},
		{parts: []string{``}, isUnreadable: true},
	} {
		// A topic may have the name of a key.
		m := metadata.NewState().Image().With(&metadata.ConfigRecord{Resource: Point.resource("reserved"), Name: Point.Key, Value: new("x")})
		for i, part := range c.parts {
			m = m.With(&metadata.ConfigRecord{Resource: Point.resource(""), Name: PartKey(Point.Key, i), Value: &part})
		}
		got, err := note.Read(m, "")
		listed := note.Unreadable(m)
		if got.ID != c.id || (err != nil) != c.isUnreadable || (listed != nil) != c.isUnreadable {
			t.Errorf("got %v, %v and the list %v, want %+v", got, err, listed, c)
		}
		for _, e := range listed {
			if records, err := (Set{note}).Repair(m, e, Removal); len(records) != len(c.parts) {
				t.Errorf("the removal of %q has %d records and %v, want one for each part", c.parts, len(records), err)
			}
		}
	}
}
