package kv

// Snapshot is a partition as it was at one moment. It must be closed before the store is.
type Snapshot struct {
	partition *Partition
	snapshot  any // see snapshotOf
}

// Snapshot returns the present state of the partition.
func (p *Partition) Snapshot() *Snapshot { return &Snapshot{p, dbOf(p.store).NewSnapshot()} }

// Get is [Partition.Get] for the snapshot.
func (s *Snapshot) Get(key []byte) ([]byte, error) {
	return get(snapshotOf(s), s.partition.key(kindRecord, key))
}

// Scan is [Partition.Scan] for the snapshot. It starts at the key `from`, which has the prefix.
func (s *Snapshot) Scan(prefix, from []byte, f func(key, value []byte) error) error {
	_, err := scan(s.partition, snapshotOf(s), prefix, from, -1, f)
	return err
}

// Close releases the snapshot.
func (s *Snapshot) Close() error { return snapshotOf(s).Close() }
