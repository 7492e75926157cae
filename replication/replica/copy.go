package replica

import (
	"fmt"

	"github.com/kraftgo/kraftgo/storage"
)

// CopyRecords returns the first batches of a range of offsets. Another broker needs these batches
// to repair its own log. Any replica can return them, whether it leads or follows. The replica
// refuses if it does not have the whole range, if the range reaches past its high watermark, if its
// log is compacted less far than the request requires, or if its log is damaged. If the request
// asks for a description, a replica that has deleted the range says so instead ([storage.Copied]).
func (p *Partition) CopyRecords(q storage.Wanted) (c storage.Copied, err error) {
	log, high := p.log, p.HighWatermark()
	if q.IsCommitted {
		high = log.End()
	}
	switch {
	case q == storage.WantedStart: // a suspect replica may be waiting for the one that asks
	case log.Suspect() != "" && !(q.IsCommitted && storage.Deleter{Log: log}.HasOnlyLostStart()):
		return c, fmt.Errorf("%s: the replica is suspect: %s", p.Name, log.Suspect())
	case q.From < log.Start() && !q.Described || q.From >= q.UpTo || q.UpTo > high:
		return c, fmt.Errorf("%s: offsets %d to %d were requested, and the replica has %d to %d", p.Name, q.From, q.UpTo, log.Start(), high)
	}
	if c, err = (storage.Source{Log: log}).Copy(q, high); err != nil {
		return c, fmt.Errorf("%s: %w", p.Name, err)
	}
	return c, nil
}
