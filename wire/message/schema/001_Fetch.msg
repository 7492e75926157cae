# Fetch reads record batches from given offsets on. Consumers and followers send it repeatedly.
#
# v0-3: old message formats, to which the broker converts.
# v4: batches of format 2, read_committed, and the aborted transactions (KIP-98).
# v5: the log start offset, up to which followers delete their records.
# v7: sessions, in which a request names only the partitions that have changed (KIP-227).
# v9: the leader epoch that the client knows (KIP-320).
# v11: the rack of the client, and in the response a replica that is nearer to it (KIP-392).
# v12: the epoch of the last record that the client has. The response says where the logs diverge
# (KIP-595).
# v13: topic ids in place of names (KIP-516).
# v15: replica id and epoch are in a tagged field (KIP-903).
# v16: the response has the addresses of the right leaders (KIP-951).
# v18: the high watermark of the follower (KIP-1166).
#
# The fields with tags from 10000 on are kraftgo's own, and only its brokers use them, from level 3
# of kraftgo.version on. With DescribeLogs, a follower says how far its logs are compacted, and gets
# a description of the leader's log with the records (package storage/logcopy). With
# OFFSET_OUT_OF_RANGE, that field has the seed of a log with a tier, which needs level 4.
# From level 6 on, a follower that sets ViaBucket may get a response that has only BucketObject,
# which refers to the real one (package cluster/remote/bucketlink).
# From level 8 on, a follower that sets Streams in all fetches of a connection may get responses before
# their fetches have arrived. Run says what they continue (package replication). It stands where the
# structs have padding, since their size limits the partitions that a message may have (wire.Reader).
api 1 Fetch 0-18 flexible 12+

request
  ClusterId        string?           12+ tag 0
  ReplicaId        broker            0-14 = -1
  ReplicaState     ReplicaState      15+ tag 1
    ReplicaId     broker       15+ = -1
    ReplicaEpoch  brokerEpoch  15+ = -1
  MaxWaitMs        int32
  MinBytes         int32
  MaxBytes         int32             3+ = 2147483647
  IsolationLevel   int8              4+
  SessionId        int32             7+
  SessionEpoch     int32             7+ = -1
  Topics           []Topic
    Topic       string       0-12
    TopicId     topicId      13+
    Partitions  []Partition
      Partition           partition
      CurrentLeaderEpoch  leaderEpoch  9+ = -1
      FetchOffset         offset
      LastFetchedEpoch    leaderEpoch  12+ = -1
      Run                 int32        18+ tag 10002
      LogStartOffset      offset       5+ = -1
      PartitionMaxBytes   int32
      ReplicaDirectoryId  uuid         17+ tag 0
      HighWatermark       offset       18+ tag 1 = 9223372036854775807
      CleanedTo           offset       18+ tag 10000
      RemovedBelow        offset       18+ tag 10001
  ForgottenTopics  []ForgottenTopic  7+
    Topic       string       7-12
    TopicId     topicId      13+
    Partitions  []partition  7+
  RackId           string            11+
  DescribeLogs     bool              18+ tag 10000
  ViaBucket        bool              18+ tag 10001
  Streams          bool              18+ tag 10002

response
  ThrottleTimeMs  int32           1+
  ErrorCode       error           7+
  SessionId       int32           7+
  Topics          []Topic
    Topic       string       0-12
    TopicId     topicId      13+
    Partitions  []Partition
      PartitionIndex        partition
      ErrorCode             error
      HighWatermark         offset
      LastStableOffset      offset                 4+ = -1
      LogStartOffset        offset                 5+ = -1
      DivergingEpoch        DivergingEpoch         12+ tag 0
        Epoch      leaderEpoch  12+ = -1
        EndOffset  offset       12+ = -1
      CurrentLeader         CurrentLeader          12+ tag 1
        LeaderId     broker       12+ = -1
        LeaderEpoch  leaderEpoch  12+ = -1
      SnapshotId            SnapshotId             12+ tag 2
        EndOffset  offset       = -1
        Epoch      leaderEpoch  = -1
      AbortedTransactions   []AbortedTransaction?  4+
        ProducerId   producerId  4+
        FirstOffset  offset      4+
      PreferredReadReplica  broker                 11+ = -1
      Run                   int32                  18+ tag 10001
      Records               records?
      LogDescription        bytes                  18+ tag 10000
  NodeEndpoints   []NodeEndpoint  16+ tag 0
    NodeId  broker   16+
    Host    string   16+
    Port    int32    16+
    Rack    string?  16+
  BucketObject    bytes           18+ tag 10000
