# AlterShareGroupOffsets sets the offsets at which an empty share group starts to read (KIP-932).
api 91 AlterShareGroupOffsets 0 flexible 0+

request
  GroupId  string
  Topics   []Topic
    TopicName   string
    Partitions  []Partition
      PartitionIndex  partition
      StartOffset     offset
  Record   string  0+ tag 10000

response
  ThrottleTimeMs  int32
  ErrorCode       error
  ErrorMessage    string?
  Topics          []Topic
    TopicName   string
    TopicId     topicId
    Partitions  []Partition
      PartitionIndex  partition
      ErrorCode       error
      ErrorMessage    string?
  Record          string  0+ tag 10000
