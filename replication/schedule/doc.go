// Package schedule has the rules of scheduled delivery. It is pure, and cluster/serve/schedules drives it.
//
// A committed record of a schedule topic is a timer. It is appended to the same partition of the target
// once, and not before it is due, unless a later record with its key and id replaces or cancels it.
//
// Each replica applies the committed log to a [Table]. The log also has the leader's decisions, as
// control batches. So a table is only a cache, and a new leader continues where the last one stopped.
// The leader asks a [Sender] what to do:
//
//  1. It appends a [Step], which names timers that are due, and a producer id and sequence for them.
//  2. Applying the step moves those timers to the outbox that are still ready. A timer is ready unless
//     a later record with its id is committed, or is in an open transaction. So a cancellation wins if
//     it precedes the step in the log, even if the leader has not seen it yet.
//  3. The leader sends the outbox to the target, as one idempotent batch.
//  4. The next step confirms the outbox, which removes it.
//
// # What if
//
//   - the leader changes: the new one first applies its whole log, which may end with a step that is not
//     committed yet. It repeats an unconfirmed outbox, which the target knows by its producer and sequence;
//   - the target has forgotten that producer: it searches its log from the time of the step on;
//   - the target has lost earlier batches, or is another topic than the step names, as after a restore or
//     in a mirror: unless it has the outbox, a further step gives the outbox a new producer;
//   - the log loses steps in an unclean election: their timers are delivered again. Each leadership has a
//     producer id of its own, so the target never takes other timers for a duplicate;
//   - retention or a trim would delete a timer: the log keeps all from [Table.NeededFrom] on. A table that
//     is built from there gets the same timers and the same outbox.
//
// FORMAT.md has the layouts of steps and tables.
package schedule
