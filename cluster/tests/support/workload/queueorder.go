package workload

// keyName is a key in a partition.
type keyName struct {
	partitionName
	key string
}

// noteKey checks a delivery of an ordered queue against the latest one with its key.
//
// A member cannot tell when a record is finished, since a delivery counts even if its response is lost. But a record
// whose successor has come early is still locked, or comes again.
func (q *queue) noteKey(d *delivery, key []byte) *violation {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.latest == nil || key == nil {
		return nil
	}
	name := keyName{d.partitionName, string(key)}
	last := q.latest[name]
	if last != nil && !d.sentAt.After(last.receivedAt) && (d.offset < last.offset || d.offset == last.offset && d.count <= last.count) {
		return nil // its response may have been slow
	}
	switch q.latest[name] = d; {
	case last == nil:
	case d.offset < last.offset:
		return broken(ruleKeyOrder, "broker %d delivers offset %d with key %q, after broker %d has delivered offset %d", d.broker, d.offset, key, last.broker, last.offset)
	case !last.isGivenBack && d.receivedAt.Before(last.sentAt.Add(lockDuration)):
		return broken(ruleKeyLocks, "broker %d delivers offset %d with key %q, while a member has offset %d from broker %d, since a fetch at %s",
			d.broker, d.offset, key, last.offset, last.broker, last.sentAt.UTC().Format(timeFormat))
	}
	return nil
}
