# DescribeShareGroupOffsets returns the offsets at which share groups start to read (KIP-932).
#
# v1: the lag (KIP-1226).
#
# WithDetails and Details are kraftgo's own. Details has the records in each state, as JSON.
api 90 DescribeShareGroupOffsets 0-1 flexible 0+

request
  Groups  []Group
    GroupId  string
    Topics   []Topic?
      TopicName   string
      Partitions  []partition
  WithDetails  bool  0+ tag 10000

response
  ThrottleTimeMs  int32
  Groups          []Group
    GroupId       string
    Topics        []Topic
      TopicName   string
      TopicId     topicId
      Partitions  []Partition
        PartitionIndex  partition
        StartOffset     offset
        LeaderEpoch     leaderEpoch
        Lag             int64        1+ = -1
        ErrorCode       error
        ErrorMessage    string?
        Details         string       0+ tag 10000
    ErrorCode     error
    ErrorMessage  string?
