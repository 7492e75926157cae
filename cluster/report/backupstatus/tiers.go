package backupstatus

import "time"

// Tiers is the state of tiered storage on one broker.
type Tiers struct {
	// RemoteBytes is about how much only the bucket has, of the partitions that the broker leads, by topic.
	RemoteBytes map[string]int64
	// LateBytes is the size of the files that are due to go, and Lateness the longest time for which a replica has waited for one.
	LateBytes int64
	Lateness  time.Duration
	// RefusingPartitions is how many replicas take no records for lack of room.
	RefusingPartitions int

	CachedBytes, DownloadedBytes, ReadFailures int64
}
