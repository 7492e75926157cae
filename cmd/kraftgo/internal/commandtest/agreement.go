package commandtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// Brokers learn of a change one after the other, and any of them may answer a command. So a test
// with several brokers waits between a change and the command that depends on it.

// WaitForAgreement waits until all live brokers report the same brokers, topics, leaders and
// replicas. The controller is among them, so all then know the changes that it has confirmed.
func (sh *Shell) WaitForAgreement(t *testing.T) {
	t.Helper()
	wait.Until(t, "all brokers have the same metadata", func() bool { return sh.agreedMetadata(t) != nil })
}

// WaitForTopic waits until all brokers know a topic.
func (sh *Shell) WaitForTopic(t *testing.T, topic string) {
	t.Helper()
	wait.Until(t, "all brokers know topic "+topic, func() bool {
		m := sh.agreedMetadata(t)
		return m != nil && slices.ContainsFunc(m.Topics, func(known kmsg.MetadataResponseTopic) bool { return *known.Topic == topic })
	})
}

// agreedMetadata asks each broker for its metadata. It returns nil if one differs or does not answer.
func (sh *Shell) agreedMetadata(t *testing.T) *kmsg.MetadataResponse {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(sh.Getenv("KRAFTGO_BOOTSTRAP_SERVER"), ",")...), kgo.DisableClientMetrics())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	first, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
	if err != nil {
		return nil
	}
	for _, b := range first.Brokers {
		own, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client.Broker(int(b.NodeID)))
		if err != nil || !slices.Equal(describeMetadata(own), describeMetadata(first)) {
			return nil
		}
	}
	return first
}

// describeMetadata returns a line for each broker and partition, sorted.
func describeMetadata(m *kmsg.MetadataResponse) (lines []string) {
	for _, b := range m.Brokers {
		lines = append(lines, fmt.Sprintln(b.NodeID, b.Host, b.Port))
	}
	for _, topic := range m.Topics {
		for _, p := range topic.Partitions {
			lines = append(lines, fmt.Sprintln(*topic.Topic, p.Partition, p.Leader, p.Replicas, p.ISR))
		}
	}
	slices.Sort(lines)
	return lines
}
