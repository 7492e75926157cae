# StreamsGroupTopologyDescriptionUpdate gives the coordinator the processors and stores of a streams
# group's topology (KIP-1331). A member sends it only if the response to a heartbeat asks for it.
api 93 StreamsGroupTopologyDescriptionUpdate 0 flexible 0+

request
  GroupId              string
  MemberId             string
  TopologyEpoch        int32
  TopologyDescription  TopologyDescription
    Subtopologies  []Subtopology
      SubtopologyId  string
      Nodes          []Node
    GlobalStores   []GlobalStore
      Source     Node
      Processor  Node
  struct Node
    Name          string
    NodeType      int8
    SourceTopics  []string
    SinkTopic     string?
    Stores        []string
    Successors    []string

response
  ThrottleTimeMs  int32
  ErrorCode       error
  ErrorMessage    string?
