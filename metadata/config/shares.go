package config

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

// These are the names of a group's dead letter topic, of the setting with which its letters get the content of
// their records, and of the setting with which a topic allows that use.
const (
	DeadLetterTopic    = "errors.deadletterqueue.topic.name"
	DeadLettersCopy    = "errors.deadletterqueue.copy.record.enable"
	DeadLettersEnabled = "errors.deadletterqueue.group.enable"
)

// ShareOrdering is the setting that makes a share group an ordered queue, with the value OrderByKey.
const (
	ShareOrdering = "kraftgo.share.ordering"
	OrderByKey    = "key"
)

// IsOrderedQueue reports whether a group with these settings is an ordered queue.
func IsOrderedQueue(settings map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(settings[ShareOrdering]), OrderByKey)
}

// These settings of a share group have other defaults in an ordered queue.
const (
	ShareIsolation     = "share.isolation.level"
	ReadCommitted      = "read_committed" // a value of ShareIsolation
	ShareRetryDelay    = "kraftgo.share.retry.delay.ms"
	ShareMaxRetryDelay = "kraftgo.share.retry.max.delay.ms"
)

// shareBrokerSettings are the broker settings for share groups (KIP-932).
var shareBrokerSettings = []Key{
	{Name: "group.share.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The time without a heartbeat after which a member of a share group is removed, in milliseconds."},
	{Name: "group.share.min.session.timeout.ms", Type: Int, Default: "45000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest share.session.timeout.ms that can be set on a group."},
	{Name: "group.share.max.session.timeout.ms", Type: Int, Default: "60000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest share.session.timeout.ms that can be set on a group."},
	{Name: "group.share.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The time between two heartbeats of a member, in milliseconds. Unless it is set, the broker chooses a shorter interval than the default."},
	{Name: "group.share.min.heartbeat.interval.ms", Type: Int, Default: "5000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest share.heartbeat.interval.ms that can be set on a group."},
	{Name: "group.share.max.heartbeat.interval.ms", Type: Int, Default: "15000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest share.heartbeat.interval.ms that can be set on a group."},
	{Name: "group.share.assignment.interval.ms", Type: Int, Default: "1000", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The minimum time between two assignments of a group, in milliseconds. Unless it is set, there is no delay."},
	{Name: "group.share.min.assignment.interval.ms", Type: Int, Default: "0", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest share.assignment.interval.ms that can be set on a group."},
	{Name: "group.share.max.assignment.interval.ms", Type: Int, Default: "15000", Min: 0, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest share.assignment.interval.ms that can be set on a group."},
	{Name: "group.share.record.lock.duration.ms", Type: Int, Default: "30000", Min: 1000, Max: 3600000, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The acquisition lock duration: how long a member may hold a record before the record is delivered again, in milliseconds."},
	{Name: "group.share.min.record.lock.duration.ms", Type: Int, Default: "15000", Min: 1000, Max: 30000, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest share.record.lock.duration.ms that can be set on a group."},
	{Name: "group.share.max.record.lock.duration.ms", Type: Int, Default: "60000", Min: 30000, Max: 3600000, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest share.record.lock.duration.ms that can be set on a group."},
	{Name: "group.share.delivery.count.limit", Type: Int, Default: "5", Min: 2, Max: 10, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The number of failed deliveries after which a record is dead, which means that it is not delivered again. Unless it is set, an ordered queue without a dead letter topic has no limit."},
	{Name: "group.share.min.delivery.count.limit", Type: Int, Default: "2", Min: 2, Max: 5, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest share.delivery.count.limit that can be set on a group."},
	{Name: "group.share.max.delivery.count.limit", Type: Int, Default: "10", Min: 5, Max: 25, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest share.delivery.count.limit that can be set on a group."},
	{Name: "group.share.partition.max.record.locks", Type: Int, Default: "2000", Min: 100, Max: 10000, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The number of in-flight records at which a partition stops delivering further batches to a group."},
	{Name: "group.share.min.partition.max.record.locks", Type: Int, Default: "100", Min: 100, Max: 2000, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The lowest share.partition.max.record.locks that can be set on a group."},
	{Name: "group.share.max.partition.max.record.locks", Type: Int, Default: "4000", Min: 2000, Max: 10000, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The highest share.partition.max.record.locks that can be set on a group."},
	{Name: "group.share.max.size", Type: Int, Default: "200", Min: 1, Max: 1000, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "The maximum number of members of a share group."},
	{Name: "group.share.max.share.sessions", Type: Int, Default: "2000", Min: 1, Max: maxInt, Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "How many members of share groups can fetch from a broker."},
	{Name: "errors.deadletterqueue.topic.name.prefix", Type: String, Default: "dlq.", Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "How the name of a dead letter topic must begin."},
	{Name: "errors.deadletterqueue.auto.create.topics.enable", Type: Boolean, Default: "false", Dynamic: ClusterWide, Level: 1, Origin: Kafka, Doc: "Whether a missing dead letter topic is created when its first record is to be written."},
	{Name: "cluster.share.max.ranges", Type: Int, Default: "5000", Min: 10, Max: 20000, Dynamic: ClusterWide, Level: 1, Origin: Kraftgo, Doc: "The limit on the offset ranges of unfinished records that a partition tracks for a share group. At the limit, the partition delivers only the earliest unfinished records."},
}

// shareGroupSettings are those settings of share groups that no broker setting has the default for.
var shareGroupSettings = []Key{
	{Name: "share.auto.offset.reset", Type: String, Default: "latest", Verify: verifyOffsetReset, Level: 3, Origin: Kafka, Mirror: CopyUnlessSet, Export: Include, Doc: "Where the group begins in a topic: latest, earliest, or a time ago, such as by_duration:PT1H."},
	{Name: ShareIsolation, Type: String, Default: "read_uncommitted", OneOf: []string{ReadCommitted, "read_uncommitted"}, Level: 3, Origin: Kafka, Mirror: CopyUnlessSet, Export: Include, Doc: "With read_committed, the records of aborted and open transactions are not delivered. That is the default of an ordered queue."},
	{Name: "share.renew.acknowledge.enable", Type: Boolean, Default: "true", Level: 3, Origin: Kafka, Mirror: CopyUnlessSet, Export: Include, Doc: "Whether a member may renew the lock of a record."},
	{Name: DeadLetterTopic, Type: String, Verify: verifyDeadLetterTopic, Level: 3, Origin: Kafka, Mirror: CopyWithACLs, Export: Include, Doc: "The dead letter topic, which gets a record for each dead record (one that was rejected, or has reached the delivery limit). Empty: dead records are only counted."},
	{Name: DeadLettersCopy, Type: Boolean, Default: "false", Level: 3, Origin: Kafka, Mirror: CopyWithACLs, Export: Include, Doc: "Whether a record in the dead letter topic has the key, value and headers of the original record."},
	{Name: ShareOrdering, Type: String, Default: "none", OneOf: []string{"none", OrderByKey}, Level: 7, Origin: Kraftgo, Mirror: CopyUnlessSet, Export: Include, Doc: "With key, a record is delivered only when all earlier records with its key in its partition are finished."},
	{Name: ShareRetryDelay, Type: Int, Default: "0", Min: 0, Max: maxInt, Level: 3, Origin: Kraftgo, Mirror: CopyUnlessSet, Export: Include, Doc: "How long a record waits before it is delivered again, in milliseconds. The default of an ordered queue is 1000."},
	{Name: ShareMaxRetryDelay, Type: Int, Default: "0", Min: 0, Max: maxInt, Level: 3, Origin: Kraftgo, Mirror: CopyUnlessSet, Export: Include, Doc: "The maximum retry delay, in milliseconds. The delay of kraftgo.share.retry.delay.ms doubles with each delivery, up to this limit. 0: the delay is constant. In an ordered queue that sets neither, the default is 60000."},
}

var resetDurationForm = regexp.MustCompile(`^by_duration:(?i:P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:[.,]\d{0,9})?)S)?)?)$`)

// ResetDuration returns the time in a value of share.auto.offset.reset, such as "by_duration:P1DT12H". A time
// above 200 years counts as that.
func ResetDuration(value string) (_ time.Duration, ok bool) {
	parts := resetDurationForm.FindStringSubmatch(value)
	if parts == nil || strings.ContainsAny(value[len(value)-1:], "PpTt") {
		return 0, false
	}
	seconds := 0.0
	for i, unit := range []float64{24 * 3600, 3600, 60, 1} {
		n, _ := strconv.ParseFloat(strings.Replace(parts[i+1], ",", ".", 1), 64) // 0 if the part is missing
		seconds += n * unit
	}
	return time.Duration(min(seconds, 200*365*24*3600) * float64(time.Second)), true
}

func verifyOffsetReset(value string) string {
	if _, ok := ResetDuration(value); ok || value == "earliest" || value == "latest" {
		return ""
	}
	return "Invalid value `" + value + "` for configuration share.auto.offset.reset. The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'."
}

func verifyDeadLetterTopic(name string) string {
	if strings.HasPrefix(name, "__") {
		return "DLQ topic name must not start with '__'"
	}
	return ""
}
