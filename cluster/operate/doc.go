// Package operate manages a cluster from outside, through the Kafka protocol. It has the connection
// ([Client]), the errors, and what all subjects need: brokers and the quorum, topics, settings, the
// offsets of partitions, log directories and feature levels. The kraftgo command is one caller.
//
// Each subject is a package below this one, whose functions take the Client. Of these packages, each
// imports only those in the lines above its own:
//
//	access, backups, fetch, mirrors, moves
//	compare, groups, timers
//	health, queues, trim
//	check, transactions
//	bundle
//
// For example:
//
//	client, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:9092"))
//	...
//	cluster := operate.NewClient(client)
//	report, err := health.Get(ctx, cluster)
//	...
//	for _, problem := range report.Problems {
//		log.Print(problem.Text, "; ", problem.Why, "; ", problem.Next)
//	}
//
// The sections below apply to these packages too.
//
// # Results
//
// Functions return plain structs. Nothing here prints, logs, reads flags or ends the process. For
// --format json, the kraftgo command prints the structs that have json tags. Their JSON names
// therefore never change.
//
// # Errors
//
// An error whose reason lies in the cluster is an [Error]. Its text names the next step as a
// command of kraftgo, where there is one. Callers recognise the reason by the broker's error code
// (errors.Is with kerr.InvalidConfig) or by errors such as [ErrNoController] and [BrokerInUseError].
//
// # Apache Kafka
//
// All functions also work against Apache Kafka, as far as its brokers support the requests. If they
// do not support a request, a function does one of these:
//   - It leaves a part of the result empty, such as [LogDir.Faults] or the eligible leaders of a
//     [PartitionDescription].
//   - It reports an event: moves.DrainStarted says whether the cluster can cordon brokers.
//   - It returns an error, as [Client.FinalizeUpgrade] does.
//   - It sets a field of the result: [Survey.QuorumErr] or [Survey.ListsFenced].
package operate
