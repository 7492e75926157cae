package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
)

// plan asks the source what a new mirror would copy.
func (s *Service) plan(ctx context.Context, d *definition) (*mirrors.Plan, error) {
	src, err := s.connect(d)
	if err != nil {
		return nil, err
	}
	defer src.client.Close()
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout+callTimeout)
	defer cancel()
	all, clusterID, err := src.metadata(ctx, nil, true)
	if err != nil {
		return nil, err
	}
	m := s.image()
	if clusterID == m.ClusterID() {
		return nil, errors.New("the source is this cluster: name the other one with --from")
	}
	chosen, err := s.selectTopics(ctx, m, d, src, all)
	if err != nil {
		return nil, err
	}
	plan := &mirrors.Plan{SourceCluster: clusterID, Topics: []mirrors.PlannedTopic{}, MissingRights: []string{}, NotCarried: append([]mirrors.Omitted{}, chosen.notCarried...)}
	lacks := func(right string, names []string) {
		if len(names) > 0 {
			plan.MissingRights = append(plan.MissingRights, right+" "+listed(names))
		}
	}
	topics := slices.Concat(chosen.fresh, chosen.returning)
	isChosen := map[string]bool{}
	unreadable, err := src.deniedTopics(ctx, d, all)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, t := range topics {
		if names, isChosen[t.name] = append(names, t.name), true; !t.mayRead {
			unreadable = append(unreadable, t.name)
		}
	}
	lacks("Read on the topics", unreadable)
	settings, problems, err := src.settings(ctx, names)
	if err != nil {
		return nil, err
	}
	var denied []string
	for _, p := range problems {
		denied = append(denied, p.topic)
	}
	lacks("DescribeConfigs on the topics", denied)
	defaults := s.newDefaultsCheck(m)
	for i, t := range topics {
		isFresh := i < len(chosen.fresh)
		overrides, omitted := s.settingsFor(m, d, t.name, settings[t.name], isFresh || d.FollowDeletes)
		defaults.addTopic(t.name, inheritedOverrides(settings[t.name], overrides), overrides)
		if isFresh {
			plan.NotCarried = append(plan.NotCarried, omitted...)
		}
	}
	plan.RiskyDefaults = defaults.result()
	// The rest only informs. A broker of the source that is down must not keep the mirror from being created.
	ctx, cancel = context.WithTimeout(ctx, sourceTimeout/2)
	defer cancel()
	found := src.groups(ctx, d, func(topic string) bool { return isChosen[topic] }, &offsetMemory{}, false)
	plan.Groups, plan.NotCarried, denied = append([]string{}, found.names()...), append(plan.NotCarried, found.notCarried...), nil
	for _, p := range found.problems {
		denied = append(denied, p.group)
	}
	if lacks("Describe on the groups", denied); found.err != nil {
		plan.NotCarried = append(plan.NotCarried, mirrors.Omitted{Kind: "group", Reason: fmt.Sprint("the list of groups may be incomplete: ", found.err)})
	}
	hidden, _ := src.findHiddenGroups(ctx, d) // the status has it later
	hiddenTopics, _ := src.findHiddenTopics(ctx, d)
	groupSettings, unread, _ := src.groupSettings(ctx, plan.Groups)
	_, omitted := s.planGroupSettings(m, d, groupSettings)
	plan.NotCarried = slices.Concat(plan.NotCarried, hiddenTopics, hidden, unread, omitted)
	if d.ACLs {
		acls, err := src.acls(ctx)
		_, omitted := planACLs(m, d.name, acls)
		if plan.ACLs, plan.NotCarried = len(acls)-len(omitted), append(plan.NotCarried, omitted...); isDenial(err) {
			plan.MissingRights = append(plan.MissingRights, "Describe on the cluster, for ACLs")
		} else if errors.Is(err, kerr.SecurityDisabled) {
			plan.NotCarried = append(plan.NotCarried, noACLs)
		}
	}
	if d.Quotas {
		quotas, err := access.ListQuotas(ctx, src.cluster)
		_, omitted := planQuotas(m, d.name, quotas)
		if plan.Quotas, plan.NotCarried = len(quotas), append(plan.NotCarried, omitted...); isDenial(err) {
			plan.MissingRights = append(plan.MissingRights, "DescribeConfigs on the cluster, for quotas")
		}
	}
	users, _ := missingUsers(ctx, m, src)
	plan.MissingUsers, plan.NotCarried = append([]string{}, users.names...), append(plan.NotCarried, users.notCarried...)
	src.countReplicas(ctx, chosen.fresh)
	s.planTopics(plan, m, topics, settings, src.sizes(ctx))
	return plan, nil
}

// planTopics adds the topics to a plan, and the room that they need here. If sizes is nil, that is not known.
func (s *Service) planTopics(plan *mirrors.Plan, m *metadata.Image, topics []*sourceTopic, settings map[string]sourceSettings, sizes map[string]int64) {
	isTiered := false
	for _, t := range topics {
		p := mirrors.PlannedTopic{Topic: t.name, Partitions: len(t.partitions), Replicas: min(int(s.replicasFor(m, t)), brokerCount(m)), Bytes: sizes[t.name]}
		if here := m.Topic(t.name); here != nil { // it has most of the records already
			p.Replicas = len(here.Partitions[0].Replicas) - len(here.Partitions[0].Removing)
		} else {
			plan.Bytes += p.Bytes * int64(p.Replicas)
		}
		if sizes == nil {
			p.Bytes, plan.Bytes = -1, -1
		}
		for name, v := range settings[t.name] {
			if isTiering(name, v.value) && p.Bytes >= 0 {
				plan.NotCarried = append(plan.NotCarried, mirrors.Omitted{Kind: "setting", Name: t.name,
					Reason: fmt.Sprintf("it is tiered, and the source reports only the size of its local part, %s; all its records need free space on the disks here, unless cluster.tiering.new.topics is true", operate.FormatBytes(p.Bytes))})
				p.Bytes, isTiered = -1, true
			}
		}
		plan.Topics = append(plan.Topics, p)
	}
	if isTiered {
		plan.Bytes = -1
	}
}

// sizes returns the size of each topic without further replicas, or nil if no broker reports sizes.
func (s *source) sizes(ctx context.Context) map[string]int64 {
	all, _ := s.admin.DescribeAllLogDirs(ctx, nil) // other replicas stand in for those of a broker that is down
	largest := map[operate.TopicPartition]int64{}
	all.Each(func(d kadm.DescribedLogDir) {
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			at := operate.TopicPartition{Topic: p.Topic, Partition: p.Partition}
			largest[at] = max(largest[at], p.Size)
		})
	})
	if len(largest) == 0 {
		return nil
	}
	sizes := map[string]int64{}
	for p, size := range largest {
		sizes[p.Topic] += size
	}
	return sizes
}
