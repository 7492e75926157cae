package control

import "cmp"

// trimsMoreThan reports whether s has deleted records on purpose that other still has. Any other
// start may come from a loss, which the followers of such a leader would repeat.
func (s ReplicaState) trimsMoreThan(other ReplicaState) bool {
	return s.IsTrimmed && !s.Suspect && s.Start > other.Start
}

// undoesTrimOf reports whether two logs differ only in records that other has trimmed. An empty log
// has no leader epoch by which the two could be compared.
func (s ReplicaState) undoesTrimOf(other ReplicaState) bool {
	return other.trimsMoreThan(s) && s.End == other.End && (other.Start == other.End || s.compare(other) == 0)
}

// compareLogs returns a positive number if a is the better leader, and a negative one if b is. Among
// otherwise equal logs a trim wins, since a replica from a stale snapshot would bring its records back.
func compareLogs(a, b ReplicaState) int {
	switch {
	case b.undoesTrimOf(a):
		return 1
	case a.undoesTrimOf(b):
		return -1
	case a.compare(b) == 0 && (a.HasLostStart || b.HasLostStart):
		return cmp.Compare(b.Start, a.Start)
	}
	return a.compare(b)
}
