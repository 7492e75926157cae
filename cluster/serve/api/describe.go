package api

import (
	"cmp"
	"path"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

var describeLogDirsHandler = handle(message.KeyDescribeLogDirs, func(b *Broker, r *listen.Request, m *message.DescribeLogDirsRequest) message.Response {
	var wanted map[wire.TopicPartition]bool
	if m.Topics != nil {
		wanted = map[wire.TopicPartition]bool{}
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				wanted[wire.TopicPartition{Topic: t.Topic, Partition: p}] = true
			}
		}
	}
	response := &message.DescribeLogDirsResponse{}
	byPath := map[string]*message.DescribeLogDirsResponseResult{}
	image := b.Controller.Image()
	self := image.Broker(b.ID)
	states := b.Disk.Directories()
	response.Results = make([]message.DescribeLogDirsResponseResult, len(states))
	for i, d := range states {
		dir := &response.Results[i]
		*dir = message.DescribeLogDirsResponseResult{LogDir: d.Path, TotalBytes: -1, UsableBytes: -1}
		dir.IsCordoned = self != nil && control.CordonedDirectory(image, self, d.Path)
		if d.Err != nil {
			dir.ErrorCode = wire.ErrKafkaStorageError
			continue
		}
		byPath[d.Path] = dir
		if total, usable, err := space.Of(d.Path); err == nil {
			dir.TotalBytes, dir.UsableBytes = total, usable
		}
		if !m.WithDisks {
			continue
		}
		if fs, err := space.Describe(d.Path); err == nil {
			dir.FileSystem, dir.Capacity, dir.FreeingBytes = fs.ID, fs.Capacity, b.Disk.FreeingBytes(d.Path)
		}
	}
	damages, uncleanable := b.Disk.Damages(), b.Disk.Uncleanable()
	all := slices.DeleteFunc(b.Partitions.All(), func(p *replica.Partition) bool { return wanted != nil && !wanted[p.Name] })
	slices.SortFunc(all, func(x, y *replica.Partition) int {
		return cmp.Or(cmp.Compare(x.Name.Topic, y.Name.Topic), cmp.Compare(x.Name.Partition, y.Name.Partition))
	})
	for _, p := range all {
		dir := byPath[path.Dir(p.Log().Dir())]
		if dir == nil {
			continue
		}
		if n := len(dir.Topics); n == 0 || dir.Topics[n-1].Name != p.Name.Topic {
			dir.Topics = append(dir.Topics, message.DescribeLogDirsResponseTopic{Name: p.Name.Topic})
		}
		t := &dir.Topics[len(dir.Topics)-1]
		t.Partitions = append(t.Partitions, message.DescribeLogDirsResponsePartition{
			PartitionIndex: p.Name.Partition, PartitionSize: p.Log().Size(), OffsetLag: int64(max(0, p.HighWatermark()-p.Log().End())),
			Fault: b.describeFault(p, damages[p.ID]), RemovalDelay: admincall.RemovalDelayBy(p.RemovalWaitsFor()),
		})
		if err := uncleanable[p.ID]; err != nil {
			t.Partitions[len(t.Partitions)-1].CompactionFault = err.Error()
		}
	}
	for _, m := range b.Disk.Moves() {
		name := wire.TopicPartition{Topic: m.Replica.Topic, Partition: m.Replica.Partition}
		dir := byPath[m.Path]
		if dir == nil || wanted != nil && !wanted[name] {
			continue
		}
		i := slices.IndexFunc(dir.Topics, func(t message.DescribeLogDirsResponseTopic) bool { return t.Name == name.Topic })
		if i < 0 {
			i = len(dir.Topics)
			dir.Topics = append(dir.Topics, message.DescribeLogDirsResponseTopic{Name: name.Topic})
		}
		dir.Topics[i].Partitions = append(dir.Topics[i].Partitions, message.DescribeLogDirsResponsePartition{
			PartitionIndex: name.Partition, PartitionSize: m.Bytes, OffsetLag: m.Lag, IsFutureKey: true,
		})
	}
	return response
})

// The response has each partition once, however often the request names it. Otherwise a short
// request could get a huge response, since a partition may have thousands of producers.
var describeProducersHandler = handle(message.KeyDescribeProducers, func(b *Broker, r *listen.Request, m *message.DescribeProducersRequest) message.Response {
	response := &message.DescribeProducersResponse{}
	seen := map[wire.TopicPartition]bool{}
	for _, t := range m.Topics {
		out := message.DescribeProducersResponseTopic{Name: t.Name}
		isAllowed := b.may(r, auth.Read, auth.Topic, t.Name)
		for _, index := range t.PartitionIndexes {
			name := wire.TopicPartition{Topic: t.Name, Partition: index}
			if seen[name] {
				continue
			}
			seen[name] = true
			if isAllowed {
				out.Partitions = append(out.Partitions, b.describeProducers(t.Name, index))
			} else {
				out.Partitions = append(out.Partitions, message.DescribeProducersResponsePartition{PartitionIndex: index, ErrorCode: topicNotAuthorized.Code, ErrorMessage: textOrNil(topicNotAuthorized.Message)})
			}
		}
		response.Topics = append(response.Topics, out)
	}
	return response
})

// describeProducers returns the active producers in the log of a replica on this broker. The
// replica may be a leader or a follower, as in Kafka. This is so because tools compare the replicas
// of a partition, and look for hanging transactions on a given broker.
func (b *Broker) describeProducers(topic string, index wire.Partition) message.DescribeProducersResponsePartition {
	a := message.DescribeProducersResponsePartition{PartitionIndex: index}
	if why := control.CheckTopicName(topic); why != "" {
		a.ErrorCode, a.ErrorMessage = wire.ErrInvalidTopicException, textOrNil("Topic name is invalid: "+why)
		return a
	}
	p, code := b.findPartition(topic, wire.TopicID{}, false, index)
	if code == wire.ErrNone {
		code = p.Describe().Retired // the code with which the replica refuses all requests, or ErrNone
	}
	if code != wire.ErrNone {
		a.ErrorCode = code
		if b.Controller.Image().Topic(topic) == nil {
			a.ErrorMessage = textOrNil("This server does not host this topic-partition.")
		}
		return a
	}
	for _, q := range p.Log().ActiveProducers() {
		a.ActiveProducers = append(a.ActiveProducers, message.DescribeProducersResponseActiveProducer{
			ProducerID: q.ID, ProducerEpoch: int32(q.Epoch), LastSequence: q.LastSequence, LastTimestamp: int64(q.LastTimestamp),
			CoordinatorEpoch: q.CoordinatorEpoch, CurrentTxnStartOffset: q.TransactionStart,
		})
	}
	return a
}

// quorumTopic is the name under which Kafka's tools request the state of the metadata quorum.
const quorumTopic = "__cluster_metadata"

var describeQuorumHandler = handle(message.KeyDescribeQuorum, func(b *Broker, r *listen.Request, m *message.DescribeQuorumRequest) message.Response {
	if len(m.Topics) != 1 || m.Topics[0].TopicName != quorumTopic || len(m.Topics[0].Partitions) != 1 || m.Topics[0].Partitions[0].PartitionIndex != 0 {
		response := &message.DescribeQuorumResponse{}
		for _, t := range m.Topics {
			out := message.DescribeQuorumResponseTopic{TopicName: t.TopicName}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, message.DescribeQuorumResponsePartition{PartitionIndex: p.PartitionIndex, ErrorCode: wire.ErrUnknownTopicOrPartition})
			}
			response.Topics = append(response.Topics, out)
		}
		return response
	}
	status, err := b.Controller.Quorum()
	if err != nil {
		return &message.DescribeQuorumResponse{ErrorCode: wire.ErrUnknownServerError, ErrorMessage: textOrNil(err.Error())}
	}
	image := b.Controller.Image()
	now := b.Now().UnixMilli()
	ends := b.Supervisor.LogEnds()
	p := message.DescribeQuorumResponsePartition{LeaderID: wire.NoBroker, LeaderEpoch: wire.LeaderEpoch(status.Term), HighWatermark: wire.Offset(status.Committed)}
	response := &message.DescribeQuorumResponse{}
	for _, v := range status.Members {
		broker := image.BrokerByDirectory(v.ID)
		if broker == nil {
			continue // the member has not registered as a broker yet, and so has no broker id
		}
		state := message.DescribeQuorumResponseReplicaState{ReplicaID: broker.Broker, ReplicaDirectoryID: v.ID, LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1}
		if broker.Broker == b.ID {
			state.LogEndOffset = wire.Offset(status.LastIndex)
			state.LastFetchTimestamp, state.LastCaughtUpTimestamp = now, now
			if !status.SelfLeads {
				state.LastFetchTimestamp -= int64(status.LastContact / time.Millisecond)
			}
		} else if end, ok := ends[broker.Broker]; ok {
			state.LogEndOffset, state.LastFetchTimestamp = wire.Offset(end.Index), end.At.UnixMilli()
		}
		if progress, ok := status.Progress[v.ID]; ok {
			state.LastFetchTimestamp = max(state.LastFetchTimestamp, progress.LastAnsweredRequest.UnixMilli())
			if !progress.LastCaughtUp.IsZero() {
				state.LastCaughtUpTimestamp = progress.LastCaughtUp.UnixMilli()
			}
		}
		if v.ID == status.Leader {
			p.LeaderID = broker.Broker
		}
		if v.Votes {
			p.CurrentVoters = append(p.CurrentVoters, state)
		} else {
			p.Observers = append(p.Observers, state)
		}
		node := message.DescribeQuorumResponseNode{NodeID: broker.Broker}
		for _, e := range broker.Endpoints {
			node.Listeners = append(node.Listeners, message.DescribeQuorumResponseListener{Name: e.Listener, Host: e.Host, Port: e.Port})
		}
		response.Nodes = append(response.Nodes, node)
	}
	response.Topics = []message.DescribeQuorumResponseTopic{{TopicName: quorumTopic, Partitions: []message.DescribeQuorumResponsePartition{p}}}
	return response
})
