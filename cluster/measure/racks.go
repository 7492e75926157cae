package measure

// RackTrafficSetting has a [RackTraffic] as JSON. A broker returns it only if a request names it.
const RackTrafficSetting = "kraftgo.rack.traffic"

// RackTraffic has the bytes that a broker has sent to other racks since its start.
type RackTraffic struct {
	Replication int64 `json:"replicationBytes"` // directly
	Bucket      int64 `json:"bucketBytes"`      // replication through the bucket
	Consumers   int64 `json:"consumerBytes"`    // only those that name their rack
}
