package backupstatus

import "fmt"

// Gap is a range of offsets whose records a backup has lost.
type Gap struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"firstOffset"`
	Last      int64  `json:"lastOffset"`
	// IsCompacted says that keys of the topic may have older values, and that deleted ones may be back.
	IsCompacted bool `json:"compacted,omitempty"`
}

// String describes the gap in a sentence.
func (g Gap) String() string {
	text := fmt.Sprintf("partition %d of topic %s lacks the offsets %d to %d", g.Partition, g.Topic, g.First, g.Last)
	if g.IsCompacted {
		text += "; the topic is compacted, so keys may have older values, and deleted ones may be back"
	}
	return text
}
