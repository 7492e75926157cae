package backup

import "testing"

func TestChooseRegaining(t *testing.T) {
	row := offeredRow{start: 10, piecesEnd: 80, end: 100}
	forgotten := row
	forgotten.isForgotten = true
	for _, c := range []struct {
		name string
		log  electedLog
		row  offeredRow
		want regaining
	}{
		{"a new disk", electedLog{}, row, takeAll},
		{"a new disk after a recovery", electedLog{}, forgotten, takeAll},
		{"a new disk and a topic without records", electedLog{}, offeredRow{}, takeNothing},
		{"a new disk and expired records", electedLog{}, offeredRow{start: 100, end: 100}, takeAll},
		{"a complete log", electedLog{start: 10, first: 10, end: 100}, row, takeNothing},
		{"a log that is ahead", electedLog{start: 10, first: 10, end: 120}, row, takeNothing},
		{"a log that is behind", electedLog{end: 50}, row, takeEnd},
		{"a short log of a later leader", electedLog{end: 5, isNewer: true}, row, takeNothing},
		{"a log with only expired records", electedLog{end: 10}, row, takeAll},
		{"the same after a recovery", electedLog{end: 10}, forgotten, takeNothing},
		{"a log that was trimmed since the point", electedLog{start: 60, first: 60, end: 100}, row, takeNothing},
		{"a log that was trimmed to its end", electedLog{start: 100, first: 100, end: 100}, row, takeNothing},
		{"a lost tier", electedLog{start: 10, first: 80, end: 120, isNewer: true}, row, takeTier},
		{"a lost tier and no files", electedLog{start: 10, first: 80, end: 80}, row, takeAll},
		{"a lost tier that has expired", electedLog{first: 10, end: 100}, row, takeNothing},
		{"a gap between the pieces and the files", electedLog{start: 10, first: 110, end: 120}, row, takeBridge},
		{"a lost segment that packs have", electedLog{start: 10, first: 90, end: 100}, row, takeBridge},
	} {
		if got := chooseRegaining(c.log, c.row); got != c.want {
			t.Errorf("%s: got case %d, want %d", c.name, got, c.want)
		}
	}
}
