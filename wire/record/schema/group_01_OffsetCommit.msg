# OffsetCommit is the committed offset of a group in a partition.
#
# v1: an expiry, which v2 removed. v3: the leader epoch (KIP-320). v4: the topic id, flexible.
# IsMirrored is kraftgo's own, from level 4 on: a mirror has copied the offset, and no client has committed it.
record group 1 OffsetCommit

key 0
  Group      string
  Topic      string
  Partition  partition

value 0-4 flexible 4+
  Offset           offset
  LeaderEpoch      leaderEpoch  3+ = -1
  Metadata         string
  CommitTimestamp  int64
  ExpireTimestamp  int64        1 = -1
  TopicId          topicId      4+ tag 0
  IsMirrored       bool         4+ tag 10000
