package console_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheOverviewLeavesOutStepsThatAreDone(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	u.want("/", "1. Create a topic")
	w.createTopic("orders", 2, 1)
	u.lack(u.want("/", "Topics 1", "2. Write a record"), "1. Create a topic")
	w.produce(&kgo.Record{Topic: "orders", Partition: 1})
	u.lack(u.want("/", "3. Read it"), "2. Write a record")
}
