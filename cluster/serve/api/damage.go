package api

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
)

// recordReadFailure notes that a part of a log could not be read. If the log seems to be damaged
// there, it is checked and repaired.
func (b *Broker) recordReadFailure(operation string, p *replica.Partition, at wire.Offset, err error) {
	if errors.Is(err, storage.ErrRemote) { // its reader has logged it, and the disk has no fault
		return
	}
	b.Faults.Record(operation, p.Name, err, "offset", at)
	if storage.IsDamage(err) {
		b.Disk.CheckLog(p.ID, at)
	}
}

// describeDamage returns a text for operators about the damaged ranges of a log; "": there are
// none.
func describeDamage(p wire.TopicPartition, damages []disk.Damage) string {
	var texts []string
	for _, d := range damages {
		text := fmt.Sprintf("records from offset %d to %d are damaged on this broker, and are being repaired: %v", d.From, d.To-1, d.Err)
		if d.RepairError != nil && (p.Topic == control.OffsetsTopic || p.Topic == control.TransactionTopic) {
			text = fmt.Sprintf("records from offset %d to %d are damaged on this broker (%v), and cannot be repaired yet (%v). If a replica that is down has them, start it. If none has, the coordinator goes on without them, but refuses the offsets and transactional ids whose last records were there. 'kraftgo group reset' gives such a group new offsets. To go on with the older state of all, stop the node and run 'kraftgo storage repair'",
				d.From, d.To-1, d.Err, d.RepairError)
		} else if d.RepairError != nil {
			text = fmt.Sprintf("records from offset %d to %d are damaged on this broker (%v), and cannot be repaired yet (%v). If no other replica with these records comes back, there are two ways to go on. To let one group skip the records, run 'kraftgo group reset GROUP --topic %s --partition %d --to offset:%d --yes'. To let all consumers skip them, stop the node and run 'kraftgo storage repair'",
				d.From, d.To-1, d.Err, d.RepairError, escape.Word(p.Topic), p.Partition, d.To)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, "; ")
}
