# StreamsGroupMetadata is the epoch of a streams group, and what its assignment depends on besides
# the members (KIP-1071).
record group 17 StreamsGroupMetadata

key 0
  GroupId  string

value 0 flexible 0+
  Epoch                           int32
  MetadataHash                    int64
  ValidatedTopologyEpoch          int32                    tag 0 = -1
  LastAssignmentConfigs           []LastAssignmentConfig?  tag 1
    Key    string
    Value  string
  StoredDescriptionTopologyEpoch  int32                    tag 2 = -1
  FailedDescriptionTopologyEpoch  int32                    tag 3 = -1
