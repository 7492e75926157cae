package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/analysis"
	"github.com/kraftgo/kraftgo/cluster/operate/check"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/producing"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// maxCommandBytes is the size of the largest record that a command has in its text.
const maxCommandBytes = 8 << 10

// recordBytes estimates the size of a record as text.
func recordBytes(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value) + 20
	}
	return size
}

// partitionerField returns the field for --partitioner. The hint says what happens without a choice.
func partitionerField(hint string) field {
	f := field{Name: "partitioner", Label: "Partitioner", Choices: []choice{{"", "default"}}, Hint: hint + " 'kraftgo produce --help' says which clients use each hash."}
	for _, name := range slices.Sorted(maps.Keys(records.Partitioners)) {
		f.Choices = append(f.Choices, choice{name, name})
	}
	return f
}

// readPartitioner returns the choice in partitionerField, and the flags that say the same.
func readPartitioner(form url.Values) (_ records.Partitioner, flags []string, _ error) {
	p, err := records.ParsePartitioner(form.Get("partitioner"))
	if p != nil {
		flags = []string{flag("partitioner", form.Get("partitioner"))}
	}
	return p, flags, err
}

// followKeys returns the partitioner for a record: the chosen one, or else that of the keys in its topic.
// The notes are for the review.
func (v *visit) followKeys(ctx context.Context, r *kgo.Record, chosen records.Partitioner) (_ records.Partitioner, notes []string, _ error) {
	if chosen != nil || r.Key == nil || r.Partition != records.AnyPartition {
		return chosen, nil, nil
	}
	placer := v.newKeyPlacer(ctx, r.Topic, &notes)
	if err := placer.Check(r); err != nil {
		return nil, nil, err
	}
	partitioner, err := records.ParsePartitioner(placer.Hash())
	return partitioner, notes, err
}

// newKeyPlacer returns a placer that adds to notes, unless that is nil.
func (v *visit) newKeyPlacer(ctx context.Context, topic string, notes *[]string) *analysis.KeyPlacer {
	placer := &analysis.KeyPlacer{Ctx: ctx, Client: v.kafka, Topic: topic}
	if notes != nil {
		placer.Note = func(text string) { *notes = append(*notes, "The "+text+".") }
	}
	return placer
}

// writeChange returns the change for a record, without its function apply. The flags are for its command.
func (v *visit) writeChange(ctx context.Context, r *kgo.Record, flags []string) (*change, error) {
	t, err := v.topic(ctx, r.Topic)
	if err != nil {
		return nil, err
	}
	if int(r.Partition) >= len(t.Partitions) {
		return nil, fmt.Errorf("there is no partition %d; %s has 0 to %d", r.Partition, t.Topic, len(t.Partitions)-1)
	}
	if t.IsInternal {
		return nil, fmt.Errorf("the brokers keep their own data in topic %s, and take no records for it", t.Topic)
	}
	if err := v.checkWrite(ctx, r); err != nil {
		return nil, err
	}
	if err := check.Schemas(ctx, v.cluster, t, r); err != nil {
		return nil, err
	}
	c := &change{summary: "This record will be written to " + r.Topic + ".", preview: newTable("", "Key", "Value", "Headers", "Partition"), button: "Write"}
	key, value, partition := newSnippet(r.Key, 120), newSnippet(r.Value, 300), "by the key"
	if r.Partition >= 0 {
		partition = itoa(r.Partition)
	}
	var headers []string
	for _, h := range r.Headers {
		headers = append(headers, newSnippet([]byte(h.Key), 60).Text+"="+newSnippet(h.Value, 60).Text)
	}
	c.preview.add(cell{Text: key.Text, Tone: cmp.Or(key.Tone, "mono")}, cell{Text: value.Text, Tone: cmp.Or(value.Tone, "mono")}, text(operate.FormatNames(headers)), text(partition))
	if r.Value == nil {
		c.confirm = r.Topic
	}
	if c.notes = v.schemaWarnings(ctx, r); recordBytes(r) > maxCommandBytes {
		c.Command = v.command("produce", []string{r.Topic}, append(flags, "--input json --file record.json")...)
		return c, nil
	}
	var line strings.Builder
	e := json.NewEncoder(&line)
	e.SetEscapeHTML(false)
	err = e.Encode(jsonRecord(r))
	text := strings.NewReplacer(`'`, `\u0027`, `"partition":null,`, "").Replace(escape.JSON(strings.TrimSpace(line.String())))
	c.Command = `printf '%s\n' '` + text + "' |\n" + v.command("produce", []string{r.Topic}, append(flags, "--input json")...)
	return c, err
}

// checkWrite returns why the brokers would refuse a record, as far as the topic's settings show it. A user who
// may not read those gets the broker's reason after the confirmation.
func (s *session) checkWrite(ctx context.Context, r *kgo.Record) error {
	if err := mirrors.CheckWritable(ctx, s.cluster, r.Topic); err != nil {
		return err
	}
	settings, _ := s.cluster.Settings(ctx, topicResource(r.Topic)) // empty after an error
	isCompacted := slices.ContainsFunc(settings, func(s operate.Setting) bool {
		return s.Name == "cleanup.policy" && s.Value != nil && strings.Contains(*s.Value, "compact")
	})
	if isCompacted && r.Key == nil {
		return fmt.Errorf("topic %s is compacted (cleanup.policy=compact), so each record needs a key", r.Topic)
	}
	return producing.FindLimit(ctx, s.kafka, r.Topic).Check("the record", r)
}

// writeBasis returns the basis of the change for a record. Its notes are not part of that, since they depend on
// the topic's newest keys. The outcome is that of the record's original, if it has one.
func writeBasis(c *change, r *kgo.Record, partitioner records.Partitioner, outcome scan.Outcome) any {
	hash := int32(0)
	if r.Key != nil && r.Partition == records.AnyPartition {
		if partitioner == nil {
			partitioner, _ = records.ParsePartitioner(records.DefaultPartitioner) // it is known
		}
		hash, _ = partitioner(r.Key, math.MaxInt32)
	}
	return []any{c.summary, r.Partition, hash, outcome == scan.Aborted}
}

// write sends a record with a client of its own, whose end also ends the attempts.
func (s *session) write(ctx context.Context, c *change, r *kgo.Record, partitioner records.Partitioner) error {
	limit := producing.FindLimit(ctx, s.kafka, r.Topic)
	limit.LeaveToBroker()
	var reason atomic.Pointer[string] // the client library passes on only the code
	noteReason := func(response *kmsg.ProduceResponse) {
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				reason.Store(new(producing.InvalidRecordReason(&p)))
			}
		}
	}
	options := append(producing.WatchResponses(s.kafka, limit.NoteResponse, noteReason), limit.Option(), kgo.RecordDeliveryTimeout(15*time.Second), kgo.RecordPartitioner(partitioner))
	client, err := kgo.NewClient(slices.Concat(s.options, options)...)
	if err != nil {
		return err
	}
	defer client.Close()
	done := make(chan error, 1)
	client.Produce(ctx, r, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kgo.ErrRecordTimeout) {
		return errors.New("the record was not acknowledged in time, and may or may not be written; the topic's page shows its problems")
	}
	if err == nil {
		c.Done, c.next = fmt.Sprintf("The record was written to partition %d, at offset %d.", r.Partition, r.Offset), recordURL("record", r.Topic, r.Partition, r.Offset)
	}
	if text := reason.Load(); text != nil && *text != "" {
		return operate.WrapAnswer("write to "+r.Topic, err, *text)
	}
	return mirrors.ExplainRefusedWrite(ctx, s.cluster, r.Topic, operate.WrapError("write to "+r.Topic, limit.Explain("the record", r, err)))
}

const keepsPartitionHint = "By default, a record keeps its partition in its own topic, and in another one its key gets the hash of the keys there."

func sendAgainFields(_ context.Context, v *visit) ([]field, error) {
	return []field{
		{Name: "target", Label: "To the topic", Value: v.param("topic"), Hint: "The copy has the same key, value and headers, and a new timestamp."},
		partitionerField(keepsPartitionHint),
	}, nil
}

// planSendAgain keeps only the record's place, and reads it again later: a session may have several plans.
func planSendAgain(ctx context.Context, v *visit, form url.Values) (c *change, err error) {
	source, target := v.param("topic"), strings.TrimSpace(form.Get("target"))
	partitioner, flags, err := readPartitioner(form)
	if err != nil {
		return nil, err
	}
	var notes []string
	var outcome scan.Outcome
	withCopy := func(ctx context.Context, use func(*kgo.Record) error) error {
		return v.withRecord(ctx, source, func(r *storedRecord) error {
			notes, outcome = outcomeNotes(r.outcome), r.outcome
			if target != source || partitioner.Hashes(r.Key) {
				r.Partition = records.AnyPartition
			}
			return use(&kgo.Record{Topic: target, Partition: r.Partition, Key: r.Key, Value: r.Value, Headers: r.Headers})
		})
	}
	var followed records.Partitioner
	var basis any
	err = withCopy(ctx, func(r *kgo.Record) (err error) {
		if c, err = v.writeChange(ctx, r, flags); err != nil {
			return err
		}
		var hashNotes []string
		followed, hashNotes, err = v.followKeys(ctx, r, partitioner)
		c.notes = append(c.notes, hashNotes...)
		basis = writeBasis(c, r, followed, outcome)
		return err
	})
	if err == nil {
		c.notes = append(notes, c.notes...)
		c.basis = basis
		c.apply = func(ctx context.Context) error {
			return withCopy(ctx, func(r *kgo.Record) error { return v.write(ctx, c, r, followed) })
		}
	}
	return c, err
}
