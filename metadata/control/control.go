// Package control makes the controller's decisions: which records a request leads to, given the
// present metadata.
//
// A function that "plans" a change reads an image, and returns the records that make this change,
// with a result for each part of the request. It changes nothing itself. The caller proposes the
// records, in the term in which it read the image, and sends the results when the records are
// committed. No function here uses a clock or random numbers: times, ids and seeds are arguments.
//
//   - topic.go: create and delete topics, add partitions; name.go: which names are allowed;
//   - place.go: which brokers get the replicas of a new partition;
//   - settings.go: change settings of topics, brokers and groups;
//   - effective.go: which value of a setting is in force on a broker;
//   - broker.go: register, fence and unfence brokers; assign producer ids;
//   - electionrules.go: which replicas of a partition are eligible, and which one leads;
//   - transfer.go: replace a running leader without losing records; transferwatch.go: its timeout;
//   - mininsync.go: how many replicas must be in sync; remainingisr.go: who stays eligible after a power cut;
//   - compare.go: elect an eligible replica by the logs; cuts.go: may a follower cut its log?
//   - alterpartition.go: change ISRs, as partition leaders request;
//   - leaderless.go: elections by request, and elections for partitions that have lost all eligible
//     replicas;
//   - balance.go: make preferred replicas leaders again;
//   - reassign.go: move replicas, as clients request; replacelost.go: replace lost replicas, and
//     add missing ones; cordon.go: which brokers get no new replicas;
//   - moveplan.go: plan the moves that empty a broker, fill a new one, or spread partitions over
//     racks. These functions take no image, since clients plan moves too, and have none;
//     movespread.go: the moves that even out the numbers of replicas;
//   - succession.go: which voter leads the metadata quorum next;
//   - voters.go: which brokers vote in the metadata quorum; voterrequests.go: requests to add or
//     remove a voter;
//   - acl.go, scram.go, quota.go, features.go: change ACLs, credentials, quotas and levels of
//     features;
//   - token.go: create, renew and expire delegation tokens.
//
// A [Refusal] has Kafka's error code. Its message has Kafka's words where people may search for
// them.
package control

import (
	"fmt"

	"github.com/kraftgo/kraftgo/wire"
)

// Refusal is the error that a client gets for a request: a code, and a message for people.
type Refusal struct {
	Code    wire.ErrorCode `json:"Code"`
	Message string         `json:"Message"`
}

// Error makes a Refusal an error, for callers that stop at the first refusal.
func (r *Refusal) Error() string { return fmt.Sprintf("%s: %s", r.Code, r.Message) }

func refuse(code wire.ErrorCode, format string, args ...any) *Refusal {
	return &Refusal{code, fmt.Sprintf(format, args...)}
}
