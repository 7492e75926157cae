package mirror

import (
	"testing"

	"github.com/kraftgo/kraftgo/replication/schedule"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

func TestAStepPassesOnlyAfterItsDeliveryIsCopied(t *testing.T) {
	// The steps at the offsets 0 to 2 confirm nothing, the offset 9 of the target, and its offset 19.
	var list []batch.Header
	for i, delivered := range []wire.Offset{schedule.NoOffset, 9, 19} {
		h, err := (&schedule.Step{Delivered: delivered}).Batch()
		if err != nil {
			t.Fatal(err)
		}
		h.SetBaseOffset(wire.Offset(i))
		list = append(list, h)
	}
	for name, c := range map[string]struct {
		gate stepGate
		want int
	}{
		"the source was not asked":                         {stepGate{copiedBelow: 100}, 1},
		"the copy lacks the last record of the delivery":   {stepGate{target: sourceTarget{checkedBelow: 3, end: 20}, copiedBelow: 9}, 1},
		"the copy has the first delivery":                  {stepGate{target: sourceTarget{checkedBelow: 3, end: 20}, copiedBelow: 10}, 2},
		"the copy has both":                                {stepGate{target: sourceTarget{checkedBelow: 3, end: 30}, copiedBelow: 20}, 3},
		"the last step may be for a newer target":          {stepGate{target: sourceTarget{checkedBelow: 2, end: 30}, copiedBelow: 30}, 2},
		"the steps are for a deleted target":               {stepGate{target: sourceTarget{checkedBelow: 3, end: 5}, copiedBelow: 5}, 3},
		"the target after the deleted one is not all here": {stepGate{target: sourceTarget{checkedBelow: 3, end: 5}, copiedBelow: 4}, 1},
	} {
		count, _, err := c.gate.admit(list)
		if err != nil || count != c.want || c.gate.holdsCopy() != (c.want < len(list)) {
			t.Errorf("%s: %d steps pass (error %v), and holdsCopy is %v; want %d of %d", name, count, err, c.gate.holdsCopy(), c.want, len(list))
		}
	}
}
