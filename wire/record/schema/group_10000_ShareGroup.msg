# ShareGroup has the epochs of a share group, and a hash of the metadata of its topics. The types from
# 10000 on are kraftgo's own.
record group 10000 ShareGroup

key 0
  GroupId  string

value 0 flexible 0+
  Epoch            int32
  AssignmentEpoch  int32
  MetadataHash     int64
