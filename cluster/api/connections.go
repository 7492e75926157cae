package api

import (
	"encoding/json"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
)

// describeConnections returns the value of [measure.ConnectionsSetting]. The addresses and users
// need the right that the list of clients needs.
func (b *Broker) describeConnections(r *listen.Request) string {
	status := b.Connections()
	if !b.mayClusterQuietly(r, auth.Describe) {
		for i := range status.Uses {
			status.Uses[i].Address = ""
			status.Uses[i].User = ""
		}
	}
	text, _ := json.Marshal(status) // it has only numbers and strings
	return string(text)
}
