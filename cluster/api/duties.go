package api

import (
	"encoding/json"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
)

// describeDuties returns the value of [duty.StatusSetting]. The examples name directories,
// partitions and mirrors, so they need the right that DescribeLogDirs needs.
func (b *Broker) describeDuties(r *listen.Request) string {
	list := b.Duties.Statuses()
	if !b.mayClusterQuietly(r, auth.Describe) {
		for i := range list {
			list[i].Failing.Example = ""
			list[i].Overdue.Example = ""
		}
	}
	text, _ := json.Marshal(list) // it has only numbers and strings
	return string(text)
}
