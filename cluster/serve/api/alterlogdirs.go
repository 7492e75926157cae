package api

import (
	"slices"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The request moves replicas to other log directories of this broker. The response does not wait
// for the end of the moves, and DescribeLogDirs shows how far they are. For a replica that does not
// exist yet, the broker remembers the directory, and the response has REPLICA_NOT_AVAILABLE. After
// this error Kafka's kafka-reassign-partitions repeats the request.
var alterReplicaLogDirsHandler = handle(message.KeyAlterReplicaLogDirs, func(b *Broker, _ *listen.Request, m *message.AlterReplicaLogDirsRequest) message.Response {
	response := &message.AlterReplicaLogDirsResponse{}
	resultIndex := map[string]int{} // by topic
	for _, d := range m.Dirs {
		for _, t := range d.Topics {
			i, ok := resultIndex[t.Name]
			if !ok {
				i = len(response.Results)
				resultIndex[t.Name] = i
				response.Results = append(response.Results, message.AlterReplicaLogDirsResponseResult{TopicName: t.Name})
			}
			for _, p := range t.Partitions {
				response.Results[i].Partitions = append(response.Results[i].Partitions, message.AlterReplicaLogDirsResponsePartition{
					PartitionIndex: p, ErrorCode: b.alterLogDir(d.Path, t.Name, p),
				})
			}
		}
	}
	return response
})

// alterLogDir begins to move one replica. It returns the error code, as Kafka's
// ReplicaManager.alterReplicaLogDirs does.
func (b *Broker) alterLogDir(dir, topic string, index wire.Partition) wire.ErrorCode {
	states := b.Disk.Directories()
	at := slices.IndexFunc(states, func(d logdirs.State) bool { return d.Path == dir })
	switch {
	case at < 0:
		return wire.ErrLogDirNotFound
	case states[at].Err != nil:
		return wire.ErrKafkaStorageError
	}
	_, code := b.findPartition(topic, wire.TopicID{}, false, index)
	if code != wire.ErrNone && code != wire.ErrNotLeaderOrFollower {
		return code
	}
	var key wire.TopicIDPartition
	if t := b.Controller.Image().Topic(topic); t != nil {
		key = wire.TopicIDPartition{Topic: t.ID, Partition: index}
		b.Disk.Pin(wire.TopicPartition{Topic: topic, Partition: index})
	}
	// This looks for the log of the replica, and not for the open partition: while an earlier move
	// ends, the partition is closed for a moment, but its log is still there.
	if b.Disk.Log(key) == nil {
		b.Disk.Prefer(wire.TopicPartition{Topic: topic, Partition: index}, dir)
		return wire.ErrReplicaNotAvailable
	}
	if err := b.Disk.Move(key, dir); err != nil {
		b.Log.Warn("could not move a replica to another log directory", "topic", topic, "partition", index, "directory", dir, "error", err)
		return wire.ErrKafkaStorageError
	}
	return wire.ErrNone
}
