package shares

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// maxCopiedRecordBytes limits a record of a compressed batch that a letter copies.
const maxCopiedRecordBytes = 16 << 20

// tierPatience is how long a letter waits for its record from the bucket, before other queues get their turn.
const tierPatience = time.Second

// omittedHeader says why a letter lacks its record's content, although the group copies records. Kafka has
// no such header.
const omittedHeader = "__dlq.errors.content.omitted"

// These are values of omittedHeader.
const (
	recordIsGone      = "retention, a trim or compaction has removed the record"
	contentIsWithheld = "it is withheld: the user who last changed the group's settings for dead letters may not read the record's topic"
)

// omission names a record whose letter cannot have its content.
type omission struct {
	offset wire.Offset
	reason string // "": there is no such record
}

// builtLetters is a batch with the letters of the dead records below an offset.
type builtLetters struct {
	raw        batch.Header // nil: there is no letter
	below      wire.Offset
	hasContent bool
}

// letterBuilder builds one batch of dead letters. Their headers and texts are those of Kafka (KIP-1191).
type letterBuilder struct {
	queue      *queue
	dead       []share.Range // from the range with next on
	next       wire.Offset   // of the first dead record without a letter
	maxBytes   int
	omission   omission
	isFull     bool
	hasContent bool

	batch   batch.Builder
	codec   compress.Codec // of the batch with the record at next
	now     wire.Timestamp
	headers []batch.RecordHeader
}

// buildLetters returns the letters of the first dead records. After an error, they are those before the record
// which has caused it.
func (q *queue) buildLetters(log *storage.Log, c *groupSettings, dead []share.Range, maxBytes int, o omission) (builtLetters, error) {
	b := letterBuilder{queue: q, dead: dead, next: dead[0].First, maxBytes: maxBytes, omission: o, now: wire.Timestamp(q.s.timeOfDay().UnixMilli())}
	var err error
	isWithheld := q.s.withholds(c, q.name.Topic)
	for err == nil && b.wantsMore() {
		switch {
		case !c.copiesRecords:
			err = b.add(batch.Record{}, "")
		case isWithheld:
			err = b.add(batch.Record{}, contentIsWithheld)
		case b.isOmitted(b.next):
			// The letter is alone in its batch, as it would be with its content. So a new leader, which
			// tries it with its content first, repeats the same batch.
			if b.batch.Count() == 0 {
				err = b.add(batch.Record{}, o.reason)
			}
			b.isFull = true
		default:
			err = b.addFromBatch(log)
		}
	}
	if b.batch.Count() == 0 {
		return builtLetters{below: b.next}, err
	}
	raw, finishErr := b.batch.Finish()
	if finishErr != nil {
		return builtLetters{below: dead[0].First}, finishErr
	}
	return builtLetters{raw, b.next, b.hasContent}, err
}

func (b *letterBuilder) isOmitted(o wire.Offset) bool {
	return b.omission.reason != "" && b.omission.offset == o
}

func (b *letterBuilder) wantsMore() bool { return len(b.dead) > 0 && !b.isFull }

// addFromBatch adds the letters of the dead records in the batch that has the next one. The letter of a record
// that retention or compaction has removed is empty.
func (b *letterBuilder) addFromBatch(log *storage.Log) error {
	ctx, cancel := context.WithTimeout(b.queue.s.ctx, tierPatience)
	defer cancel()
	part, _, err := log.Tiers().AwaitAny(ctx, storage.Request{From: b.next, UpTo: log.End(), MaxBytes: 1, MinOneBatch: true})
	slice := &part.Slice
	if slice.Len() == 0 {
		if err == nil {
			err = b.add(batch.Record{}, recordIsGone)
		}
		return err
	}
	h, err := slice.ReadBatch()
	if slice.Release(); err != nil {
		return err
	}
	b.codec = h.Codec()
	selection := batch.Selection{NeedsContent: b.isDead, MaxRecordBytes: maxCopiedRecordBytes}
	readErr := h.EachRecord(selection, func(r *batch.Record) bool {
		if err = b.addEmpty(r.Offset); err == nil && b.wantsMore() && b.next == r.Offset && !b.isOmitted(b.next) {
			err = b.add(*r, "")
		}
		return err == nil && b.wantsMore() && b.next < h.NextOffset() && !b.isOmitted(b.next)
	})
	if err = cmp.Or(err, readErr); err != nil || b.isOmitted(b.next) {
		return err
	}
	return b.addEmpty(h.NextOffset())
}

func (b *letterBuilder) isDead(o wire.Offset) bool {
	i, _ := slices.BinarySearchFunc(b.dead, o, func(r share.Range, o wire.Offset) int { return cmp.Compare(r.Last, o) })
	return i < len(b.dead) && o >= max(b.dead[i].First, b.next)
}

// addEmpty adds letters without content for the dead records below an offset.
func (b *letterBuilder) addEmpty(below wire.Offset) (err error) {
	for err == nil && b.wantsMore() && b.next < below {
		err = b.add(batch.Record{}, recordIsGone)
	}
	return err
}

// add adds the letter of the next dead record, unless the batch is full. If whyOmitted is not empty, the letter
// has it in a header.
func (b *letterBuilder) add(record batch.Record, whyOmitted string) error {
	q, r := b.queue, b.dead[0]
	message := "Offset delivery count exceeded the threshold."
	if r.State == share.Rejected {
		message = "Offset rejected by client."
	}
	b.headers = b.headers[:0]
	for _, h := range [...][2]string{
		{"topic", q.name.Topic}, {"partition", strconv.Itoa(int(q.id.Partition))}, {"offset", strconv.FormatInt(int64(b.next), 10)},
		{"group", q.group.id}, {"delivery.count", strconv.Itoa(int(r.Deliveries))}, {"message", message},
	} {
		b.headers = append(b.headers, batch.RecordHeader{Key: []byte("__dlq.errors." + h[0]), Value: []byte(h[1])})
	}
	if whyOmitted != "" {
		b.headers = append(b.headers, batch.RecordHeader{Key: []byte(omittedHeader), Value: []byte(whyOmitted)})
	}
	const maxLengthsBytes = 20 // by which the record's content makes its fields of lengths longer
	if b.batch.Count() == 0 {
		b.batch.Reset(batch.Template{Codec: b.codec}) // a record that fitted only when compressed must fit again
	} else if b.isFull = b.batch.SizeWith(b.now, nil, nil, b.headers)+record.ContentBytes()+maxLengthsBytes > b.maxBytes; b.isFull {
		return nil
	}
	record.Timestamp = b.now
	if err := b.batch.AppendRecordWith(&record, b.headers); err != nil {
		return err
	}
	b.hasContent = b.hasContent || record.ContentBytes() > 0
	if b.next++; b.next > r.Last {
		if b.dead = b.dead[1:]; len(b.dead) > 0 {
			b.next = b.dead[0].First
		}
	}
	return nil
}
