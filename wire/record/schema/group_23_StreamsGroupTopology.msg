# StreamsGroupTopology is the topology of a streams group, as its first member has sent it. The
# numbers in a CopartitionGroup are indexes into the lists of its subtopology.
record group 23 StreamsGroupTopology

key 0
  GroupId  string

value 0 flexible 0+
  Epoch          int32
  Subtopologies  []Subtopology
    SubtopologyId            string
    SourceTopics             []string
    SourceTopicRegex         []string
    StateChangelogTopics     []TopicInfo
    RepartitionSinkTopics    []string
    RepartitionSourceTopics  []TopicInfo
    CopartitionGroups        []CopartitionGroup
      SourceTopics             []int16
      SourceTopicRegex         []int16
      RepartitionSourceTopics  []int16
  struct TopicConfig
    Key    string
    Value  string
  struct TopicInfo
    Name               string
    Partitions         int32
    ReplicationFactor  int16
    TopicConfigs       []TopicConfig
