package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
)

func brokersPage(v *visit) {
	v.show(&page{
		Section: "Brokers", Title: "Brokers", Actions: []link{{Text: "Elect preferred leaders", URL: changeURL("elect")}, {Text: "Balance", URL: changeURL("balance")}},
		Parts: []*part{
			{ID: "brokers", load: v.brokerList},
			{ID: "moves", Title: "Reassignments", Actions: []link{{Text: "Cancel all", URL: changeURL("cancel-moves")}}, load: v.moves},
			{ID: "disks", Title: "Disks", load: func(ctx context.Context) (*content, error) { return v.disksOf(ctx, operate.NoBroker) }},
			{ID: "quorum", Title: "Metadata quorum", load: v.quorum},
		},
	})
}

func (v *visit) brokerList(ctx context.Context) (*content, error) {
	s, err := v.cluster.Survey(ctx)
	if err != nil {
		return nil, err
	}
	answering := slices.DeleteFunc(slices.Clone(s.Brokers), func(b *operate.Broker) bool { return b.Unreachable })
	var call sync.WaitGroup
	call.Go(func() {
		defer v.console.survive(nil)
		v.cluster.FindVersions(ctx, answering)
	})
	var traffic []fact
	call.Go(func() {
		defer v.console.survive(nil)
		traffic = v.rackTraffic(ctx, s.Brokers)
	})
	v.cluster.FindSizes(ctx, answering)
	call.Wait()
	c := &content{Facts: traffic, Table: newTable("", "#Broker", "State", "Address", "Rack", "Quorum", "#Leaders", "#Replicas", "#Size", "Version", "")}
	for _, b := range s.Brokers {
		state, actions := brokerState(b), []link{{Text: "Drain", URL: changeURL("drain", "broker", itoa(b.ID))}}
		if b.Unreachable {
			c.Notes = append(c.Notes, fmt.Sprintf("Broker %d does not answer: %s", b.ID, b.UnreachableWhy))
		}
		if b.Cordoned && b.ReplicaCount == 0 {
			actions = nil
		}
		if b.Cordoned {
			actions = append(actions, link{Text: "Uncordon", URL: changeURL("uncordon", "broker", itoa(b.ID))})
		}
		role := text(string(b.Quorum))
		if b.Quorum == operate.RoleLeader {
			role = badge("controller", "note")
		}
		c.Table.add(brokerCell(b.ID), state, cell{Text: b.Address(), Tone: "mono"}, text(cmp.Or(b.Rack, "-")), role, count(b.Leads), count(b.ReplicaCount), optional(b.Bytes, size),
			cell{Text: cmp.Or(b.Version, "-"), Tone: "muted"}, links(actions...))
	}
	return c, nil
}

// rackTraffic returns nothing for brokers without racks, and for those of Apache Kafka.
func (v *visit) rackTraffic(ctx context.Context, brokers []*operate.Broker) []fact {
	sum, reported := v.cluster.RackTraffic(ctx, brokers)
	if reported == 0 {
		return nil
	}
	since := "since each broker's start"
	if reported < len(brokers) {
		since += fmt.Sprintf("; %d of them did not report", len(brokers)-reported)
	}
	return []fact{
		{Label: "Replication across racks", Value: operate.FormatBytes(sum.Replication), Hint: since},
		{Label: "Replication through the bucket", Value: operate.FormatBytes(sum.Bucket), Hint: "instead of crossing racks"},
		{Label: "Consumers across racks", Value: operate.FormatBytes(sum.Consumers), Hint: "only those with client.rack"},
	}
}

func (v *visit) moves(ctx context.Context) (*content, error) {
	moves, err := moves.UnderWay(ctx, v.cluster)
	if err != nil {
		return nil, err
	}
	c := &content{Table: newTable("No partition is being reassigned.", "Topic", "#Partition", "Adding", "Removing", "Copied")}
	if b, _ := v.cluster.Balancer(ctx); b != nil { // nil after an error
		text := b.String()
		c.Text, c.Notes = strings.ToUpper(text[:1])+text[1:]+".", b.Problems
	}
	for _, m := range moves {
		c.Table.add(topicCell(m.Topic), plainNumber(m.Partition), text(operate.FormatIDs(m.Adding)), text(operate.FormatIDs(m.Removing)),
			meter(m.Copied, m.TotalBytes, operate.FormatBytes(m.Copied)+" of "+operate.FormatBytes(m.TotalBytes)))
	}
	return c, nil
}

// disksOf lists the disks of one broker, or of all for [operate.NoBroker].
func (v *visit) disksOf(ctx context.Context, broker int32) (*content, error) {
	dirs, err := v.cluster.LogDirs(ctx)
	dirs = slices.DeleteFunc(dirs, func(d operate.LogDir) bool { return broker != operate.NoBroker && d.Broker != broker })
	t := newTable("No disks were reported. A broker that is down, or does not answer, reports none.", "#Broker", "Directory", "Disk used", "#Free", "#Topics")
	if len(dirs) == 0 && lacksRight(v.needOnCluster(ctx, kmsg.ACLOperationDescribe)) {
		t.Empty = "No broker has reported its disks. That needs permission to describe the cluster."
	}
	for _, d := range dirs {
		used, free := unknown, unknown
		switch {
		case d.Err != nil:
			used = badge("failed: "+d.Err.Error(), "critical")
		case d.TotalBytes > 0:
			label := fmt.Sprintf("%.0f%% of %s", 100*float64(d.TotalBytes-d.FreeBytes)/float64(d.TotalBytes), operate.FormatBytes(d.TotalBytes))
			used, free = meter(d.TotalBytes-d.FreeBytes, d.TotalBytes, label), size(d.FreeBytes)
		}
		t.add(plainNumber(d.Broker), cell{Text: d.Path, Tone: "mono"}, used, free, count(len(d.Topics)))
	}
	return &content{Table: t}, err
}

func (v *visit) quorum(ctx context.Context) (*content, error) {
	q, err := v.cluster.Quorum(ctx)
	t := newTable("", "#Node", "Role", "#Log end", "#Entries behind", "#Last heard")
	for _, r := range q.Replicas {
		role := text(string(r.Role))
		if r.Role == operate.RoleLeader {
			role = badge(fmt.Sprintf("controller in epoch %d", q.Epoch), "note")
		}
		end, lag, heard := unknown, unknown, unknown
		if r.LogEnd >= 0 {
			end, lag = plainNumber(r.LogEnd), count(r.Lag)
		}
		if silence := time.Since(r.LastFetch); !r.LastFetch.IsZero() {
			if heard = text("just now"); silence > 3*time.Second {
				heard = badge(formatMillis(float64(silence.Milliseconds()))+" ago", "warning")
				heard.number = float64(silence.Milliseconds())
			}
		}
		t.add(plainNumber(r.Node), role, end, lag, heard)
	}
	return &content{Table: t}, err
}
