# StreamsGroupMemberMetadata is what a member of a streams group has sent about itself.
# ReportsProgress is kraftgo's own field: the member sends the offsets of its tasks.
record group 19 StreamsGroupMemberMetadata

key 0
  GroupId   string
  MemberId  string

value 0 flexible 0+
  InstanceId          string?
  RackId              string?
  ClientId            string
  ClientHost          string
  RebalanceTimeoutMs  int32       = -1
  TopologyEpoch       int32
  ProcessId           string
  UserEndpoint        Endpoint?
    Host  string
    Port  uint16
  ClientTags          []KeyValue
    Key    string
    Value  string
  ReportsProgress     bool        tag 10000
