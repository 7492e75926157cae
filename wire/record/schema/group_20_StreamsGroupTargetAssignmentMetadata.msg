# StreamsGroupTargetAssignmentMetadata is the epoch of the target assignment of a streams group.
record group 20 StreamsGroupTargetAssignmentMetadata

key 0
  GroupId  string

value 0 flexible 0+
  AssignmentEpoch      int32
  AssignmentTimestamp  int64  tag 0
