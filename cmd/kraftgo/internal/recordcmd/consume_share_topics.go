package recordcmd

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// shareTopicsInterval is how often a member looks whether its topics were deleted or created again.
const shareTopicsInterval = time.Second

// followTopics says when a topic is deleted, and has the member go on with a new topic of the same name. The
// client library does neither: it keeps the old id, and waits without an error.
func (r *shareRun) followTopics(ctx context.Context, s *connection.Session, member *kgo.Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-time.After(shareTopicsInterval):
				r.checkTopics(ctx, s, member)
			case <-ctx.Done():
				return
			}
		}
	}()
	return func() { cancel(); <-done }
}

// checkTopics is one round of followTopics. After an error the next round tries again, and the member itself
// reports brokers that do not answer.
func (r *shareRun) checkTopics(ctx context.Context, s *connection.Session, member *kgo.Client) {
	ctx, cancel := context.WithTimeout(ctx, connection.ReachTimeout)
	defer cancel()
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	names := slices.AppendSeq(member.GetConsumeTopics(), maps.Keys(r.topicIDs)) // with --regex, the client forgets deleted topics
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, member)
	if err != nil {
		return
	}
	for _, t := range response.Topics {
		if t.Topic == nil {
			continue
		}
		name, id, err := *t.Topic, kadm.TopicID(t.TopicID), kerr.ErrorForCode(t.ErrorCode)
		switch known, isKnown := r.topicIDs[name]; {
		case errors.Is(err, kerr.UnknownTopicOrPartition) && known != kadm.TopicID{}:
			r.topicIDs[name] = kadm.TopicID{}
			output.PrintNote(r.c, "kraftgo: topic %s is deleted; this consumer goes on with it if it is created again", name)
		case err != nil:
		case !isKnown:
			r.topicIDs[name] = id
		case id == known:
		case !r.hasBegunIn(ctx, s, name):
			member.ForceMetadataRefresh()
		default:
			r.topicIDs[name] = id
			output.PrintNote(r.c, "kraftgo: topic %s was deleted and created again; this consumer goes on with the new topic", name)
			member.PurgeTopicsFromConsuming(name)
			member.AddConsumeTopics(name) // with --regex, the client finds it by itself
			member.ForceMetadataRefresh()
		}
	}
}

// hasBegunIn reports whether the group has its start in a topic. Only a group that is subscribed to a topic when
// the coordinator learns of it begins at its first record, so the member must not drop the topic earlier.
func (r *shareRun) hasBegunIn(ctx context.Context, s *connection.Session, topic string) bool {
	g, err := groups.Describe(ctx, s.Cluster, groups.Group{Group: r.shareGroup, Type: groups.ShareGroup})
	return err != nil || slices.ContainsFunc(g.Offsets, func(p groups.GroupPartition) bool { return p.Topic == topic })
}
