// Package shares serves share groups (KIP-932) on the leaders of partitions. For each group and led
// partition it drives a queue of package replication/share. The group's coordinator stores the queue's
// whole state as one record (package coordinator/groups).
//
//	request -> session -> acknowledge, acquire -> one call to the coordinator -> committed -> response
//
// Neither records nor the result of an acknowledgement are sent before the state that has them is
// committed. A group has one call at a time, for all its partitions on this broker. So the requests that
// come meanwhile share the next call, and its sync.
//
// To acquire records, the leader decodes only the headers of their batches, unless compaction has removed some
// records of a batch. The locks begin when the state is committed. Dead letters are written after the response.
//
// For an ordered queue the leader also reads the keys (lookahead.go), and a planned leader change waits for its
// members (drain.go). A member has one budget for all its partitions (budget.go), which take turns (turns.go). Fetches
// that share a batch get only their own records of it (excerpts.go).
//
// New records wake one waiting fetch after the other (waiting.go). In a large session, fetches skip the queues that
// have delivered all records (parking.go). If no member waits here, some are called from other brokers (summons.go).
//
// # What if
//
//   - another broker leads the partition: it opens the state, and gets a new token. Calls with the old
//     token are refused, and the old leader drops its queue. A reset or a deletion does the same;
//   - the coordinator is away: the call is repeated. After five seconds an acknowledgement gets
//     REQUEST_TIMED_OUT, and may still take effect. Records that were not sent are taken back;
//   - the log has lost records in an unclean election: the state has the leader epoch of its last record,
//     and is cut where the log differs. So the new records at these offsets are delivered. As for
//     other consumers, that may miss records which only the new leader had, and which were never committed;
//   - a dead letter cannot be written: its record stays dead, the state says why, and the leader tries
//     again. If the cause is a damaged record, later letters go on. A letter that is too large is written
//     without its content, and says so;
//   - it is not known whether letters were appended: they are the batch of an idempotent producer, which is
//     stored with the state before it is sent. So this leader or the next sends the same batch again;
//   - the client that last changed the settings for dead letters may not read a topic: its letters have no
//     content, and they and the group's status say so;
//   - a new leader gets no fetch: the coordinator reminds it of acquired and dead records.
package shares
