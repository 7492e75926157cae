package console

import (
	"context"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

var shareColumns = []string{"Waiting", "In flight", "Dead"}

// shareCells returns the cells of shareColumns. The parameter r is nil if the broker is Apache Kafka's.
func shareCells(r *groups.ShareRecords) []cell {
	if r == nil {
		return []cell{unknown, unknown, unknown}
	}
	return []cell{count(r.Waiting), count(r.InFlight), count(r.Dead)}
}

// addShareColumns adds shareColumns to the list of groups, for completeGroups to fill in.
func addShareColumns(t *table) {
	for _, name := range shareColumns {
		t.Columns = append(t.Columns, column{Name: name, IsNumber: true, isPartial: true})
	}
	for i := range t.Rows {
		t.Rows[i] = append(t.Rows[i], shareCells(nil)...)
	}
}

// addShareSummary adds to the summary of a share group what only that type has.
func addShareSummary(c *content, d groups.GroupDescription) {
	c.Problems = d.Problems()
	for i := range c.Problems {
		c.Problems[i].Next = "" // it names the command that shows the same as this page
	}
	dead := fact{Label: "Dead", Value: "-", Hint: "see the dead letters", URL: deadLettersURL(d.Group)}
	if r := d.Lag().Share; r != nil {
		c.Facts = append(c.Facts,
			fact{Label: "Waiting", Value: formatCount(r.Waiting), Hint: formatCount(r.Delayed) + " of them for a retry"},
			fact{Label: "In flight", Value: formatCount(r.InFlight), Hint: "with a member"})
		if r.Blocked != nil {
			c.Facts = append(c.Facts, fact{Label: "Blocked", Value: formatCount(*r.Blocked), Hint: "wait for an earlier record with their key"})
		}
		if dead.Value = formatCount(r.Dead); r.DeadPending > 0 {
			dead.Hint, dead.Tone = counted(r.DeadPending, "dead letter")+" not written yet", "warning"
		}
		if r.Lost > 0 {
			c.Notes = append(c.Notes, "Retention has deleted "+counted(r.Lost, "record")+" before "+plural.Pick(r.Lost, "its", "their")+" delivery or dead letter.")
		}
	}
	c.Facts = append(c.Facts, dead)
}

func sharePartitions(_ context.Context, d groups.GroupDescription) (*content, error) {
	t := newTable("The group has no partitions that you may see.", "Topic", "#Partition", "#Start", "#End", "#Lag", "#Waiting", "#In flight", "#Dead", "#Behind", "Oldest held", "")
	for _, p := range d.Offsets {
		var held, next cell
		if p.Holders != nil && len(*p.Holders) > 0 {
			h := (*p.Holders)[0]
			held.Text = "offset " + itoa(int64(h.First)) + ", by " + groups.HolderName(h.Member)
		}
		if p.Lag != nil && *p.Lag > 0 {
			next = links(link{Text: "From the start offset", URL: withParams("/topics/"+p.Topic+"/records", "partition", itoa(p.Partition), "from", "offset:"+itoa(*p.Committed))},
				link{Text: "Skip or retry a record", URL: changeURL("skip", "group", d.Group, "topic", p.Topic, "partition", itoa(p.Partition), "queue", "1")})
		}
		row := []cell{topicCell(p.Topic), plainNumber(p.Partition), optional(p.Committed, plainNumber), optional(p.End, plainNumber), optional(p.Lag, count)}
		t.add(slices.Concat(row, shareCells(p.Share), []cell{optional(p.BehindMillis, age), held, next})...)
	}
	return &content{Table: t}, nil
}
