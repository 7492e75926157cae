package workload

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/wire/batch"
)

// trace returns the batches that each replica of a partition had when it was last read.
func (m *model) trace(name partitionName) string {
	var text strings.Builder
	m.with(name, func(p *partition) {
		text.WriteString("\n  a batch is OFFSETS/eLEADER_EPOCH/pPRODUCER.EPOCH/KIND; KIND is the number of records (after t in a transaction), or that of a marker; | ends a fetch")
		for _, broker := range slices.Sorted(maps.Keys(p.views)) {
			fmt.Fprintf(&text, "\n  broker %d %s", broker, p.views[broker])
		}
	})
	return text.String()
}

func (v *view) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "at %s: start %d, stable %d, high %d:", v.at.UTC().Format(timeFormat), v.start, v.stable, v.high)
	for _, p := range v.responses {
		for rest := p.RecordBatches; len(rest) > 0; {
			h, after, err := batch.Next(rest)
			if err != nil {
				fmt.Fprintf(&text, " (%v)", err)
				break
			}
			fmt.Fprintf(&text, " %d-%d/e%d/p%d.%d/%s", h.BaseOffset(), h.LastOffset(), h.LeaderEpoch(), h.ProducerID(), h.ProducerEpoch(), batchKind(h))
			rest = after
		}
		for _, a := range p.AbortedTransactions {
			fmt.Fprintf(&text, " aborted(p%d from %d)", a.ProducerID, a.FirstOffset)
		}
		text.WriteString(" |")
	}
	return text.String()
}

func batchKind(h batch.Header) string {
	switch {
	case h.Control() && h.Count() == 0:
		return "emptied"
	case h.Control():
		if kind, _, err := batch.ParseControl(h); err == nil && kind == batch.ControlCommit {
			return "COMMIT"
		}
		return "ABORT"
	case h.Transactional():
		return fmt.Sprint("t", h.Count())
	}
	return fmt.Sprint(h.Count())
}
