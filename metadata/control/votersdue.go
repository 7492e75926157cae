package control

import (
	"fmt"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
)

// MissingVoter returns why the controller is about to give a broker a vote, or "" if it is not. Until
// then, the quorum may not survive the stop of a voter. The parameter voters has their directories,
// and maxVoters is the controller's cluster.voters; 0: that is not known.
func MissingVoter(m *metadata.Image, voters []wire.UUID, maxVoters int) string {
	for _, directory := range voters {
		if m.BrokerByDirectory(directory) == nil {
			return "a voter of the metadata quorum is no broker any more, and is not replaced yet"
		}
	}
	candidates := brokersFor(m, condition.Voter, condition.Yes)
	possible := min(maxVoters, len(candidates))
	if len(voters)%2 == 0 && len(candidates) > len(voters) || possible >= len(voters)+2 {
		return fmt.Sprintf("the metadata quorum has %s, and is getting more", plural.Count(len(voters), "voter"))
	}
	return ""
}
