package backupstatus

// GivenUp is a tiered partition whose leader has gone on without records that the bucket has.
type GivenUp struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Point     int64  `json:"point"` // that has these records
}
