package declare

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

func (p *planner) planTopics(ctx context.Context) error {
	// Brokers leave a hidden topic out of the list of all topics, but refuse a request for its name.
	names := make([]string, len(p.want.topics))
	for i, t := range p.want.topics {
		names[i] = t.name
	}
	found, brokers, err := p.lookUp(ctx, names)
	if err != nil {
		return err
	}
	p.brokers = brokers
	var existing []*topic
	var details []kadm.TopicDetail
	var queries []query
	for i := range p.want.topics {
		t := &p.want.topics[i]
		switch detail, isAnswered := found[t.name]; {
		case !isAnswered:
			return operate.WrapError("look up topic "+t.name, errNoAnswer)
		case errors.Is(detail.Err, kerr.UnknownTopicOrPartition):
			p.planNewTopic(t)
		case detail.Err != nil:
			p.refuseFor(t.at, operate.WrapError("look up topic "+t.name, detail.Err))
		case detail.IsInternal:
			p.refuse(t.at, "brokers keep the topic %s for themselves; leave it out", t.name)
		default:
			existing, details, queries = append(existing, t), append(details, detail), appendQuery(queries, t.name, t.settings)
		}
	}
	have, err := p.describeAll(ctx, config.Topic, queries)
	if err != nil {
		return err
	}
	replicas := p.replicaCounts(ctx, details)
	var mirrorOf map[string]string
	var grown []*Change
	for _, t := range existing {
		if errors.Is(have[t.name].err, kerr.UnknownTopicOrPartition) {
			return errStale
		}
		changes, refusals := p.compareTopic(t, len(found[t.name].Partitions), replicas[t.name], have[t.name])
		if len(changes)+len(refusals) == 0 {
			continue
		}
		if mirrorOf == nil {
			mirrorOf = p.mirroredTopics(ctx)
		}
		if mirror := mirrorOf[t.name]; mirror != "" {
			p.note(t.at, "topic %s differs, and stays as it is: it follows its source until the mirror %s is cut over", t.name, mirror)
			continue
		}
		p.plan.Refusals = append(p.plan.Refusals, refusals...)
		for _, c := range changes {
			p.add(c)
			if c.step == addPartitions {
				grown = append(grown, c)
			}
		}
	}
	p.checkNewPartitions(ctx, grown)
	p.checkUnits(ctx)
	if err := p.findLosses(ctx); err != nil {
		return err
	}
	p.planSchedules(ctx, found)
	return nil
}

// checkNewPartitions refuses those of a compacted topic with records, unless Force allows them.
func (p *planner) checkNewPartitions(ctx context.Context, changes []*Change) {
	var names []string
	for _, c := range changes {
		names = append(names, c.Name)
	}
	byTopic := p.cluster.NewPartitionWarnings(ctx, names...)
	for _, c := range changes {
		if warnings := byTopic[c.Name]; len(warnings) > 0 && !p.Force {
			p.refuse(c.at, "%s, or add the partitions with --force", warnings[0])
			p.plan.losses++
		}
	}
}

// mirroredTopics returns the names of mirrors by the topics that they copy. A client that manages
// only its own topics may not list mirrors, and gets none.
func (p *planner) mirroredTopics(ctx context.Context) map[string]string {
	out := map[string]string{}
	mirrors, _ := p.listMirrors(ctx)
	for _, m := range mirrors {
		for _, t := range m.TopicStates {
			if !t.State.IsWritable() {
				out[t.Topic] = m.Name
			}
		}
	}
	return out
}

func (p *planner) planNewTopic(t *topic) {
	if t.isDeleted {
		return
	}
	c := &Change{Action: actionCreate, Kind: "topic", Name: t.name, at: t.at, step: createTopics, topic: t}
	if t.partitions.n > 0 {
		c.Details = append(c.Details, plural.Count(t.partitions.n, "partition"))
	}
	if t.replicas.n > 0 {
		c.Details = append(c.Details, plural.Count(t.replicas.n, "replica"))
	}
	for _, s := range t.settings {
		if !s.isUnset {
			c.settings, c.Details = append(c.settings, s), append(c.Details, s.name+"="+s.value)
		} else if config.Lookup(config.Topic, s.name) == nil {
			p.refuseUnknownSetting(config.Topic, s)
		}
	}
	p.add(c)
}

// compareTopic returns what must change in a topic that exists, and the differences that cannot.
func (p *planner) compareTopic(t *topic, partitions, replicas int, have described) (changes []*Change, refusals Problems) {
	if t.isDeleted && !p.Prune {
		p.note(t.at, "topic %s is kept: only --prune deletes it", t.name)
		return nil, nil
	}
	if t.isDeleted {
		return []*Change{{Action: actionDelete, Kind: "topic", Name: t.name, DeletesRecords: true, at: t.at, step: deleteTopics}}, nil
	}
	if c := p.compareSettings(&Change{Kind: "topic", Name: t.name, at: t.at, step: alterTopics}, t.settings, have); c != nil {
		changes = append(changes, c)
	}
	switch want := t.partitions.n; {
	case want > partitions:
		changes = append(changes, &Change{
			Action: actionChange, Kind: "topic", Name: t.name, Details: []string{fmt.Sprintf("partitions %d -> %d", partitions, want)},
			at: t.partitions.at, step: addPartitions, topic: t,
		})
	case want > 0 && want < partitions:
		refusals = append(refusals, problemf(t.partitions.at, "topic %s has %s, and partitions cannot be removed. Write %d here; 'kraftgo topic copy' fills a new topic with fewer",
			t.name, plural.Count(partitions, "partition"), partitions))
	}
	if want := t.replicas.n; want > 0 && want != replicas {
		refusals = append(refusals, problemf(t.replicas.at, "topic %s has %s, and this command moves no data. Write %d here, or first run 'kraftgo topic alter --replicas %d %s'",
			t.name, plural.Count(replicas, "replica"), replicas, want, escape.Argument(t.name)))
	}
	return changes, refusals
}
