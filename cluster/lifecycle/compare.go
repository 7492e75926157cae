package lifecycle

import (
	"fmt"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// compareHash compares a broker's hash of the metadata with the controller's at the same index. It
// returns the controller's hash if they differ. It returns nil if they are equal, or if one of them
// is not known.
func (l *Supervisor) compareHash(r HeartbeatRequest) *StateHash {
	ours, known := l.opts.Quorum.HashAt(r.State.Index)
	switch {
	case !known || r.State.Hash.IsZero():
		return nil
	case ours == r.State.Hash:
		l.equalHashes.Add(1)
		return nil
	}
	l.differentHashes.Add(1)
	l.opts.Log.Error("the metadata of a broker differs from the controller's at the same index; the broker must stop", "broker", r.Broker, "index", r.State.Index, "hash", r.State.Hash, "ours", ours)
	return &StateHash{r.State.Index, ours}
}

// HashComparisons returns in how many heartbeats the broker's hash of the metadata was equal to the
// controller's hash at the same index, and in how many the two differed.
func (l *Supervisor) HashComparisons() (equal, different int64) {
	return l.equalHashes.Load(), l.differentHashes.Load()
}

// OlderCopyHint is a part of the errors of a node whose metadata differs from the controller's.
const OlderCopyHint = "If another node has returned from an older copy of its disk, keep this directory: it may have the only copy of records. " +
	"See 'A node returns from an older copy' in 'kraftgo manual repair'"

// differenceError explains why a broker stops: its metadata differs from the controller's.
func differenceError(id wire.BrokerID, brokerHash metadata.Hash, controllerHash StateHash) error {
	return fmt.Errorf("the metadata of broker %d is not that of the controller: at index %d it has hash %s, the controller's %s. "+
		"The broker stops, because its responses to clients may be wrong. %s. Otherwise start it again; if this comes back, its copy of the metadata is damaged on disk: "+
		"remove the node ('kraftgo node decommission %d --watch'), and join it anew with an empty directory", id, controllerHash.Index, brokerHash, controllerHash.Hash, OlderCopyHint, id)
}

// ReportDifference is called when this broker has found that its metadata has another hash than the
// controller's at the same index. It ends the heartbeats, and calls OnGiveUp of the [AgentOptions]
// with the reason.
func (a *Agent) ReportDifference(brokerHash, controllerHash StateHash) {
	a.mu.Lock()
	broker := a.mu.registered.Broker
	a.mu.Unlock()
	a.giveUp(differenceError(broker, brokerHash.Hash, controllerHash))
}
