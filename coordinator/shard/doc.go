// Package shard drives the state machines of coordinators. A coordinator stores its state in the
// partitions of an internal topic, such as __consumer_offsets. For each partition that this broker
// leads, a [Driver] has a [Shard], which runs a [Machine] with the state of that partition.
//
//	request -> shard's inbox -> step the machine -> records and responses into the open batch
//	inbox empty -> append the open batch -> committed -> apply it to the store, send the responses
//
// A shard is one goroutine. It takes all requests in its inbox together, so that the records of
// many requests share one batch and one sync: the higher the load, the larger the batches.
//
// # What a coordinator provides
//
//   - a [Machine]: how the state is loaded from the store, and what work is due at which time;
//   - a [Table]: how a committed record, and the end of a transaction, change the store. If a
//     coordinator has no Table, the store has the latest value of each key;
//   - functions that step the machine for a request ([Driver.Submit]). They read and change the
//     state, write records ([Shard.Write]), and send the response when the records are committed.
//     A request that needs an answer from another broker waits for it with [Shard.Await], and the
//     shard serves other requests meanwhile.
//
// # The store
//
// The store is a part of a Pebble database on this broker. Log messages call this database the
// offset store, although it serves all coordinators (package kv). The store has committed records
// only, and is a cache of the partition's log. Each write to the store includes the offset up to
// which the log is applied. Brokers that only follow a partition apply its log too, whenever it has
// grown by a MiB ([Driver.FollowedLogGrew]), or is due for a cleaning. So a broker that becomes the
// coordinator has little left to read.
//
// # What if
//
//   - this broker becomes leader of a partition: the shard applies the part of the log that the
//     store lacks, and loads the state. Requests wait for that. But if the state is not loaded
//     100 ms after this broker became leader, the waiting requests are refused with
//     COORDINATOR_LOAD_IN_PROGRESS, and so are new requests until the state is loaded;
//   - this broker ceases to lead a partition: waiting requests are refused with NOT_COORDINATOR,
//     and the state is dropped;
//   - this broker leads a partition again before its last shard for the partition has ended: the
//     new shard waits until that one has ended, since only one shard may write the partition's part
//     of the store;
//   - the broker was suspended, and another one may lead now ([Options.MayServe]): requests are
//     refused with NOT_COORDINATOR;
//   - another broker leads the partition, and this one does not know it yet: no write is committed,
//     and responses that need none are not confirmed ([Shard.Confirm]);
//   - an append fails, or it is not known whether the batch was committed: the requests that wait
//     for it are refused. The log may still have the batch. So the shard applies the rest of the
//     log before it reads the store again. A machine that has changed its state already drops it,
//     and has it loaded again ([Shard.Lose]);
//   - the store lost its last writes (power cut): the log is applied again from the offset in the
//     store;
//   - a batch of the log is damaged: the store stops before it, and the log is repaired. A leader
//     lets a replica with a sound copy lead if that takes long. If there is no such copy, the leader
//     goes on behind the damage, and its machine refuses the keys that were there ([Shard.IsDamaged]);
//   - the store has passed over damage, or a release that verified nothing has written to it: the
//     partition is dropped from the store, and its log applied from the start;
//   - the store was written by the first release: [kv.Open] empties it, and the log is applied from
//     its start. The log has all that such a store can have;
//   - a log is opened, and the store has records past its end (the partition moved away and came
//     back, or its disk was replaced): the partition is dropped from the store. Otherwise the store
//     would keep keys whose tombstones the other replicas have removed meanwhile;
//   - the log has another history than the store (an unclean election, or a topic that was deleted
//     and created again): the topic's id and the leader epoch of the last applied record show that.
//     The partition is dropped from the store, and its log applied from the start.
package shard
