//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The topic that careless clients use.
const floodTopic, floodPartitions = "audit", 60

// floodLoad is one way to be careless.
type floodLoad struct {
	name           string
	step           func(*carelessClient) error
	clients        int   // of each address
	addresses      int   // 0: one
	idlePartitions int32 // of a further topic, which is created beforehand
	needsLogin     bool
}

var floodLoads = []floodLoad{
	{name: "producers", step: (*carelessClient).newProducer, clients: 24},
	{name: "transactional-ids", step: (*carelessClient).newTransactionalID, clients: 96},
	{name: "partitions", step: func(c *carelessClient) error { return c.newTopics(1, 200) }, clients: 1},
	{name: "topics", step: func(c *carelessClient) error { return c.newTopics(100, 1) }, clients: 3},
	{name: "groups", step: (*carelessClient).newGroup, clients: 48},
	{name: "members", step: (*carelessClient).newMember, clients: 48},
	{name: "sessions", step: (*carelessClient).newFetchSession, clients: 6},
	{name: "acls", step: (*carelessClient).newACLs, clients: 3, needsLogin: true},
	// One address alone would stop at max.connections.per.ip.
	{name: "connections", step: (*carelessClient).leakConnection, clients: 3, addresses: 12},
	{name: "metadata", step: (*carelessClient).readAllMetadata, clients: 500, idlePartitions: 5000},
	// A handshake costs the client more than the node, so one process would only overload itself.
	{name: "logins", step: (*carelessClient).logInAndLeave, clients: 50, addresses: 10, needsLogin: true},
}

func floodLoadNames() (names []string) {
	for _, l := range floodLoads {
		names = append(names, l.name)
	}
	return names
}

func floodLoadNamed(name string) floodLoad { return floodLoads[slices.Index(floodLoadNames(), name)] }

// newProducer writes one record with a new producer id to each partition that one broker leads.
func (c *carelessClient) newProducer() error {
	var id kmsg.InitProducerIDResponse
	err := c.request(c.home, &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}, &id)
	if err := cmp.Or(err, kerr.ErrorForCode(id.ErrorCode), c.findLed()); err != nil {
		return err
	}
	batch := batchOfOne([]byte("x"), id.ProducerID, id.ProducerEpoch, 0)
	topic := kmsg.ProduceRequestTopic{Topic: floodTopic}
	for _, p := range c.led {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	var a kmsg.ProduceResponse
	if err := c.request(c.home, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{topic}}, &a); err != nil {
		return err
	}
	for _, p := range a.Topics[0].Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
	}
	return err
}

func (c *carelessClient) newTransactionalID() error {
	q := &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: &c.name, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
	var a kmsg.InitProducerIDResponse
	err := c.requestCoordinator(transactionKey, c.name, q, &a)
	return cmp.Or(err, kerr.ErrorForCode(a.ErrorCode))
}

func (c *carelessClient) newTopics(count int, partitions int32) error {
	q := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000}
	for i := range count {
		q.Topics = append(q.Topics, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint(c.name, "-", i), NumPartitions: partitions, ReplicationFactor: 3})
	}
	var a kmsg.CreateTopicsResponse
	err := c.request(c.home, q, &a)
	for _, t := range a.Topics {
		err = cmp.Or(err, kerr.ErrorForCode(t.ErrorCode))
	}
	return err
}

// newGroup commits an offset for each partition, in a new group.
func (c *carelessClient) newGroup() (err error) {
	topic := kmsg.OffsetCommitRequestTopic{Topic: floodTopic}
	for p := range int32(floodPartitions) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	q := &kmsg.OffsetCommitRequest{Version: 8, Group: c.name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	var a kmsg.OffsetCommitResponse
	if err := c.requestCoordinator(groupKey, c.name, q, &a); err != nil {
		return err
	}
	for _, p := range a.Topics[0].Partitions {
		err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
	}
	return err
}

// newMember joins one of many groups, and never leaves it.
func (c *carelessClient) newMember() error {
	q := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: fmt.Sprint("members-", rand.IntN(10_000)), MemberID: c.name, RebalanceTimeoutMillis: 300_000,
		SubscribedTopicNames: []string{floodTopic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	var a kmsg.ConsumerGroupHeartbeatResponse
	err := c.requestCoordinator(groupKey, q.Group, q, &a)
	return cmp.Or(err, kerr.ErrorForCode(a.ErrorCode))
}

// newFetchSession opens a session, and never uses it.
func (c *carelessClient) newFetchSession() error {
	topic := kmsg.FetchRequestTopic{Topic: floodTopic}
	for p := range int32(floodPartitions) {
		topic.Partitions = append(topic.Partitions, kmsg.FetchRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: 1})
	}
	var a kmsg.FetchResponse
	err := c.request(c.home, &kmsg.FetchRequest{Version: 11, ReplicaID: -1, MaxBytes: 1, Topics: []kmsg.FetchRequestTopic{topic}}, &a)
	if err = cmp.Or(err, kerr.ErrorForCode(a.ErrorCode)); err == nil && a.SessionID == 0 {
		return errors.New("served without a session")
	}
	return err
}

// newACLs allows a new user to read a hundred topics.
func (c *carelessClient) newACLs() error {
	q := &kmsg.CreateACLsRequest{Version: 2}
	for i := range 100 {
		q.Creations = append(q.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprint(c.name, "-", i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:" + c.name, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	var a kmsg.CreateACLsResponse
	err := c.request(c.home, q, &a)
	for _, r := range a.Results {
		err = cmp.Or(err, kerr.ErrorForCode(r.ErrorCode))
	}
	return err
}

func (c *carelessClient) leakConnection() error {
	raw, err := c.connect(c.home)
	if err == nil {
		c.leaked = append(c.leaked, raw)
	}
	return err
}

// readAllMetadata does not decode the response, which would take the CPU from the nodes.
func (c *carelessClient) readAllMetadata() error {
	return c.request(c.home, &kmsg.MetadataRequest{Version: 12}, nil)
}

func (c *carelessClient) logInAndLeave() error {
	raw, err := c.connect(c.home)
	if err == nil {
		raw.conn.Close()
	}
	return err
}
