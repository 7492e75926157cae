package metadata

// Gate is a behavior that waits until an upgrade is finalized, since a node of the previous release could not take part
// in it, or could not read what it stores.
type Gate int

// The gates. When [MinLevel] reaches the level of one, it is deleted.
const (
	GateSafeguards Gate = iota
	GateAdoptedDefaults
	GateOrderedDefaults
	GateSummons
	GateQueueSkips
	GateShareLosses
	GateLockedKeys
	GateLaggingCopies
	GateFetchStreams
	GateCompressedWAL
	GateSchedules
)

// gates has the level of each gate, and what it turns on, as a phrase for an operator.
var gates = [...]struct {
	level  int16
	effect string
}{
	GateSafeguards:      {8, "the refusal of a new node that lacks the authentication, authorization, audit log, console restrictions, policies or backup of all others"},
	GateAdoptedDefaults: {8, "those defaults of a new cluster that refuse no working client, open no port and move no data"},
	GateOrderedDefaults: {8, "ordered queues that by default retry with a backoff, skip aborted transactions, give up no record without a dead letter, and take no deployment for a failure"},
	GateSummons:         {8, "members of an ordered queue that do not wait at an idle broker while another one has records"},
	GateQueueSkips:      {8, "the skip and the retry of one record of a share group"},
	GateShareLosses:     {8, "a notice of dropped records of a share group that outlasts a change of the leader"},
	GateLockedKeys:      {8, "ordered queues on compacted topics in which other keys go on after a change of the leader"},
	GateLaggingCopies:   {8, "the repair of missing records from a replica that is not in sync"},
	GateFetchStreams:    {8, "replication in one round trip between brokers"},
	GateCompressedWAL:   {8, "the compression of the write-ahead log while the disk is the limit"},
	GateSchedules:       {8, "scheduled delivery, and the refusal of its headers by other topics"},
}

// Level returns the level at which the gate opens.
func (g Gate) Level() int16 { return gates[g].level }

// OpensBetween reports whether the gate opens when the level rises from one value to another.
func (g Gate) OpensBetween(from, to int16) bool { return from < g.Level() && g.Level() <= to }

// IsOpen reports whether the finalized level has opened a gate.
func (m *Image) IsOpen(g Gate) bool { return m.Level() >= g.Level() }

// GateEffects returns what begins when the level rises from one value to another.
func GateEffects(from, to int16) (effects []string) {
	for g := range Gate(len(gates)) {
		if g.OpensBetween(from, to) {
			effects = append(effects, gates[g].effect)
		}
	}
	return effects
}
