//go:build linux

// Command bench measures brokers that speak the Kafka protocol, and compares kraftgo with Apache
// Kafka. Clients and brokers run on one machine.
//
//	bench headline               all figures of the README beside Kafka, in one table
//	bench produce -b ADDR ...    load one broker, print one JSON line
//	bench consume -b ADDR ...    read a topic from its start
//	bench e2e -b ADDR ...        write records at an even rate, and measure how long each takes to reach a consumer
//	bench writers -b ADDR ...    many connections that each write one record at a time
//	bench readers -b ADDR ...    many connections that wait at the end of one partition
//	bench commits -b ADDR ...    many connections that each commit one offset at a time
//	bench catch-up -b ADDR ...   read partition 0 from its start, while others write to another topic
//	bench perf-test -b ADDR ...  run kafka-producer-perf-test with the defaults of the Java client
//	bench transact -b ADDR ...   write one transaction after the other
//	bench compare [-pairs N]     run the workloads on kraftgo and on Kafka in turn, and print the table
//	bench compare -brokers 3     the same with clusters of three and replicated topics
//	bench compare -tls           the same with one broker, whose clients use TLS
//	bench compare -crowds        the same with one broker and many small clients
//	bench clouddisk              how much of an emulated network disk producers get, on XFS and ext4, beside Kafka
//	bench failover [-runs N]     stop, kill or suspend a broker while all partitions are written to, and print the longest pause
//	bench libraries [-silent]    the same pause for producers and groups of Java, librdkafka and franz-go, at their defaults
//	bench zones [-rows A,B]      the bytes between three zones, with follower fetching and through a bucket, beside Kafka
//	bench zones -outages A,B     the pause of consumers whose follower is killed, suspended or removed
//	bench sick                   make one node of three slow, and print when producers have their usual latency again
//	bench flood [-loads A,B]     careless clients against three small nodes: memory, health, and what other clients see
//	bench scale [-nodes N]       a large cluster of real nodes: its start, idle CPU and memory, and failovers
//	bench sparse                 CPU and latency of a light load of Java clients, beside thousands of idle partitions
//	bench growth                 how long one node takes with more and more topics, offsets, groups and members
//	bench reading                requests and times of each reading command and console page, with thousands of topics and groups, near and from afar
//	bench shares                 share groups: rate and CPU, the pause after a broker's death, and what groups and records in flight cost
//	bench workers                how much faster than one consumer the members of a queue are, with Java, librdkafka and franz-go
//	bench records                the CPU time of consume and produce, with searches, schemas, JSON and CSV, beside kcat
//	bench backup                 what a backup costs producers; the rate and memory of a backup and a restore
//	bench tiering                reads of tiered records, also beside Kafka; start and failover with many
//	bench schemas                lookups, registrations and failover of the schema registry; the cost of validating records
//	bench footprint              start-up times, idle memory and binary size of kraftgo
//
// The load e2e does not wait for a response before it sends the next record (open loop). It measures
// from the moment at which a record was due to be sent, even if the client sent it later.
//
// With -tls CA.pem, the commands with -b connect with TLS, and trust the authority in that file.
//
// There are four workloads: W1 produces to one broker, W2 to three, W3 measures latency end to end,
// and W4 reads a topic from its start. The names of all but W4 also say which brokers sync records
// before they acknowledge them: with D0 neither does, with D1 both do, and with DX each has its
// default.
//
// In 'bench compare', a pair of runs has one run of each broker. The order is kraftgo, Kafka,
// Kafka, kraftgo and so on. The table has medians over the pairs, with minimum and maximum. Each
// run is also printed as a JSON line before the table. The CPU time of brokers comes from /proc,
// and includes the time that the kernel works for them.
//
// To see the brokers without the disk, mount a file system from a file in memory, and set TMPDIR and
// PEER_HOME to folders there.
package main

import (
	"fmt"
	"os"
)

func main() {
	commands := map[string]func([]string) error{
		"produce": produceCommand, "consume": consumeCommand, "e2e": endToEndCommand, "compare": compareCommand, "failover": failoverCommand, "footprint": footprintCommand, "scale": scaleCommand, "growth": growthCommand,
		"shares": sharesCommand, "backup": backupCommand, "tiering": tieringCommand, "schemas": schemasCommand,
		"writers": writersCommand, "readers": readersCommand, "commits": commitsCommand, "catch-up": catchUpCommand, "reading": readingCommand, "sick": sickCommand, "flood": floodCommand,
		"libraries": librariesCommand, "franz-go-pauses": franzCommand, "headline": headlineCommand, "perf-test": perfTestCommand, "transact": transactCommand, "clouddisk": cloudDiskCommand,
		"zones": zonesCommand, "sparse": sparseCommand, "franz-go-paced": franzPacedCommand, "workers": workersCommand, "franz-go-workers": franzWorkersCommand,
		"records": recordsCommand,
	}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: bench headline|perf-test|transact|produce|consume|e2e|writers|readers|commits|catch-up|compare|clouddisk|failover|libraries|zones|sick|flood|footprint|scale|sparse|growth|reading|shares|workers|records|backup|tiering|schemas [flags]")
		os.Exit(1)
	}
	if err := commands[os.Args[1]](os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}
