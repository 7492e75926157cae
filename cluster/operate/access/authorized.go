package access

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// AuthorizedOperations asks a broker what this client may do with a topic, a group or the cluster. The result has
// the bit 1<<operation for each, and is negative if the broker does not say.
func AuthorizedOperations(ctx context.Context, c *operate.Client, resource auth.Resource) (granted int32, _ error) {
	switch resource.Type {
	case auth.Topic:
		r := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &resource.Name}}, IncludeTopicAuthorizedOperations: true}
		a, err := r.RequestWith(ctx, c.Kafka)
		if err != nil || len(a.Topics) != 1 {
			return -1, err
		}
		return a.Topics[0].AuthorizedOperations, kerr.ErrorForCode(a.Topics[0].ErrorCode)
	case auth.Group:
		// Brokers answer this request with an error for the other types of groups, so these have requests of their own.
		classic, err := (&kmsg.DescribeGroupsRequest{Groups: []string{resource.Name}, IncludeAuthorizedOperations: true}).RequestWith(ctx, c.Kafka)
		if err != nil || len(classic.Groups) != 1 {
			return -1, err
		} else if g := classic.Groups[0]; g.ErrorCode != kerr.GroupIDNotFound.Code {
			return g.AuthorizedOperations, kerr.ErrorForCode(g.ErrorCode)
		}
		consumer, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{resource.Name}, IncludeAuthorizedOperations: true}).RequestWith(ctx, c.Kafka)
		if err == nil && len(consumer.Groups) == 1 && consumer.Groups[0].ErrorCode == 0 {
			return consumer.Groups[0].AuthorizedOperations, nil
		}
		share, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{resource.Name}, IncludeAuthorizedOperations: true}).RequestWith(ctx, c.Kafka)
		if err != nil || len(share.Groups) != 1 {
			return -1, err
		}
		return share.Groups[0].AuthorizedOperations, kerr.ErrorForCode(share.Groups[0].ErrorCode)
	}
	r := kmsg.NewPtrDescribeClusterRequest()
	r.IncludeClusterAuthorizedOperations = true
	a, err := r.RequestWith(ctx, c.Kafka)
	if err != nil {
		return -1, err
	}
	return a.ClusterAuthorizedOperations, kerr.ErrorForCode(a.ErrorCode)
}

// CheckAuthorized returns the error that a change would get if this client may not do an operation on one of some
// topics or groups. It is for dry runs, and returns nil where the brokers do not say.
func CheckAuthorized(ctx context.Context, c *operate.Client, op auth.Operation, kind auth.ResourceType, names ...string) error {
	denial := kerr.TopicAuthorizationFailed
	if kind == auth.Group {
		denial = kerr.GroupAuthorizationFailed
	}
	for _, name := range names {
		granted, err := AuthorizedOperations(ctx, c, auth.Resource{Type: kind, Name: name})
		if errors.Is(err, denial) || err == nil && granted >= 0 && granted&(1<<op) == 0 {
			return operate.WrapError(CommandWord(op)+" "+CommandWord(kind)+" "+name, denial)
		}
	}
	return nil
}
