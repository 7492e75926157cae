package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// awaitAllBrokers waits until has is true for the response of each broker that is not fenced.
// Brokers apply changes in order, so a set-up needs to wait only for its last one. The function uses
// only Kafka's protocol, which also reaches nodes in other networks, older releases and Kafka.
func awaitAllBrokers[R kmsg.Response](t *testing.T, client *kgo.Client, what string, request kmsg.Request, has func(R) bool) {
	t.Helper()
	eventually(t, "all brokers have "+what, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		cluster, err := metadataRequest().RequestWith(ctx, client)
		if err != nil {
			return err
		}
		for _, b := range cluster.Brokers {
			response, err := client.Broker(int(b.NodeID)).Request(ctx, request)
			if err != nil || !has(response.(R)) {
				return fmt.Errorf("broker %d responds with %+v (%v)", b.NodeID, response, err)
			}
		}
		return nil
	})
}

func metadataRequest(topics ...string) *kmsg.MetadataRequest {
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}} // nil would mean all topics
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return request
}

// awaitBrokerCount waits until the brokers of a new cluster know each other.
func awaitBrokerCount(t *testing.T, to clientConfig, count int) {
	t.Helper()
	client, err := kgo.NewClient(kgoOptions(t, to)...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	awaitAllBrokers(t, client, "each other", metadataRequest(), func(r *kmsg.MetadataResponse) bool { return len(r.Brokers) == count })
}

// awaitTopics waits until all brokers have new topics.
func awaitTopics(t *testing.T, client *kgo.Client, topics ...string) {
	t.Helper()
	awaitAllBrokers(t, client, fmt.Sprint("the topics ", topics), metadataRequest(topics...), func(r *kmsg.MetadataResponse) bool {
		return !slices.ContainsFunc(r.Topics, func(topic kmsg.MetadataResponseTopic) bool { return len(topic.Partitions) == 0 })
	})
}

// awaitACLs waits until all brokers have the first ACLs of a principal.
func awaitACLs(t *testing.T, client *kgo.Client, principal string) {
	t.Helper()
	request := &kmsg.DescribeACLsRequest{
		Principal: &principal, ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	awaitAllBrokers(t, client, "the ACLs of "+principal, request, func(r *kmsg.DescribeACLsResponse) bool { return len(r.Resources) > 0 })
}
