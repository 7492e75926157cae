# AlterPartitionReassignments starts or cancels reassignments of replicas (KIP-455).
#
# IsPlanned is a field of kraftgo: a planner has chosen the replicas, so the topics do not count as
# assigned by hand. So is Mirror, with a request about a mirror and its response, as JSON,
# and Backup, with one about the backup. IsRepair says that a replica is removed only to be copied
# again, which the topic policy allows.
#
# v1: whether the number of replicas may change (KIP-860).
api 45 AlterPartitionReassignments 0-1 flexible 0+

request
  TimeoutMs                     int32    = 60000
  AllowReplicationFactorChange  bool     1+ = true
  Topics                        []Topic
    Name        string
    Partitions  []Partition
      PartitionIndex  partition
      Replicas        []broker?
  IsPlanned                     bool     0+ tag 10000
  Mirror                        string   0+ tag 10001
  Backup                        string   0+ tag 10002
  IsRepair                      bool     0+ tag 10003

response
  ThrottleTimeMs                int32
  AllowReplicationFactorChange  bool     1+ = true
  ErrorCode                     error
  ErrorMessage                  string?
  Topics                        []Topic
    Name        string
    Partitions  []Partition
      PartitionIndex  partition
      ErrorCode       error
      ErrorMessage    string?
  Mirror                        string   0+ tag 10001
  Backup                        string   0+ tag 10002
