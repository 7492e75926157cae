package api

import (
	"encoding/json"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/measure"
)

// describeConnections returns the value of [measure.ConnectionsSetting]. The addresses and users
// need the right that the list of clients needs.
func (b *Broker) describeConnections(r *listen.Request) string {
	status := b.Connections()
	status.Sessions = b.sessionCrowd()
	if !b.mayClusterQuietly(r, auth.Describe) {
		for i := range status.Uses {
			status.Uses[i].Address = ""
			status.Uses[i].User = ""
		}
		for _, crowd := range []*measure.Crowd{status.Waiting, status.Sessions} {
			if crowd != nil {
				crowd.Address = ""
				crowd.User = ""
			}
		}
	}
	text, _ := json.Marshal(status) // it has only numbers and strings
	return string(text)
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
