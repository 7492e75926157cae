package connection

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
)

// FindPartitions returns the partitions that a command's arguments stand for. Each argument is
// TOPIC:PARTITION, or TOPIC for all partitions of the topic. It is an error if a topic or partition
// does not exist.
func (s *Session) FindPartitions(words []string) (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	for _, w := range words {
		name, number, isPartition := strings.Cut(w, ":")
		p, err := strconv.ParseInt(number, 10, 32)
		if name == "" || isPartition && (err != nil || p < 0) {
			return nil, fmt.Errorf("%q: want TOPIC or TOPIC:PARTITION", w)
		}
		t, err := s.Cluster.Topic(s.Ctx, name)
		if err != nil {
			return nil, err
		}
		if isPartition {
			if _, exists := t.Partitions[int32(p)]; !exists {
				return nil, exit.Refuse("partition %s does not exist: topic %s has %d", w, name, len(t.Partitions))
			}
			set.Add(name, int32(p))
			continue
		}
		for p := range t.Partitions {
			set.Add(name, p)
		}
	}
	return set, nil
}
