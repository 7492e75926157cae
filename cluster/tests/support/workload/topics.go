package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// CompactedTopic is compacted. Its tombstones and markers may be removed almost at once.
	CompactedTopic  = "workload-table"
	tablePartitions = 2
	// eventsTopic loses its oldest records by retention and by DeleteRecords.
	eventsTopic     = "workload-events"
	eventsRetention = 8 * time.Second
	// newTopicPrefix begins the names of short-lived topics. No name is used twice.
	newTopicPrefix = "workload-new-"
	// maxNewPartitions is how many partitions of short-lived topics there may be.
	maxNewPartitions = 5

	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
)

var eventsPartition = partitionName{eventsTopic, 0}

func isOfNewTopic(name partitionName) bool { return strings.HasPrefix(name.topic, newTopicPrefix) }

// createLastingTopics creates the topics that exist during the whole run.
func (w *Workload) createLastingTopics() error {
	create := func(topic string, partitions int32, settings map[string]*string) error {
		settings["leader.replication.throttled.replicas"] = new("*")
		return retry(30*time.Second, func(ctx context.Context) error {
			if _, err := w.admin.CreateTopic(ctx, partitions, 3, settings, topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
				return fmt.Errorf("create topic %s: %w", topic, err)
			}
			return nil
		})
	}
	for number := range int32(tablePartitions) {
		w.model.addPartition(partitionName{CompactedTopic, number}, true, 0)
	}
	w.model.addPartition(eventsPartition, false, eventsRetention)
	if err := errors.Join(
		create(CompactedTopic, tablePartitions, map[string]*string{"cleanup.policy": new("compact")}),
		create(eventsTopic, 1, map[string]*string{"retention.ms": new(fmt.Sprint(eventsRetention.Milliseconds()))}),
	); err != nil {
		return err
	}
	return retry(30*time.Second, func(ctx context.Context) error {
		topics, err := w.admin.ListTopics(ctx, eventsTopic, CompactedTopic)
		w.eventsID, w.tableID = topics[eventsTopic].ID, topics[CompactedTopic].ID
		return errors.Join(err, topics.Error())
	})
}

// useNewTopic creates a topic or adds a partition to one, and writes to the new partition at once,
// in a transaction. Some brokers may not know the partition yet. If there are too many short-lived
// partitions, it deletes a topic instead, to which other transactions may be writing. A topic with
// a committed transaction that no replica has shown stays, since it may lack the marker.
func (x *writer) useNewTopic(ctx context.Context) error {
	if _, _, err := x.producer.ProducerID(ctx); err != nil {
		return err
	}
	names := x.model.names(isOfNewTopic)
	if len(names) >= maxNewPartitions {
		for _, name := range names {
			if x.model.hasShownAll(name.topic) {
				x.deleteTopic(ctx, name.topic)
				return nil
			}
		}
		return x.transact(ctx, false, pick(x.random, names))
	}
	var name partitionName
	var err error
	if len(names) > 0 && x.random.IntN(4) == 0 {
		name = names[len(names)-1]
		name.number++
		err = x.growTopic(ctx, name)
		x.producer.ForceMetadataRefresh()
	} else {
		name, err = x.createTopic(ctx)
	}
	if err != nil {
		x.deleteTopic(context.Background(), name.topic)
		return nil
	}
	x.model.addPartition(name, false, 0)
	return x.transact(ctx, false, name)
}

// createTopic creates a short-lived topic. It has two replicas, so that writes need not wait for
// the metadata of every broker.
func (w *Workload) createTopic(ctx context.Context) (partitionName, error) {
	w.mu.Lock()
	w.topics++
	topic := fmt.Sprintf("%s%04d", newTopicPrefix, w.topics)
	w.mu.Unlock()
	w.options.Note("create topic %s", topic)
	_, err := w.admin.CreateTopic(ctx, 1, 2, nil, topic)
	if err == nil {
		w.count("topics created")
	}
	return partitionName{topic, 0}, err
}

// growTopic adds the next partition to its topic.
func (w *Workload) growTopic(ctx context.Context, name partitionName) error {
	w.options.Note("add partition %s", name)
	responses, err := w.admin.UpdatePartitions(ctx, int(name.number)+1, name.topic)
	if err = errors.Join(err, responses.Error()); err == nil {
		w.count("topics grown")
	}
	return err
}

// deleteTopic tries to delete a short-lived topic. If that fails, deleteForgottenTopics does it.
func (w *Workload) deleteTopic(ctx context.Context, topic string) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	w.options.Note("delete topic %s", topic)
	w.model.forgetTopic(topic)
	if _, err := w.admin.DeleteTopic(ctx, topic); err == nil {
		w.count("topics deleted")
	}
}

// deleteForgottenTopics tries to delete the short-lived topics that the model does not have. It
// returns nil if there is none.
func (w *Workload) deleteForgottenTopics(ctx context.Context) error {
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, w.client)
	if err != nil {
		return err
	}
	modelled := w.model.names(isOfNewTopic)
	for _, t := range response.Topics {
		if first := (partitionName{*t.Topic, 0}); isOfNewTopic(first) && !slices.Contains(modelled, first) {
			w.deleteTopic(ctx, first.topic)
			err = fmt.Errorf("topic %s still exists", first.topic)
		}
	}
	return err
}

// deleteRecords deletes the oldest records of a partition that is not compacted. The new log start
// may be in a batch, or in an open transaction.
func deleteRecords(ctx context.Context, w *Workload, random *rand.Rand) error {
	below := int64(0)
	w.model.with(eventsPartition, func(p *partition) {
		high := p.start
		for _, v := range p.views {
			high = max(high, v.high)
		}
		below = max(p.start, high-random.Int64N(20))
		p.requestedBelow = max(p.requestedBelow, below)
	})
	w.options.Note("delete the records of %s below %d", eventsPartition, below)
	var wanted kadm.Offsets
	wanted.Add(kadm.Offset{Topic: eventsTopic, At: below})
	responses, err := w.admin.DeleteRecords(ctx, wanted)
	response, ok := responses.Lookup(eventsTopic, 0)
	if err = errors.Join(err, response.Err); err != nil || !ok {
		return errors.Join(err, errNotPossible)
	}
	w.model.with(eventsPartition, func(p *partition) { p.deletedBelow = max(p.deletedBelow, below) })
	return nil
}
