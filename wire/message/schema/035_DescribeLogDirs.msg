# DescribeLogDirs returns the log directories of a broker, and the sizes of its replicas
# (KIP-113).
#
# Fault is a field of kraftgo: the reason why clients cannot write to the partition or read it.
# CompactionFault is another: the reason why the broker cannot compact its replica. RemovalDelay
# names the replicas because of which the partition's leader keeps expired tombstones. FileSystem
# is the same for directories on one file system, and Capacity is its size without the reserve for
# root. FreeingBytes belong to deleted replicas whose files are still there. These three
# are sent for WithDisks. Kafka does not use
# tags as high as these, and its clients skip tags that they do not know.
#
# v3: an error for the whole response. v4: the space of the disk (KIP-827). v5: cordoned
# directories (KIP-1066).
api 35 DescribeLogDirs 0-5 flexible 2+

request
  Topics  []Topic?
    Topic       string
    Partitions  []partition
  WithDisks  bool  2+ tag 10000

response
  ThrottleTimeMs  int32
  ErrorCode       error     3+
  Results         []Result
    ErrorCode    error
    LogDir       string
    Topics       []Topic
      Name        string
      Partitions  []Partition
        PartitionIndex  partition
        PartitionSize   int64
        OffsetLag       int64
        IsFutureKey     bool
        Fault           string    2+ tag 10000
        CompactionFault string    2+ tag 10001
        RemovalDelay    string    2+ tag 10002
    TotalBytes   int64    4+ = -1
    UsableBytes  int64    4+ = -1
    IsCordoned   bool     5+
    FileSystem   string   2+ tag 10000
    Capacity     int64    2+ tag 10001
    FreeingBytes int64    2+ tag 10002
