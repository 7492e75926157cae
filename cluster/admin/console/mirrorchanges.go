package console

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

func planPauseMirror(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	m, err := mirrors.Get(ctx, v.cluster, v.param("mirror"))
	if m.State == mirrors.StatePaused {
		return &change{summary: "The mirror is paused already."}, err
	}
	return &change{
		summary: "The mirror will copy nothing until it is resumed. If the source deletes records meanwhile that were not copied, their partitions stop.",
		button:  "Pause", Done: "The mirror is paused.", next: mirrorURL(m.Name), Command: v.command("mirror pause", []string{m.Name}),
		apply: func(ctx context.Context) error { return mirrors.Pause(ctx, v.cluster, m.Name) },
	}, err
}

func planResumeMirror(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	m, err := mirrors.Get(ctx, v.cluster, v.param("mirror"))
	return &change{
		summary: "The mirror will resume replication. A cutover that was interrupted ends, and stopped partitions are checked again.",
		button:  "Resume", Done: "The mirror is resumed.", next: mirrorURL(m.Name), Command: v.command("mirror resume", []string{m.Name}),
		apply: func(ctx context.Context) error { return mirrors.Resume(ctx, v.cluster, m.Name) },
	}, err
}

func planDeleteMirror(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	m, err := mirrors.Get(ctx, v.cluster, v.param("mirror"))
	if slices.ContainsFunc(m.TopicStates, func(t mirrors.Topic) bool { return !t.State.IsWritable() }) {
		return &change{summary: "The mirror has topics that are not writable. Cut over, fail over, or pause the mirror and delete them."}, err
	}
	return &change{
		summary: "The mirror will be deleted with its credentials. Its topics stay. Records that still arrive at the source are no longer reported, and the direction cannot be reversed afterwards.",
		button:  "Delete mirror", confirm: m.Name, Done: "Mirror " + m.Name + " was deleted.", next: "/mirrors", Command: v.command("mirror delete", []string{m.Name}),
		apply: func(ctx context.Context) error { return mirrors.Delete(ctx, v.cluster, m.Name) },
	}, err
}

// switchFunc is [mirrors.CutOver] or [mirrors.FailOver].
type switchFunc func(context.Context, *operate.Client, string, mirrors.CutOverOptions) (mirrors.Switch, error)

// planSwitch returns the change for a cut-over or failover, and the result of its dry run. The caller
// describes the change, unless it was refused and so has no apply.
func (v *visit) planSwitch(ctx context.Context, do switchFunc, command string, flags ...string) (*change, mirrors.Switch, error) {
	name, topics := v.param("mirror"), v.r.URL.Query()["topic"]
	preview, err := do(ctx, v.cluster, name, mirrors.CutOverOptions{Topics: topics, DryRun: true})
	if err != nil || len(preview.Refusals) > 0 {
		return &change{summary: "The topics cannot be made writable now. Change this first, and load the page again.", notes: slices.Concat(preview.Refusals, preview.Warnings)}, preview, err
	}
	c := &change{next: mirrorURL(name), topics: topics, Command: v.command(command, append([]string{name}, topics...), flags...)}
	if len(preview.Waiting) > 0 {
		c.notes = []string{fmt.Sprintf("Not ready yet: %s. The console waits for %s, and the command for as long as it takes.", operate.FormatNames(preview.Waiting), operate.RequestTimeout)}
	}
	c.notes = append(c.notes, preview.Warnings...)
	if len(preview.MissingUsers) > 0 {
		c.notes = append(c.notes, "These users have no password here yet: "+operate.FormatNames(preview.MissingUsers))
	}
	if n := len(preview.NotCarried); n > 0 {
		c.notes = append(c.notes, "The mirror's page lists "+counted(n, "thing")+" under Not copied.")
	}
	c.apply = func(ctx context.Context) error {
		result, err := do(ctx, v.cluster, name, mirrors.CutOverOptions{Topics: topics})
		switch {
		case err != nil && ctx.Err() != nil:
			return errors.New("it was not done in time, and topics may be in the state switching. Begin again, use the command, which waits, or resume the mirror")
		case err == nil && len(result.Refusals) > 0:
			return errors.New("no topic was made writable: " + operate.FormatNames(result.Refusals))
		}
		c.Done = "Writable now: " + counted(len(result.Topics), "topic") + ". Start the producers and consumers with this cluster's address."
		if len(result.Warnings) > 0 {
			c.Done += " Warning: " + operate.FormatNames(result.Warnings) + "."
		}
		return err
	}
	return c, preview, nil
}

func planCutOver(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	c, _, err := v.planSwitch(ctx, mirrors.CutOver, "mirror cutover")
	if c.apply == nil {
		return c, err
	}
	c.confirm = v.param("mirror")
	m, err := mirrors.Get(ctx, v.cluster, v.param("mirror"))
	c.preview = newTable("", "Topic", "#Partitions", "#Records behind")
	names := map[string]bool{}
	c.basis = names // their lag falls meanwhile
	for _, t := range m.TopicStates {
		if !t.State.IsWritable() && (len(c.topics) == 0 || slices.Contains(c.topics, t.Topic)) {
			names[t.Topic] = true
			c.preview.add(text(t.Topic), count(t.Partitions), count(t.RecordsBehind))
		}
	}
	c.button, c.summary = "Cut over", "The source is idle. Once they have caught up, these topics will be writable here with the last offsets of their groups, and are no longer copied."
	return c, err
}

func planFailOver(ctx context.Context, v *visit, _ url.Values) (*change, error) {
	c, preview, err := v.planSwitch(ctx, mirrors.FailOver, "mirror failover", "--yes")
	if c.apply == nil {
		return c, err
	}
	c.preview = newTable("", "Topic", "#Partition", "#Complete below offset", "Transactions to abort")
	aborted := 0
	for _, t := range preview.Topics {
		open := map[int32][]string{}
		for _, a := range t.Aborted {
			open[a.Partition] = append(open[a.Partition], fmt.Sprintf("producer %d from offset %d", a.ProducerID, a.FirstOffset))
		}
		aborted += len(t.Aborted)
		for partition, end := range t.Ends {
			c.preview.add(text(t.Topic), plainNumber(int32(partition)), plainNumber(end), text(strings.Join(open[int32(partition)], ", ")))
		}
	}
	c.basis = preview.TopicNames() // their ends move on if the source is not gone
	c.button, c.confirm = "Fail over", v.param("mirror")
	c.summary = "For a source that is gone. These partitions will be writable with what they have, and the rest is never copied."
	if aborted > 0 {
		c.summary += " " + counted(aborted, "open transaction") + " will be aborted, which the source may have committed."
	}
	return c, err
}
