# SharePartition is the whole state of a share group in one partition.
#
# Only the leader that has the Token may write, with a rising Sequence. It got the token in LeaderEpoch,
# with a request that it named Opener. TopicPartitions is how many partitions the topic had when the
# group began to read it.
#
# End is the first offset that was never delivered, and LogEpoch the leader epoch of the record before
# it. Ranges has the unfinished records below End, in the form of package replication/share. If End is
# -1, the start is still to be looked up: it is the first record from the time StartAt on, with -2 the
# start of the log, and with -1 what the group's settings say.
#
# From level 4 on, Letters names the batch of dead letters that may be in their topic already, in the
# form of package replication/share. From level 8 on, LossAt is when a record was last lost, or has died
# without a letter; 0: never. And for a compacted topic, LockedKeys has the key hashes of an ordered
# queue's acquired records, in the form of package replication/share.
record group 10002 SharePartition

key 0
  GroupId    string
  TopicId    topicId
  Partition  partition

value 0 flexible 0+
  Token            int64
  Sequence         int64
  LeaderEpoch      leaderEpoch
  Opener           int64
  TopicPartitions  int32
  StartAt          int64
  End              offset
  LogEpoch         leaderEpoch
  Ranges           bytes
  Dead             int64
  Lost             int64
  Problem          string
  Letters          bytes  tag 0
  LossAt           int64  tag 1
  LockedKeys       bytes  tag 2
