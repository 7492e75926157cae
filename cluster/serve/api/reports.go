package api

import (
	"encoding/json"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// describeReport returns a value of [Broker.Reports] as JSON, as far as the caller may see it.
func (b *Broker) describeReport(r *listen.Request, report any) string {
	// The metrics do not need the sessions, and begin before there are handlers.
	if status, ok := report.(measure.Connections); ok {
		status.Sessions = b.sessionCrowd()
		report = status
	}
	if !b.mayClusterQuietly(r, auth.Describe) {
		hideNames(report)
	}
	text, _ := json.Marshal(report) // if it fails, the health check says that it cannot read the report
	return string(text)
}

// hideNames removes what needs the same permission as the list of clients and DescribeLogDirs: the
// addresses and users of clients, and examples that name directories, partitions and mirrors.
func hideNames(report any) {
	switch report := report.(type) {
	case []bounds.Status:
		for i := range report {
			report[i].Top = nil
		}
	case []background.Status:
		for i := range report {
			report[i].Failing.Example = ""
			report[i].Overdue.Example = ""
		}
	case measure.Connections:
		for i := range report.Uses {
			report.Uses[i].Address = ""
			report.Uses[i].User = ""
		}
		for _, crowd := range []*measure.Crowd{report.Waiting, report.Sessions} {
			if crowd != nil {
				crowd.Address = ""
				crowd.User = ""
			}
		}
	}
}

// sessionCrowd describes the fetch sessions of clients, or returns nil if there is room for more.
func (b *Broker) sessionCrowd() *measure.Crowd {
	byOwner := b.Sessions.NearlyFull()
	if byOwner == nil {
		return nil
	}
	crowd := &measure.Crowd{}
	for owner, count := range byOwner {
		crowd.Count += count
		if count > crowd.CountOfAddress {
			crowd.Address, crowd.User, crowd.CountOfAddress = owner.Address, owner.User, count
		}
	}
	return crowd
}
