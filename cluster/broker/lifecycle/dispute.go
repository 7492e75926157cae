package lifecycle

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// disputeTimeout is how long a broker waits for a majority. Meanwhile it can answer the same question of
	// another voter. If each stopped at once, two intact voters would never meet.
	disputeTimeout = 30 * time.Second
	pollInterval   = 500 * time.Millisecond
)

// VoterHash is a voter's hash of the metadata at an index.
type VoterHash struct {
	Directory    wire.UUID
	IsController bool
	HasAnswered  bool
	Hash         metadata.Hash // zero in an answer: the voter's log has no command at the index
}

// Dispute is a difference between the metadata of this broker and of the controller. Either may be the
// damaged one, so a majority of the voters decides.
type Dispute struct {
	Broker    wire.BrokerID
	State     func() StateHash                             // of this broker's newest metadata
	AskVoters func(context.Context, StateHash) []VoterHash // returns all voters, or none if they are not known
	Depose    func(controller wire.UUID)                   // tries to elect this node instead
	Log       *slog.Logger
}

// Settle returns nil when a majority has this broker's metadata, and no controller with other metadata is left.
// It also returns nil when ctx ends. An error says why the broker must stop.
//
// A controller is not told that it is wrong, since an older release would not understand that. It is
// deposed, and then settles its own difference with the new controller.
func (d Dispute) Settle(ctx context.Context) error {
	deadline := time.Now().Add(disputeTimeout)
	for {
		ours := d.State()
		p := countHashes(ours.Hash, d.AskVoters(ctx, ours))
		switch {
		case ctx.Err() != nil:
			return nil
		case p.isMajority(p.agreeing) && p.dissentingController.IsZero():
			return nil
		case p.isMajority(p.agreeing):
			d.Log.Warn("most voters have the metadata of this broker, and the controller has not; waiting for another controller", "index", ours.Index)
			d.Depose(p.dissentingController)
			deadline = time.Now().Add(disputeTimeout)
		case p.isMajority(p.opposing):
			return d.outvoted(ours, p)
		case p.voters > 0 && p.answers == p.voters, time.Now().After(deadline):
			return d.undecided(ours, p)
		}
		backoff.Sleep(ctx, pollInterval)
	}
}

// poll counts the answers of the voters.
type poll struct {
	voters, answers int
	agreeing        int           // have this broker's hash
	opposing        int           // have opposingHash
	opposingHash    metadata.Hash // the most frequent other one
	// dissentingController is the directory of the controller if that has another hash than this broker.
	dissentingController wire.UUID
}

func countHashes(ours metadata.Hash, voters []VoterHash) poll {
	p := poll{voters: len(voters)}
	counts := map[metadata.Hash]int{}
	for _, v := range voters {
		if !v.HasAnswered {
			continue
		}
		p.answers++
		counts[v.Hash]++
		if v.Hash == ours {
			continue
		}
		if counts[v.Hash] > p.opposing {
			p.opposing, p.opposingHash = counts[v.Hash], v.Hash
		}
		if v.IsController {
			p.dissentingController = v.Directory
		}
	}
	p.agreeing = counts[ours]
	return p
}

func (p poll) isMajority(n int) bool { return 2*n > p.voters }

func (d Dispute) outvoted(ours StateHash, p poll) error {
	return fmt.Errorf("the metadata of broker %d is not that of the controller: at index %d it has hash %s, and %d of %d voters have %s. "+
		"The broker stops, because its responses to clients may be wrong. %s. Otherwise start it again; if this comes back, its copy of the metadata is corrupt on disk. "+
		"Then replace or recover this node: see 'Corrupt metadata' in 'kraftgo manual repair'",
		d.Broker, ours.Index, ours.Hash, p.opposing, p.voters, p.opposingHash, OlderCopyHint)
}

func (d Dispute) undecided(ours StateHash, p poll) error {
	return fmt.Errorf("the metadata of broker %d is not that of the controller, and no majority shows which is right: at index %d it has hash %s, "+
		"which %d of the %d voters that answered have too. The broker stops, because its responses to clients may be wrong. "+
		"Keep the directories of all nodes, and start all voters at the same time: see 'Corrupt metadata' in 'kraftgo manual repair'",
		d.Broker, ours.Index, ours.Hash, p.agreeing, p.answers)
}
