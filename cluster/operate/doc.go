// Package operate manages a cluster from outside, through the Kafka protocol: it reports the
// cluster's health, checks how the cluster is set up, collects what a bug report needs, moves and
// compares replicas, drains and removes brokers, resets the offsets of groups, aborts transactions,
// elects leaders and finalizes upgrades. The kraftgo command is one caller.
//
//	client, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:9092"))
//	...
//	cluster := operate.NewClient(client)
//	health, err := cluster.Health(ctx)
//	...
//	for _, problem := range health.Problems {
//		log.Print(problem.Text, "; ", problem.Why, "; ", problem.Next)
//	}
//	options := operate.MoveOptions{Wait: true, BytesPerSecond: 20e6}
//	err = cluster.Drain(ctx, 3, options, func(e operate.Event) {
//		if p, ok := e.(operate.MoveProgress); ok {
//			log.Printf("%d of %d partitions moved", p.Moved, p.Total)
//		}
//	})
//
// # Results
//
// Functions return plain structs. Nothing here prints, logs, reads flags or ends the process. For
// --format json, the kraftgo command prints the structs that have json tags. Their JSON names
// therefore never change. [Client.MoveReplicas], [Client.Drain] and [Client.Decommission] may take
// hours. They report each step to a function that the caller passes.
//
// Most functions first send requests and then decide. The functions that only decide send no
// request: [AssessHealth] derives the health from a [Survey], [Observations.Assess] finds settings
// and measurements that are not good, and [Layout.Plan] plans moves.
//
// # Errors
//
// An error whose reason lies in the cluster is an [Error]. Its text names the next step as a
// command of kraftgo, where there is one. Callers recognise the reason by the broker's error code
// (errors.Is with kerr.InvalidConfig) or by the errors of this package: [ErrNoController],
// [BrokerInUseError], [InterruptedError] and [CordonRemainsError].
//
// # Apache Kafka
//
// All functions also work against Apache Kafka, as far as its brokers support the requests. If they
// do not support a request, a function does one of these:
//   - It leaves a part of the result empty, such as [LogDir.Faults] or the eligible leaders of a
//     [PartitionDescription].
//   - It reports an event: [DrainStarted] says whether the cluster can cordon brokers.
//   - It returns an error, as [Client.FinalizeUpgrade] does.
//   - It sets a field of the result: [Survey.QuorumErr] or [Survey.ListsFenced].
//
// # What if
//
//   - the controller changes while an operation waits for moves: requests are repeated for a
//     minute;
//   - the caller's context ends while an operation waits for moves: the moves that are under way go
//     on. Calling the same function again carries out the rest;
//   - a broker that was to get replicas is lost: the cluster chooses another broker, and the moves
//     go on;
//   - a drain fails before it has begun a move: the broker gets back the cordon setting that it had
//     before.
package operate
