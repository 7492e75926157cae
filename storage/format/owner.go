package format

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/kraftgo/kraftgo/wire"
)

// ParseOwner reads the topic's id and the partition from the content of
// partition.metadata. If one is missing, the result is the zero id or the partition -1. Files that
// Kafka wrote have no partition.
func ParseOwner(b []byte) (id wire.TopicID, partition wire.Partition) {
	partition = -1
	for line := range bytes.Lines(b) {
		key, value, _ := bytes.Cut(bytes.TrimSpace(line), []byte(":"))
		value = bytes.TrimSpace(value)
		switch string(key) {
		case "topic_id":
			if v, err := wire.ParseUUID(string(value)); err == nil {
				id = v
			}
		case "partition":
			if v, err := strconv.ParseInt(string(value), 10, 32); err == nil {
				partition = wire.Partition(v)
			}
		}
	}
	return id, partition
}

// EncodeOwner returns the content of partition.metadata. Kafka reads only the first two lines. For
// the partition -1, the file is as Kafka writes it.
func EncodeOwner(id wire.TopicID, partition wire.Partition) []byte {
	b := fmt.Appendf(nil, "version: 0\ntopic_id: %s", id)
	if partition < 0 {
		return b
	}
	return fmt.Appendf(b, "\npartition: %d\n", partition)
}
