package health

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func (h *Health) assessGivenUp(list []backupstatus.GivenUp) {
	if len(list) == 0 {
		return
	}
	var names []string
	for _, g := range list {
		names = append(names, fmt.Sprintf("%s:%d", escape.Line(g.Topic), g.Partition))
	}
	h.Notes = append(h.Notes, operate.Problem{
		Kind: operate.TierGivenUp, Severity: operate.Note, Broker: operate.NoBroker,
		Text: "leaders have gone on without tiered records, which the bucket keeps only for the backup's retention window: " + operate.FormatNames(names),
		Next: fmt.Sprintf("'kraftgo topic restore --point %d --as COPY %s' brings them back, and 'kraftgo bucket status --format json' has the points of all", list[0].Point, escape.Argument(list[0].Topic)),
	})
}
