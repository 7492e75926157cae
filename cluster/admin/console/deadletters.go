package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const (
	// maxListedOffsets is how many offsets of a dead letter topic its page reads, in all partitions together.
	maxListedOffsets = 5000
	// maxResentLetters is how many letters one change takes. It must end within operate.RequestTimeout.
	maxResentLetters = 1000
	// maxOriginTime is how long the page reads the records that their letters have no copy of.
	maxOriginTime = 3 * time.Second
)

func deadLettersURL(group string) string { return withParams("/dead-letters", "group", group) }

// newRecordReader returns a reader with the limits of a scanner. Its user must have a turn of reads.
func (s *session) newRecordReader() fetch.RecordReader {
	topics := map[string]kadm.TopicDetail{}
	return func(ctx context.Context, at operate.TopicPartition, from, end int64, visit func(*kgo.Record) bool) (err error) {
		t, ok := topics[at.Topic]
		if !ok {
			if t, err = s.topic(ctx, at.Topic); err != nil {
				return err
			}
			topics[at.Topic] = t
		}
		p, ok := t.Partitions[at.Partition]
		if !ok || p.Leader < 0 {
			return fmt.Errorf("partition %d of %s has no leader", at.Partition, at.Topic)
		}
		goesOn := true
		sp := &scan.Span{Partition: at.Partition, Leader: p.Leader, Next: from, Begin: from, Floor: from, End: end, Limit: int(min(end-from, 1<<10)) << 10}
		sp.Visit = func(r *kgo.Record) bool {
			goesOn = visit(r)
			return goesOn
		}
		sc := s.newScanner(t, true)
		for goesOn && sp.Next < sp.End && sp.Err == nil {
			sc.Fetch(ctx, []*scan.Span{sp})
		}
		return cmp.Or(sp.Err, sc.Skipped)
	}
}

// withLetters calls use with a turn of reads, and with the console's reader in the letters.
func (s *session) withLetters(ctx context.Context, letters queues.DeadLetters, use func(queues.DeadLetters) error) error {
	if !s.console.reads.take(ctx) {
		return errBusy
	}
	defer s.console.reads.release()
	letters.Read = s.newRecordReader()
	return use(letters)
}

func deadLettersPage(v *visit) {
	group := v.param("group")
	v.show(&page{
		Section: "Groups", Title: "Dead letters of " + group,
		Actions: []link{{Text: "The group", URL: groupCell(group).URL}, {Text: "Send again", URL: changeURL("resend", "group", group)}},
		Parts:   []*part{{ID: "letters", Filter: "letters", IsStatic: true, load: v.deadLetterList}},
	})
}

var letterColumns = []string{"Time (UTC)", "Origin", "#Deliveries", "Key", "Value", "Sent", "Reason", ""}

// letterRow returns the cells of letterColumns, without the last one. The query may be nil.
func letterRow(l queues.DeadLetter, q *tableQuery) []cell {
	key, value := cell{}, cell{Text: "not copied", Tone: "muted"}
	if l.Record != nil {
		key, value = q.dataCell(l.Record.Key, 60, "mono"), q.dataCell(l.Record.Value, 120, "mono")
	}
	if l.Unsendable != "" {
		value = q.dataCell([]byte("not copied, and "+l.Unsendable), 200, "muted")
	}
	sent := cell{}
	if l.IsSent {
		sent.Text = "sent"
	}
	// Any producer can write these headers, so their lengths and the topic's name are not trusted.
	origin := q.dataCell([]byte(l.Origin.String()), 300, "")
	origin.sorted = fmt.Sprintf("%.300s %010d %019d", l.Origin.Topic, l.Origin.Partition, l.Origin.Offset)
	if len(l.Origin.Topic) < 250 && !strings.Contains(l.Origin.Topic, "/") && strings.Trim(l.Origin.Topic, ".") != "" {
		origin.URL = recordURL("record", l.Origin.Topic, l.Origin.Partition, l.Origin.Offset)
	}
	written := cell{Text: formatTime(l.Timestamp), URL: recordURL("record", l.Topic, l.Partition, l.Offset), IsTime: true, number: float64(l.Timestamp)}
	return []cell{written, origin, count(l.Deliveries), key, value, sent, q.dataCell([]byte(l.Reason), 200, "")}
}

// decodeLetter returns a letter with a decoded copy of its record.
func (d *decoder) decodeLetter(ctx context.Context, l queues.DeadLetter) queues.DeadLetter {
	if l.Record != nil {
		l.Record = &kgo.Record{Topic: d.topic, Key: l.Record.Key, Value: l.Record.Value, Headers: l.Record.Headers}
		d.decodeAs(ctx, l.Record, chosenFormats{asGuessed, asGuessed})
	}
	return l
}

func (v *visit) deadLetterList(ctx context.Context) (*content, error) {
	letters, err := queues.FindDeadLetters(ctx, v.cluster, v.param("group"), queues.DeadLetterQuery{})
	if err != nil {
		return nil, err
	}
	c := &content{Table: newTable("The group has no dead letters in "+letters.Topic+".", letterColumns...), Command: v.command("group dead-letters", []string{letters.Group})}
	for i, r := range letters.Ranges {
		if from := r.End - max(maxListedOffsets/int64(len(letters.Ranges)), 1); from > r.From {
			letters.Ranges[i].From = from
			c.Notes = []string{"Only the newest records of " + letters.Topic + " were read. The command below lists all dead letters."}
		}
	}
	if letters.Pending != "" {
		c.Notes = append(c.Notes, "There are "+letters.Pending+".")
	}
	if letters.SentErr != nil {
		c.Notes = append(c.Notes, "It is not known which letters were sent again: "+explain(letters.SentErr))
	}
	q := readTableQuery(v.r.URL, "letters")
	d, release := v.takeDecoder(letters.Topic)
	defer release()
	unread := 0
	add := func(l queues.DeadLetter) {
		again := changeURL("resend", "group", letters.Group, "partition", itoa(l.Partition), "offset", itoa(l.Offset))
		c.Table.add(append(letterRow(d.decodeLetter(ctx, l), q), links(link{Text: "Send again", URL: again}))...)
	}
	err = v.withLetters(ctx, letters, func(letters queues.DeadLetters) error {
		var uncopied []queues.DeadLetter
		err := queues.EachDeadLetter(ctx, v.cluster, letters, func(l queues.DeadLetter) bool {
			if l.IsCopied {
				add(l)
			} else {
				uncopied = append(uncopied, l)
			}
			return true
		})
		// Each origin costs a fetch, so the newest come first.
		slices.Reverse(uncopied)
		slices.SortStableFunc(uncopied, func(a, b queues.DeadLetter) int { return cmp.Compare(b.Timestamp, a.Timestamp) })
		origins, begin := queues.NewOrigins(v.cluster, letters), time.Now()
		copied := len(c.Table.Rows)
		for _, l := range uncopied {
			if time.Since(begin) < maxOriginTime {
				origins.Read(ctx, &l)
			} else {
				unread++
			}
			add(l)
		}
		slices.Reverse(c.Table.Rows[copied:])
		return err
	})
	if err != nil && len(c.Table.Rows) > 0 {
		c.Notes, err = append(c.Notes, "Dead letters are missing: "+explain(err)), nil
	}
	if c.Notes = append(c.Notes, v.decodingNotes(d.failure)...); unread > 0 {
		c.Notes = append(c.Notes, "The records of "+counted(unread, "older letter")+" were not read from their origins, so the filter does not see their keys. The command below reads all.")
	}
	slices.Reverse(c.Table.Rows)
	slices.SortStableFunc(c.Table.Rows, func(a, b []cell) int { return cmp.Compare(b[0].number, a[0].number) })
	return c, err
}

func resendFields(_ context.Context, v *visit) ([]field, error) {
	fields := []field{{Name: "target", Label: "To the topic", Example: "each record's own",
		Hint: "Every group that reads it gets the records. They keep their key, value and own headers, and get a new timestamp."}}
	if v.param("offset") == "" {
		fields = append(fields, field{Name: "from", Label: "Dead letters from", Example: "start", Kind: "time", Hint: positionHint}, field{Name: "until", Label: "Until", Kind: "time", Example: "end"},
			field{Name: "key", Label: "Key is", Example: "text or /regex/"})
	}
	return append(fields, field{Name: "again", Label: "Also send the letters that were sent before", Kind: "checkbox"}, partitionerField(keepsPartitionHint)), nil
}

// readLetterQuery returns the letter that the URL names, or else those of the form, and the flags that say the same.
func (v *visit) readLetterQuery(form url.Values) (q queues.DeadLetterQuery, flags []string, err error) {
	places := map[string]string{"from": form.Get("from"), "until": form.Get("until")}
	if v.param("offset") != "" {
		partition, offset, err := v.recordParams()
		if err != nil {
			return q, nil, err
		}
		q.Partitions, flags = []int32{partition}, []string{flag("partition", itoa(partition))}
		places["from"], places["until"] = "offset:"+itoa(offset), "offset:"+itoa(offset+1)
	}
	readPlace := func(name string) *operate.Position {
		if strings.TrimSpace(places[name]) == "" {
			return nil
		}
		p, word, parseErr := parsePosition(places[name])
		flags, err = append(flags, flag(name, word)), cmp.Or(err, parseErr)
		return &p
	}
	q.From, q.Until = readPlace("from"), readPlace("until")
	if key := form.Get("key"); key != "" && err == nil {
		var pattern *records.Pattern
		pattern, err = records.ParsePattern("the key", key, false)
		q.Key, flags = pattern.Matches, append(flags, flag("key", key))
	}
	return q, flags, err
}

// planResend keeps only the offsets of the letters, and reads them again later.
func planResend(ctx context.Context, v *visit, form url.Values) (*change, error) {
	group := v.param("group")
	query, flags, err := v.readLetterQuery(form)
	partitioner, partitionerFlags, partitionerErr := readPartitioner(form)
	if err = cmp.Or(err, partitionerErr); err != nil {
		return nil, err
	}
	resend := queues.Resend{Target: strings.TrimSpace(form.Get("target")), IsAgain: form.Get("again") != "", Partitioner: partitioner}
	if flags = append(flags, partitionerFlags...); resend.IsAgain {
		flags = append(flags, "--again")
	}
	if resend.Target != "" {
		if _, err := v.topic(ctx, resend.Target); err != nil {
			return nil, err
		}
		flags = append(flags, flag("to-topic", resend.Target))
	}
	letters, err := queues.FindDeadLetters(ctx, v.cluster, group, query)
	if err != nil {
		return nil, err
	}
	c := &change{button: "Send again", next: deadLettersURL(group), Command: v.command("group resend", []string{group}, append(flags, "--yes")...)}
	c.basis = letters.Topic // the reviewed letters are sent, and none that have come since
	result, err := v.previewResend(ctx, c, letters, resend)
	if err != nil {
		return nil, err
	}
	if result.SentBefore > 0 {
		c.notes = append(c.notes, "Left out: "+counted(result.SentBefore, "letter")+" that "+plural.Pick(result.SentBefore, "was", "were")+" sent before.")
	}
	if result.Sent == 0 {
		c.summary = "There is no dead letter to send."
		return c, nil
	}
	targets := operate.FormatNames(c.topics)
	c.topics = append(c.topics, letters.Topic)
	c.summary = counted(result.Sent, "record") + " will be written to " + targets + ". The dead letters stay, and are marked as sent."
	c.apply = func(ctx context.Context) error {
		return v.withLetters(ctx, letters, func(letters queues.DeadLetters) error {
			resend.OnTarget = func(topic string) queues.KeyPlacer { return v.newKeyPlacer(ctx, topic, nil) }
			result, err := queues.ResendDeadLetters(ctx, v.cluster, letters, resend)
			if c.Done = "Sent " + counted(result.Sent, "record") + " to " + targets + "."; result.Unsendable > 0 {
				c.Done += " " + counted(result.Unsendable, "letter") + " could not be sent."
			}
			if err != nil && result.Sent > 0 {
				return fmt.Errorf("after at least %s: %w", counted(result.Sent, "record"), err)
			}
			return err
		})
	}
	c.basis = letters.Topic // the reviewed letters are sent, and none that have come since
	return c, nil
}

// previewResend sets the preview of a change, its notes, and the topics that get records.
func (v *visit) previewResend(ctx context.Context, c *change, letters queues.DeadLetters, resend queues.Resend) (result queues.ResendResult, err error) {
	const maxNotes = 10
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.preview = newTable("", letterColumns[:len(letterColumns)-1]...)
	d, release := v.takeDecoder(letters.Topic)
	defer release()
	seen, unsendable := 0, 0
	resend.IsDryRun = true
	resend.OnLetter = func(l queues.DeadLetter) {
		switch seen++; {
		case seen > maxResentLetters:
			cancel()
		case l.Record != nil:
			c.preview.add(letterRow(d.decodeLetter(ctx, l), nil)...)
		case unsendable < maxNotes:
			unsendable++
			c.notes = append(c.notes, newSnippet([]byte("Not sendable: "+l.NotSendable()+"."), 1000).Text)
		}
	}
	resend.OnWarning = func(warning string) { c.notes = append(c.notes, "Warning: "+warning+".") }
	resend.OnTarget = func(topic string) queues.KeyPlacer {
		c.topics = append(c.topics, topic)
		return v.newKeyPlacer(ctx, topic, &c.notes)
	}
	err = v.withLetters(ctx, letters, func(letters queues.DeadLetters) (err error) {
		result, err = queues.ResendDeadLetters(ctx, v.cluster, letters, resend)
		return err
	})
	if seen > maxResentLetters {
		return result, errors.New("the console sends at most " + counted(maxResentLetters, "letter") + " at a time: choose a shorter range, or use 'kraftgo group resend'")
	}
	if more := result.Unsendable - maxNotes; more > 0 {
		c.notes = append(c.notes, "Not sendable either: "+counted(more, "further dead letter")+".")
	}
	return result, err
}
