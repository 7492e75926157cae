package console

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
)

// maxSkipExcerpt is how many bytes of a key or value the review of a skip shows.
const maxSkipExcerpt = 300

func skipFields(_ context.Context, v *visit) ([]field, error) {
	if v.param("queue") != "" {
		return []field{
			{Name: "offset", Label: "Offset of the record", Kind: "number", Example: "the oldest unfinished record"},
			{Name: "retry", Label: "Retry it now, and do not skip it", Kind: "checkbox"},
		}, nil
	}
	return []field{{
		Name: "offset", Label: "Offset of the record", Kind: "number", Example: "the group's next record",
		Hint: "Consumers commit in batches, so theirs may be a later record than the next. Take the offset from their error.",
	}}, nil
}

func planSkip(ctx context.Context, v *visit, form url.Values) (*change, error) {
	group := v.param("group")
	partition, err := parseNumber("partition", v.param("partition"), 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	query := groups.SkipQuery{Topic: v.param("topic"), Partition: new(int32(partition)), IsRetry: form.Get("retry") != ""}
	if typed := strings.TrimSpace(form.Get("offset")); typed != "" {
		offset, err := parseNumber("offset", typed, 0, math.MaxInt64)
		if err != nil {
			return nil, err
		}
		query.Offset = &offset
	}
	plan, err := groups.PlanSkip(ctx, v.cluster, group, query)
	if err != nil {
		return nil, err
	}
	if err := plan.CheckMembers(); err != nil {
		return nil, refusalWithPreview{err, skippedRecord(plan)}
	}
	record := queues.RecordPlace{Topic: plan.Topic, Partition: plan.Partition, Offset: plan.Offset}
	arguments, flags := plan.CommandLine()
	effect := "Its first committed offset there will be " + itoa(plan.New) + "."
	if plan.Committed != nil {
		effect = "Its committed offset moves from " + itoa(*plan.Committed) + " to " + itoa(plan.New) + "."
	}
	c := &change{
		summary: "The group will skip record " + record.String() + ", which stays in the topic. " + effect,
		preview: skippedRecord(plan), notes: warningNotes(plan.Warnings()), button: "Skip record", confirm: group, topics: []string{plan.Topic},
		Done: "Record " + record.String() + " was skipped.", next: groupCell(group).URL, Command: v.command("group skip", arguments, flags...),
		apply: func(ctx context.Context) error { return groups.SkipRecord(ctx, v.cluster, plan) },
	}
	if q := plan.Queue; q != nil {
		c.summary = "The group will give up record " + record.String() + ", as if a member had rejected it. It stays in the topic."
		c.basis = record // its attempts go on
		c.notes = append(c.notes, "After "+counted(q.Deliveries, "attempt")+": "+q.State()+".")
		if q.IsRetry {
			c.summary, c.Done = "The retry delay of record "+record.String()+" will end.", "Record "+record.String()+" is due."
			c.button, c.confirm = "Retry record", ""
		}
	}
	return c, nil
}

// skippedRecord shows the bytes of the record without decoding them, which is what the consumer may
// have failed at. It returns nil if the user may not read them.
func skippedRecord(plan groups.Skip) *table {
	r := plan.Record
	if r == nil {
		return nil
	}
	excerpt := func(data []byte) cell {
		s := newSnippet(data, maxSkipExcerpt)
		return cell{Text: s.Text, Tone: cmp.Or(s.Tone, "mono")}
	}
	t := newTable("", "#Offset", "Time", "Key", "Value", "#Size")
	t.add(plainNumber(r.Offset), cell{Text: formatTime(r.Timestamp.UnixMilli()), IsTime: true}, excerpt(r.Key), excerpt(r.Value), text(formatBytes(float64(len(r.Key)+len(r.Value)))))
	return t
}
