package storage

// ProducerGate decides whether a log takes a producer that it does not know. A log keeps each one in
// memory until it expires.
type ProducerGate interface {
	// AdmitProducer is called with the log's lock held. After false, the batch is refused with
	// NOT_ENOUGH_REPLICAS, which every client sends again.
	AdmitProducer(isTransactional bool) bool
}

// ProducerCount returns how many producers the log knows or awaits. It does not wait for the log's lock.
func (l *Log) ProducerCount() int { return int(l.mu.producers.count.Load()) }

// recount is called after producers were added or removed.
func (t *producerTable) recount() { t.count.Store(int32(len(t.states) + len(t.refused))) }
