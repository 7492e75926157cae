package lifecycle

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
	l.opts.Log.Error("the metadata of a broker differs from the controller's at the same index; the broker asks the voters which is right", "broker", r.Broker, "index", r.State.Index, "hash", r.State.Hash, "ours", ours)
	return &StateHash{r.State.Index, ours}
}

// HashComparisons returns in how many heartbeats the broker's hash of the metadata was equal to the
// controller's hash at the same index, and in how many the two differed.
func (l *Supervisor) HashComparisons() (equal, different int64) {
	return l.equalHashes.Load(), l.differentHashes.Load()
}

// OlderCopyHint is a part of the errors of a node whose metadata differs from the controller's.
const OlderCopyHint = "If another node has returned from a stale snapshot of its disk, keep this directory: it may have the only copy of records. " +
	"See 'A node returns from a stale snapshot' in 'kraftgo manual repair'"
