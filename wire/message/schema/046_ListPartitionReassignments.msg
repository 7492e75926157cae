# ListPartitionReassignments returns the reassignments in progress (KIP-455).
#
# The tagged fields are kraftgo's own. If the request has WithBalancer, Balancer is the status of
# the balancer as JSON.
#
# Mirror is a field of kraftgo, with a request for the status of mirrors and its response, as JSON.
# Backup is one for the topics that the backup can bring back.
api 46 ListPartitionReassignments 0 flexible 0+

request
  TimeoutMs  int32     = 60000
  Topics     []Topic?
    Name              string
    PartitionIndexes  []partition
  WithBalancer  bool  0+ tag 10000
  Mirror        string  0+ tag 10001
  Backup        string  0+ tag 10002

response
  ThrottleTimeMs  int32
  ErrorCode       error
  ErrorMessage    string?
  Topics          []Topic
    Name        string
    Partitions  []Partition
      PartitionIndex    partition
      Replicas          []broker
      AddingReplicas    []broker
      RemovingReplicas  []broker
  Balancer        string    0+ tag 10000
  Mirror          string    0+ tag 10001
  Backup          string    0+ tag 10002
