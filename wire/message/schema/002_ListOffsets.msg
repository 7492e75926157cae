# ListOffsets returns the offset for a time, or for a special value: -1 is the end, -2 the start.
#
# v0: a list of the offsets at which segments before that time start, the newest first
# (MaxNumOffsets, OldStyleOffsets).
# v1: one offset, with the time of its record (KIP-79).
# v4: leader epochs (KIP-320).
# v7: -3, the record with the largest time (KIP-734).
# v8, v9, v11: -4, -5 and -6, for tiered logs (KIP-405, KIP-1005, KIP-1023).
#
# The tagged fields are kraftgo's own. Unread has a list of offsets in the request, as JSON. In the response, it has
# for each of them the timestamp of the first record that a consumer gets there.
api 2 ListOffsets 0-11 flexible 6+

request
  ReplicaId       broker
  IsolationLevel  int8     2+
  Topics          []Topic
    Name        string
    Partitions  []Partition
      PartitionIndex      partition
      CurrentLeaderEpoch  leaderEpoch  4+ = -1
      Timestamp           int64
      MaxNumOffsets       int32        0 = 1
      Unread              string       6+ tag 10001
  TimeoutMs       int32    10+

response
  ThrottleTimeMs  int32    2+
  Topics          []Topic
    Name        string
    Partitions  []Partition
      PartitionIndex   partition
      ErrorCode        error
      OldStyleOffsets  []offset     0
      Timestamp        int64        1+ = -1
      Offset           offset       1+ = -1
      LeaderEpoch      leaderEpoch  4+ = -1
      Unread           string       6+ tag 10001
