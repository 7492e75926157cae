package problems

import (
	"cmp"
	"math"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// The reports, in the order in which the health check assesses them. Clock follows Room, whose advice
// it corrects. Duties is the last, since a failing task is left out if another problem explains it.
var (
	Certificates = newReport[[]measure.Certificate](measure.CertificatesSetting, "certificates")
	Room         = newReport[[]measure.Room](measure.RoomSetting, "free space on disks")
	Notes        = newReport[[]annotation.Report](annotation.ReportSetting, "notes")
	Backup       = newReport[backupstatus.Status](config.BackupStatus, "backup")
	Speed        = newReport[measure.SpeedStatus](measure.SpeedStatusSetting, "delays")
	Clock        = newReport[measure.ClockStatus](measure.ClockStatusSetting, "clock")
	Memory       = newReport[[]bounds.Status](bounds.StatusSetting, "memory")
	Connections  = newReport[measure.Connections](measure.ConnectionsSetting, "connections")
	LogOutput    = newReport[measure.LogOutput](measure.LogOutputSetting, "log output")
	Duties       = newReport[[]background.Status](background.StatusSetting, "background duties")
)

// The sections of the page troubleshooting.
const (
	nodes        = "nodes-and-the-quorum"
	disks        = "partitions-and-disks"
	applications = "applications"
	settings     = "keys-and-settings"
	buckets      = "buckets-and-mirrors"
)

// Common reasons why a row needs no alert.
const (
	dependsOnClient = "it depends on the listener, permissions or connection of the client that asks"
	chosenState     = "a notice of a state that an operator has chosen"
	restoreStep     = "a notice of the remaining steps of a restore, which an operator runs"
	chosenSetting   = "a notice of settings that an operator may keep for good"
	normalWork      = "a notice of normal work"
	slowerClients   = "a notice of clients that are served, though more slowly"
	keptLonger      = "a notice of data that is kept longer; the alerts for disks cover its space"
)

// Table has all problems, notices and alerts, in the order of the manual. It must not be changed at run time.
var Table = []Row{
	{Name: "broker-fenced", Report: responses, Section: nodes, Meaning: "A broker is down or cut off. `no-answer` means that no bootstrap server responds, as during a restore; name another with `-b`. Start the broker, or [replace](repair.md#replace-a-node) it.",
		Threshold: above(0), Metric: named("kraftgo_broker_fenced"),
		Alert: Alert{"KraftgoBrokerFenced", `max by (job, broker) (METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"broker {{ $labels.broker }} of {{ $labels.job }} is registered, but serves no clients",
			"Start it, or take it out of the cluster: 'kraftgo node decommission {{ $labels.broker }} --watch'."}},
	{Name: "broker-unreachable", Report: responses, Section: nodes, Meaning: AsAbove,
		Threshold: is(0), Metric: named("up"),
		Alert: Alert{"KraftgoBrokerDown", `METRIC{JOB} THRESHOLD`, "1m", "critical",
			"the broker at {{ $labels.instance }} does not answer Prometheus",
			"'kraftgo cluster members' shows whether it serves clients. If not, its log says why it has stopped."}},
	{Name: "no-answer", Report: responses, Section: nodes, Meaning: AsAbove, NoAlert: "KraftgoBrokerDown covers it"},
	{Name: "broker-uncallable", Report: responses, Section: nodes, Meaning: "Other nodes [cannot reach it](monitoring.md#probes). Check DNS, firewalls and its internal address.",
		Threshold: above(0), Metric: named("kraftgo_broker_condition"),
		Alert: Alert{"KraftgoBrokerUncallable", `max by (job, broker) (METRIC{JOB,condition="unreachable"}) THRESHOLD`, "5m", "warning",
			"other nodes of {{ $labels.job }} cannot call broker {{ $labels.broker }}",
			"'kraftgo cluster health' names its internal address, and the error. Check DNS and firewalls."}},
	{Name: "listener-missing", Report: responses, Section: nodes, Meaning: "Some brokers lack the listener that you use. Connect through one that all have.", NoAlert: dependsOnClient},
	{Name: "controller-missing", Report: responses, Section: nodes, Meaning: "Start the voters that are down. If most are lost, [recover the quorum](repair.md#recover-a-lost-quorum).",
		Threshold: isNot(1), Metric: named("kafka_controller_kafkacontroller_activecontrollercount"),
		Alert: Alert{"KraftgoNoController", `sum by (job) (METRIC{JOB}) THRESHOLD`, "1m", "critical",
			"{{ $labels.job }} has {{ $value }} controllers instead of 1: topics, brokers and leaders cannot change",
			"'kraftgo cluster quorum' shows the voters. Start those that are down; a majority must run."}},
	{Name: "voters-down", Report: responses, Section: nodes, Meaning: AsAbove,
		Threshold: above(0), Metric: named("kraftgo_quorum_voters_down"),
		Alert: Alert{"KraftgoVotersDown", `max by (job) (METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"{{ $value }} voters of the metadata quorum of {{ $labels.job }} are down",
			"'kraftgo cluster quorum' lists the voters. Start them before you stop any other."}},
	{Name: "voters-missing", Report: responses, Section: nodes, Meaning: "Fewer than three nodes vote. Run three brokers that are not cordoned.",
		Threshold: above(0), Metric: named("kraftgo_quorum_voters_missing"),
		Alert: Alert{"KraftgoVotersMissing", `max by (job) (METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"the metadata quorum of {{ $labels.job }} lacks {{ $value }} voters",
			"'kraftgo cluster quorum' lists the voters. A broker gets a vote only if it runs, can be called, and is not cordoned."}},
	{Name: "single-voter", Report: responses, Section: nodes, Meaning: AsAbove, NoAlert: chosenState},
	{Name: "broker-slow", Report: Speed.Report, Section: nodes, Meaning: "A node is [slow or stuck](slow-nodes.md). Check its disk, CPU and link, and stop no other node.",
		Threshold: above(0), Metric: Single("kraftgo_brokers_slow", "Brokers that are far slower than the others, and are not demoted. Only the controller counts them.",
			func(s measure.SpeedStatus) float64 { return float64(len(s.Slow)) }),
		Alert: Alert{"KraftgoBrokerSlow", `max by (job) (kraftgo_brokers_set_aside{JOB} + METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"a broker is far slower than the others",
			"'kraftgo cluster health' names the broker, and whether its disk, its process or its link is slow."}},
	{Name: "broker-busy", Report: Speed.Report, Section: nodes, Meaning: AsAbove, NoAlert: "KraftgoBrokerSlow covers it"},
	{Name: "broker-on-probation", Report: responses, Section: nodes, Meaning: AsAbove, NoAlert: normalWork},
	{Name: "disk-hangs", Report: Speed.Report, Section: nodes, Meaning: AsAbove,
		Threshold: above(0), Metric: Single("kraftgo_log_directories_hung", "Log directories whose disks hang, and for which this broker is waiting.",
			func(s measure.SpeedStatus) float64 { return float64(len(s.HungDirs)) }),
		Alert: Alert{"KraftgoDiskHangs", `METRIC{JOB} THRESHOLD`, "1m", "critical",
			"a disk of {{ $labels.instance }} does not answer, and no other node can take its place",
			"Check the storage that the nodes use. They go on when it answers."}},
	{Name: "controller-stuck", Report: Speed.Report, Section: nodes, Meaning: AsAbove,
		Threshold: above(0), Metric: named("kraftgo_quorum_stuck"),
		Alert: Alert{"KraftgoControllerStuck", `METRIC{JOB} THRESHOLD`, "1m", "critical",
			"changes of the metadata do not end on the controller at {{ $labels.instance }}",
			"Check the disks of the voters, which 'kraftgo cluster quorum' lists. If these work, restart the controller."}},
	{Name: "clock-far-off", Report: Clock.Report, Section: nodes, Meaning: "Correct the [clocks](clocks.md). Without agreement, time-based retention pauses.",
		Threshold: above(0), Metric: Single("kraftgo_clock_far_off", "1 while this broker's clock is skewed, so that it leads only partitions that no other broker can lead.",
			func(s measure.ClockStatus) float64 { return oneIf(s.IsFarOff) }),
		Alert: Alert{"KraftgoClockFarOff", `METRIC{JOB} THRESHOLD`, "5m", "warning",
			"the clock of {{ $labels.instance }} differs from the time that most nodes agree on",
			"Have the machine set its clock. 'kraftgo cluster health' says how far it is off."}},
	{Name: "time-not-agreed", Report: Clock.Report, Section: nodes, Meaning: AsAbove,
		Threshold: above(0), Metric: Single("kraftgo_clock_agreement_missing", "1 while this broker pauses time-based deletion, since it has no time that most nodes agree on.",
			func(s measure.ClockStatus) float64 { return oneIf(s.IsWaiting) }),
		Alert: Alert{"KraftgoTimeNotAgreed", `METRIC{JOB} THRESHOLD`, "5m", "warning",
			"{{ $labels.instance }} deletes nothing by age, since it has no time that most nodes agree on",
			"Set the clocks, and start or remove the brokers that are down. 'kraftgo cluster check' shows each clock."}},
	{Name: "broker-cordoned", Report: responses, Section: nodes, Meaning: "It gets no new replicas until `kraftgo node uncordon`.", NoAlert: chosenState},
	{Name: "broker-removed", Report: responses, Section: nodes, Meaning: "Replicas are still assigned to it. `kraftgo node drain` rebuilds them elsewhere.", NoAlert: "KraftgoPartitionsUnderReplicated covers it"},
	{Name: "versions-differ", Report: responses, Section: nodes, Meaning: "Finish the [upgrade](upgrading.md#steps). The alert fires after a day.",
		Threshold: above(1), Metric: named("kraftgo_build_info"),
		Alert: Alert{"KraftgoVersionsDiffer", `count by (job) (count by (job, version, commit) (METRIC{JOB})) THRESHOLD`, "1d", "info",
			"the brokers of {{ $labels.job }} have run {{ $value }} versions of kraftgo for a day",
			"'kraftgo node list' shows the version of each broker. Finish the upgrade."}},
	{Name: "upgrade-pending", Report: responses, Section: nodes, Meaning: AsAbove, NoAlert: chosenState},
	// A collector that restarts takes less than the threshold.
	{Name: "log-output-blocked", Report: LogOutput.Report, Section: nodes, Meaning: "The node [cannot write its log](monitoring.md#a-blocked-log). Check the log's reader or disk.",
		Threshold: atLeast(5), Metric: Single("kraftgo_logging_delay_seconds", "How long the oldest pending line has waited to be written to the node's log or the audit log; 0 if all are written.",
			func(s measure.LogOutput) float64 { return float64(max(s.Node.DelayMs, s.Audit.DelayMs)) / 1000 }),
		Alert: Alert{"KraftgoLogBlocked", `METRIC{JOB} THRESHOLD or increase(kraftgo_logging_dropped_lines_total{JOB}[10m]) > 0`, "1m", "warning",
			"the log of {{ $labels.instance }} is blocked, or has lost lines",
			"Look at what takes the node's standard error, and at the disk of audit.log.file. 'kraftgo cluster health' says which is blocked."}},
	{Name: "log-output-failing", Report: LogOutput.Report, Section: nodes, Meaning: AsAbove, NoAlert: "a notice about the last log line only"},
	{Name: "duty-failing", Report: Duties.Report, Section: nodes, Meaning: "A [background task](#background-duties) fails or is stuck.",
		Threshold: above(0), Metric: ByLabel("kraftgo_duty_failing", "duty", "Parts of a background task (duty), such as partitions, that keep failing.",
			func(s background.Status) (string, float64) { return s.Name, float64(s.Failing.Count) }),
		Alert: Alert{"KraftgoDutyFailing", `METRIC{JOB} THRESHOLD` +
			unlessAlerted("compaction", `kafka_log_logcleanermanager_uncleanable_partitions_count{JOB}`) +
			unlessAlerted("points|samples|sweeps|tiering", `kraftgo_backup_failing{JOB}`) +
			unlessAlerted("mirrors", `kraftgo_mirror_failures{JOB} + kraftgo_mirror_stopped_partitions{JOB}`) +
			unlessAlerted("dead-letters", `kraftgo_share_partitions_with_problem{JOB}`) +
			unlessAlerted("tls-keys", `kraftgo_certificate_replacement_refused{JOB}`), "5m", "warning",
			"the background task {{ $labels.duty }} keeps failing on {{ $labels.instance }}",
			"'kraftgo cluster health' has the last error, and the next step."}},
	{Name: "duty-overdue", Report: Duties.Report, Section: nodes, Meaning: AsAbove,
		Threshold: above(0), Metric: ByLabel("kraftgo_duty_overdue", "duty", "Workers of a background task (duty) that have work and make no progress.",
			func(s background.Status) (string, float64) { return s.Name, float64(s.Overdue.Count) }),
		Alert: Alert{"KraftgoDutyOverdue", `METRIC{JOB} THRESHOLD`, "5m", "warning",
			"the background task {{ $labels.duty }} makes no progress on {{ $labels.instance }}",
			"'kraftgo cluster health' says where it hangs."}},
	{Name: "note-unreadable", Report: Notes.Report, Section: nodes, Meaning: "Some work pauses until you [repair its annotation](#unreadable-notes).",
		Threshold: above(0), Metric: named("kraftgo_metadata_unreadable_notes"),
		Alert: Alert{"KraftgoNoteUnreadable", `max by (job) (METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"{{ $value }} notes in the metadata of {{ $labels.job }} cannot be read, and the work that needs them pauses",
			"'kraftgo cluster health' names them, with the command that repairs each."}},
	{Name: "not-checked", Report: responses, Section: nodes, Meaning: "The check is incomplete, for lack of a response or [permission](monitoring.md#health).", NoAlert: dependsOnClient},
	{Name: "topics-hidden", Report: responses, Section: nodes, Meaning: AsAbove, NoAlert: dependsOnClient},
	{Name: "quorum-unknown", Report: responses, Section: nodes, Meaning: AsAbove, NoAlert: dependsOnClient},

	{Name: "partitions-leaderless", Report: responses, Section: disks, Meaning: "No replica known to be complete can lead. Start their brokers. An unclean election discards the missing records.",
		Threshold: above(0), Metric: named("kraftgo_topic_offline_partitions"),
		Alert: Alert{"KraftgoPartitionsOffline", `max by (job, topic) (METRIC{JOB}) THRESHOLD`, "1m", "critical",
			"{{ $value }} partitions of topic {{ $labels.topic }} have no leader, and serve no clients",
			"'kraftgo topic describe " + alertArgument("topic", "TOPIC") + "' shows on which brokers their replicas are. Start these."}},
	{Name: "partitions-under-replicated", Report: responses, Section: disks, Meaning: "Replicas are down or behind, so bring their brokers back. Below the minimum, `acks=all` is refused.",
		Threshold: above(0), Metric: named("kraftgo_topic_under_replicated_partitions"),
		Alert: Alert{"KraftgoPartitionsUnderReplicated", `sum by (job, topic) (METRIC{JOB}) THRESHOLD`, "10m", "warning",
			"{{ $value }} partitions of topic {{ $labels.topic }} have replicas that are down or lag behind",
			"'kraftgo topic describe " + alertArgument("topic", "TOPIC") + "' shows which replicas are not in sync."}},
	{Name: "partitions-under-min-isr", Report: responses, Section: disks, Meaning: AsAbove,
		Threshold: above(0), Metric: named("kafka_server_replicamanager_underminisrpartitioncount"),
		Alert: Alert{"KraftgoWritesRefused", `METRIC{JOB} THRESHOLD`, "1m", "critical",
			"{{ $value }} partitions led by {{ $labels.instance }} have fewer replicas in sync than min.insync.replicas, and refuse acks=all",
			"'kraftgo cluster health' names the partitions."}},
	{Name: OnlyAlert, Section: disks, Meaning: "There was an unclean election. The controller's log names the partition.",
		Threshold: above(0), Metric: named("kafka_controller_controllerstats_uncleanleaderelections_total"),
		Alert: Alert{"KraftgoRecordsLost", `max by (job) (increase(METRIC{JOB}[15m])) THRESHOLD`, "0s", "critical",
			"{{ $labels.job }} has elected a leader that may lack acknowledged records",
			"'kraftgo cluster health' shows whether more partitions are in danger. The controller's log names the partition."}},
	{Name: "topics-unreplicated", Report: responses, Section: disks, Meaning: "Topics have one replica. Give them [more](operations.md#change-the-replication-factor).", NoAlert: chosenState},
	{Name: "partitions-moving", Report: responses, Section: disks, Meaning: "Replicas [move](balancing.md), or soon will. If the balancer finds no space, add a disk or a node.", NoAlert: normalWork},
	{Name: "balancing", Report: responses, Section: disks, Meaning: AsAbove, NoAlert: normalWork},
	{Name: "partitions-faulty", Report: responses, Section: disks, Meaning: "A replica cannot be written or read, as after [corruption](repair.md#corruption-of-records).",
		Threshold: above(0), Metric: named("kraftgo_partitions_faulty"),
		Alert: Alert{"KraftgoPartitionsFaulty", `METRIC{JOB} THRESHOLD`, "1m", "critical",
			"{{ $value }} partitions on {{ $labels.instance }} cannot be written or read",
			"'kraftgo cluster health' names them with the reason."}},
	{Name: OnlyAlert, Section: disks, Meaning: AsAbove,
		Threshold: above(0), Metric: named("kraftgo_log_damaged_ranges"),
		Alert: Alert{"KraftgoRecordsDamaged", `METRIC{JOB} THRESHOLD`, "1h", "warning",
			"{{ $labels.instance }} has {{ $value }} corrupt ranges of records that no other replica could replace",
			"'kraftgo cluster health' names the offsets."}},
	{Name: "partitions-uncleanable", Report: responses, Section: disks, Meaning: "A broker does not [compact](operations.md#compacted-topics) its replicas, so they grow.",
		Threshold: above(0), Metric: named("kafka_log_logcleanermanager_uncleanable_partitions_count"),
		Alert: Alert{"KraftgoCompactionFails", `METRIC{JOB} THRESHOLD`, "15m", "warning",
			"{{ $value }} partitions on {{ $labels.instance }} cannot be compacted, and grow",
			"The broker's log says why. 'kraftgo cluster health' shows whether records are corrupt."}},
	{Name: "removal-delayed", Report: responses, Section: disks, Meaning: AsAbove, NoAlert: keptLonger},
	{Name: "log-dir-failed", Report: responses, Section: disks, Meaning: "Bring the [disk](operations.md#several-disks-jbod) back, or replace it with an empty one.",
		Threshold: above(0), Metric: named("kafka_log_logmanager_offlinelogdirectorycount"),
		Alert: Alert{"KraftgoLogDirectoryOffline", `METRIC{JOB} THRESHOLD`, "1m", "critical",
			"{{ $value }} log directories of {{ $labels.instance }} have failed or are missing",
			"'kraftgo cluster health' names them. The broker uses them again when the disk is back."}},
	// It is no problem, since it lasts until an operator acts, and rolling restarts wait for a healthy cluster.
	{Name: "replicas-set-aside", Report: Room.Report, Section: disks, Meaning: "A broker has [quarantined files](repair.md#quarantined-replicas) that may be the only copy of records. Save what you need, and remove them.", NoAlert: keptLonger},
	{Name: "disk-full", Report: Room.Report, Section: disks, Meaning: "The disk refuses records. [Free space](full-disks.md).",
		Threshold: above(0), Metric: ByLabel("kraftgo_log_directory_full", "directory", "1 if the disk has only its reserve left, and refuses records from producers.",
			func(r measure.Room) (string, float64) { return r.Dir, oneIf(r.IsFull) }),
		Alert: Alert{"KraftgoDiskRefusesRecords", `METRIC{JOB} THRESHOLD`, "1m", "critical",
			"the disk of {{ $labels.directory }} on {{ $labels.instance }} is full, and takes no records of producers",
			"'kraftgo cluster health' names the topics that have filled it. Writes resume when you have deleted a topic or records."}},
	// The notice comes before the alert, as soon as a broker reports a forecast.
	{Name: "disk-fills-up", Report: Room.Report, Section: disks, Meaning: "Free space or add a node before the disk refuses records. `KraftgoDiskFillsUp` fires at 15% free, and `KraftgoDiskFull` at 5%.",
		Threshold: below(6 * 3600), Metric: ByLabel("kraftgo_log_directory_full_in_seconds", "directory", "Time until the disk is full at its current growth rate; +Inf if that is more than a day away, or the disk is already full.",
			func(r measure.Room) (string, float64) { return r.Dir, cmp.Or(float64(r.SecondsLeft), math.Inf(1)) }),
		Alert: Alert{"KraftgoDiskFullSoon", `METRIC{JOB} THRESHOLD`, "5m", "warning",
			"the disk of {{ $labels.directory }} on {{ $labels.instance }} will be full in {{ $value | humanizeDuration }} at its present growth",
			"'kraftgo cluster health' names the topics that grow."}},
	// The health check also requires that less than 1 GiB is free.
	{Name: "disk-almost-full", Report: responses, Section: disks, Meaning: AsAbove,
		Threshold: below(0.05), Metric: named("kraftgo_log_directory_free_bytes"),
		Alert: Alert{"KraftgoDiskFull", `METRIC{JOB} / kraftgo_log_directory_size_bytes{JOB} THRESHOLD`, "1m", "critical",
			"the disk of {{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} left",
			"Delete old records of the largest topics that are not tiered; the dashboard shows the sizes: 'kraftgo topic trim TOPIC --until -7d --yes'. Tiered topics need a working backup: 'kraftgo bucket status'."}},
	{Name: OnlyAlert, Section: disks, Meaning: AsAbove,
		Threshold: below(0.15), Metric: named("kraftgo_log_directory_free_bytes"),
		Alert: Alert{"KraftgoDiskFillsUp", `METRIC{JOB} / kraftgo_log_directory_size_bytes{JOB} THRESHOLD`, "10m", "warning",
			"the disk of {{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} left",
			"Shorten the retention of the largest topics that are not tiered; the dashboard shows the sizes: 'kraftgo config set topic TOPIC retention.ms=86400000'. Or move replicas to other brokers: 'kraftgo reassign'."}},

	// A healthy cluster does not return these codes, whatever its clients do.
	{Name: OnlyAlert, Section: applications, Meaning: "Clients get server-side errors. The health check shows the cause.",
		Threshold: above(0), Metric: named("kafka_network_requestmetrics_errors_total"),
		Alert: Alert{"KraftgoRequestsFail", `sum by (job, instance, request, error) (rate(METRIC{JOB,error=~"UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR|NOT_ENOUGH_REPLICAS|NOT_ENOUGH_REPLICAS_AFTER_APPEND|REQUEST_TIMED_OUT"}[5m])) THRESHOLD`, "5m", "warning",
			"{{ $labels.instance }} answers {{ $labels.request }} requests with {{ $labels.error }}",
			"'kraftgo cluster health' names what is wrong with the cluster. The broker's log has more."}},
	{Name: OnlyAlert, Section: applications, Meaning: "The p99 produce latency exceeds a second. Compare the [parts of that time](monitoring.md#metrics).",
		Threshold: above(1000), Metric: named("kafka_network_requestmetrics_totaltimems"),
		Alert: Alert{"KraftgoWritesSlow", `METRIC{JOB,request="Produce",quantile="0.99"} THRESHOLD`, "10m", "warning",
			"one of a hundred writes to {{ $labels.instance }} takes longer than {{ $value | printf \"%.0f\" }} ms",
			"Look at the panel 'Where a write spends its time'. 'kraftgo cluster health' names brokers and disks that are slow."}},
	{Name: "memory-fills-up", Report: Memory.Report, Section: applications, Meaning: "Fix or stop the client that [fills the memory](limits.md#running-out-of-memory-oom).",
		Threshold: above(0), Metric: ByLabel("kraftgo_memory_near_bound", "kind", "1 if 80% of a memory limit is used, and this kind of state is its largest user.",
			func(s bounds.Status) (string, float64) { return s.Kind, oneIf(s.IsNear) }),
		Alert: Alert{"KraftgoMemoryFillsUp", `METRIC{JOB} THRESHOLD`, "1m", "warning",
			"{{ $labels.instance }} has used most of its memory for {{ $labels.kind }}",
			"'kraftgo cluster health' names the user and the address that ask for the most, and the remedy."}},
	{Name: "memory-at-bound", Report: Memory.Report, Section: applications, Meaning: AsAbove, NoAlert: "KraftgoMemoryFillsUp covers it"},
	{Name: "fetch-sessions-fill-up", Report: Connections.Report, Section: applications, Meaning: AsAbove, NoAlert: slowerClients},
	{Name: "connections-near-limit", Report: Connections.Report, Section: applications, Meaning: "Fix the client that opens so many connections, or raise the [limit](limits.md).",
		Threshold: atLeast(0.8), Metric: within(func(c measure.Connections) any { return c.Uses },
			ByLabel("kraftgo_connections_limit_used_ratio", "limit", "The used fraction of a limit on client connections, for the listener or address that is closest to that limit.",
				func(u measure.ConnectionUse) (string, float64) { return u.Limit, u.Ratio() })),
		Alert: Alert{"KraftgoConnectionsNearLimit", `METRIC{JOB} THRESHOLD`, "5m", "warning",
			"the connections to {{ $labels.instance }} are near the limit {{ $labels.limit }}",
			"'kraftgo cluster health' names the address that has the most. Repair the client if it leaks connections, or raise the limit."}},
	{Name: "connections-at-limit", Report: Connections.Report, Section: applications, Meaning: AsAbove, NoAlert: "KraftgoConnectionsNearLimit covers it"},
	{Name: "files-used-up", Report: Connections.Report, Section: applications, Meaning: AsAbove,
		Threshold: above(0), Metric: Single("kraftgo_file_descriptors_exhausted", "1 while an operation on a file waits, since too many files are open.",
			func(c measure.Connections) float64 { return oneIf(c.LacksFiles) }),
		Alert: Alert{"KraftgoFilesUsedUp", `METRIC{JOB} THRESHOLD`, "1m", "warning",
			"{{ $labels.instance }} cannot open files, and waits",
			"Raise its limit of open files. 'kraftgo cluster health' shows whether a client has too many connections."}},
	{Name: "clients-wait", Report: Connections.Report, Section: applications, Meaning: AsAbove, NoAlert: slowerClients},
	{Name: OnlyAlert, Section: applications, Meaning: "A group [lags](monitoring.md#consumer-lag) by ten minutes, or its partitions grow that long without a first commit.",
		Threshold: above(600), Metric: named("kraftgo_group_lag_seconds"),
		Alert: Alert{"KraftgoGroupBehind", `max by (job, consumergroup, topic) (METRIC{JOB}) THRESHOLD`, "10m", "warning",
			"group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in topic {{ $labels.topic }}",
			"'kraftgo group describe " + alertArgument("consumergroup", "GROUP") + " --lag' shows its members and partitions."}},
	// It needs growing partitions: a member that has begun at the end of a quiet one has nothing to commit.
	{Name: OnlyAlert, Section: applications, Meaning: AsAbove,
		Threshold: above(0), Metric: named("kraftgo_group_uncommitted_records"),
		Alert: Alert{"KraftgoGroupNeverCommits", `max by (job, consumergroup, topic) (delta(METRIC{JOB}[5m])) THRESHOLD`, "10m", "info",
			"group {{ $labels.consumergroup }} has never committed in partitions of topic {{ $labels.topic }} that get records",
			"Its members hang, or keep their offsets elsewhere. 'kraftgo group describe " + alertArgument("consumergroup", "GROUP") + "' shows them."}},
	// A streams group without tasks has no lag if it has never committed an offset.
	{Name: OnlyAlert, Section: applications, Meaning: "A streams group has lacked suitable [topics](streams.md#topics) for five minutes.",
		Threshold: above(0), Metric: named("kraftgo_group_members"),
		Alert: Alert{"KraftgoStreamsGroupNotReady", `max by (job, consumergroup) (METRIC{JOB,state="NotReady"}) THRESHOLD`, "5m", "warning",
			"streams group {{ $labels.consumergroup }} gets no tasks, since its topics are missing or do not fit together",
			"'kraftgo group describe " + alertArgument("consumergroup", "GROUP") + "' names the topics."}},
	{Name: OnlyAlert, Section: applications, Meaning: "Find the [transaction](transactions.md#open-and-hanging-transactions), and abort it.",
		Threshold: above(0), Metric: named("kafka_server_replicamanager_partitionswithlatetransactionscount"),
		Alert: Alert{"KraftgoTransactionsHang", `METRIC{JOB} THRESHOLD`, "5m", "warning",
			"{{ $value }} partitions led by {{ $labels.instance }} have a transaction that should have ended: consumers with read_committed wait",
			"'kraftgo txn hanging' finds it, and 'kraftgo txn abort' ends it."}},
	// A record that waits for its retry or its letter is old too, although the members do their work.
	{Name: OnlyAlert, Section: applications, Meaning: "A share group's records wait over ten minutes, as when its members are dead, or retention has deleted them.",
		Threshold: above(600), Metric: named("kraftgo_share_oldest_record_age_seconds"),
		Alert: Alert{"KraftgoShareGroupBehind", `max by (job, group, topic) (METRIC{JOB}) THRESHOLD` +
			` unless max by (job, group, topic) (kraftgo_share_records_waiting{JOB} - kraftgo_share_records_delayed{JOB}) == 0`, "10m", "warning",
			"records of topic {{ $labels.topic }} wait for share group {{ $labels.group }}, which is {{ $value | humanizeDuration }} behind",
			"'kraftgo group describe " + alertArgument("group", "GROUP") + "' shows its members. Start them if there are none, or else more of them."}},
	// The counter is stored, and moves with the coordinator. So the query takes the largest value of
	// all brokers before it looks for a rise.
	{Name: OnlyAlert, Section: applications, Meaning: AsAbove,
		Threshold: above(0), Metric: named("kraftgo_share_records_lost_total"),
		Alert: Alert{"KraftgoShareRecordsLost", `increase(max by (job, group, topic) (METRIC{JOB})[15m:]) THRESHOLD`, "0s", "critical",
			"retention has deleted records of topic {{ $labels.topic }} before share group {{ $labels.group }} got them or wrote their dead letters",
			"'kraftgo group describe " + alertArgument("group", "GROUP") + "' shows how many. Start more consumers, or raise the retention of the topic."}},
	{Name: "share-records-dropped", Report: responses, Section: applications, Meaning: "Within the last day, records of a share group have died without a [dead letter](queues.md#dead-letters), or were deleted unprocessed. The leader's log has offsets.",
		NoAlert: "a notice of what an application may intend; KraftgoShareRecordsLost covers deleted records"},
	{Name: "share-group-blocked", Report: responses, Section: applications, Meaning: "A share group's partition is blocked, or [dead letters](queues.md#dead-letters) cannot be written or lack their content. The alerts fire after five minutes.",
		Threshold: above(0), Metric: named("kraftgo_share_partitions_with_problem"),
		Alert: Alert{"KraftgoShareGroupBlocked", `max by (job, group, topic) (METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"share group {{ $labels.group }} cannot write dead letters, or waits for records that keep failing, in {{ $value }} partitions of topic {{ $labels.topic }}",
			"'kraftgo cluster health' names the partitions, with the reason and the next step."}},
	{Name: "share-content-withheld", Report: responses, Section: applications, Meaning: AsAbove,
		Threshold: above(0), Metric: named("kraftgo_share_content_withheld"),
		Alert: Alert{"KraftgoShareContentWithheld", `max by (job, group, topic) (METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"the dead letters of share group {{ $labels.group }} lack the content of topic {{ $labels.topic }}",
			"'kraftgo cluster health' names the user who needs the permission to read it."}},
	{Name: "timers-paused", Report: responses, Section: applications, NoAlert: chosenState,
		Meaning: "A [paused](scheduling.md#pause-drain-and-delete) schedule topic has overdue timers. It delivers them when you resume it."},
	{Name: "timers-late", Report: responses, Section: applications, NoAlert: slowerClients,
		Meaning: "Timers are over a minute late. The usual causes are a backlog, and an [open transaction](scheduling.md#limits) that may still cancel them."},
	{Name: "timers-hold-log", Report: responses, Section: applications, NoAlert: keptLonger,
		Meaning: "A pending timer [keeps all later records](scheduling.md#limits), beyond `retention.bytes`. Give long delays a schedule topic of their own."},

	// It is a notice, since some CAs issue certificates for a few days only. The threshold is in days.
	{Name: "certificate-expiring", Report: Certificates.Report, Section: settings, Meaning: "It has less than 30 days left. [Renew it](certificates.md#renew-a-certificate), or the [chart's CA](certificates.md#the-ca-of-the-helm-chart) if it expires with that.",
		Threshold: below(30), Metric: ByLabel("kraftgo_certificate_expiry_timestamp_seconds", "listener", "The earliest expiry time of the certificates in a listener's chain, in seconds since 1970.",
			func(c measure.Certificate) (string, float64) { return c.Listener, float64(c.Expires.Unix()) }),
		Alert: Alert{"KraftgoCertificateExpires", `(METRIC{JOB} - time()) / 86400 THRESHOLD`, "15m", "warning",
			"the certificate of listener {{ $labels.listener }} on {{ $labels.instance }} has {{ $value | printf \"%.0f\" }} days left",
			"Replace the file of ssl.keystore.location; the broker reads it within seconds. 'kraftgo cluster health' names the certificate."}},
	{Name: "certificate-expired", Report: Certificates.Report, Section: settings, Meaning: AsAbove, NoAlert: "KraftgoCertificateExpires covers it"},
	{Name: "certificate-refused", Report: Certificates.Report, Section: settings, Meaning: "Changed key files cannot be used. Correct them before a restart, which would fail.",
		Threshold: above(0), Metric: ByLabel("kraftgo_certificate_replacement_refused", "listener", "1 while the changed key files of a listener cannot be used, and the listener still presents its previous certificate.",
			func(c measure.Certificate) (string, float64) { return c.Listener, oneIf(c.Refusal != "") }),
		Alert: Alert{"KraftgoCertificateRefused", `METRIC{JOB} THRESHOLD`, "5m", "warning",
			"{{ $labels.instance }} cannot use the changed key files of listener {{ $labels.listener }}, and would not start with them",
			"'kraftgo cluster health' says what is wrong with them."}},
	{Name: "protection-lost", Report: responses, Section: settings, Meaning: "Brokers of a secure cluster enforce no ACLs. Grant the users their permissions, and restart these brokers with `cluster.acls=enforced`.",
		Threshold: above(0), Metric: named("kraftgo_protection_lost"),
		Alert: Alert{"KraftgoProtectionLost", `METRIC{JOB} THRESHOLD`, "1m", "critical",
			"{{ $labels.instance }} enforces no ACLs, although the cluster was created as a secure one",
			"'kraftgo cluster health' says how to enforce them again."}},
	{Name: "topic-policy", Report: responses, Section: settings, Meaning: "The [topic policy](policies.md) refuses the brokers' own defaults.", NoAlert: chosenSetting},
	{Name: "deny-avoidable", Report: responses, Section: settings, Meaning: "A token without its [groups](security.md#groups-of-users) bypasses their DENY rules.", NoAlert: chosenSetting},
	// It is no problem, since a script that changes such a setting node by node must be able to wait
	// for a healthy cluster.
	{Name: "protection-differs", Report: responses, Section: settings, Meaning: "Brokers differ in retention, durability or ACLs, or [keep an earlier value](configuration.md#what-the-cluster-keeps). Configure them alike. The exit code does not change.", NoAlert: chosenSetting},
	// It is no problem, since the rolling restart that fixes it waits for a healthy cluster.
	{Name: "setting-kept-by-node", Report: responses, Section: settings, Meaning: AsAbove, NoAlert: chosenSetting},
	{Name: "setting-kept-by-cluster", Report: responses, Section: settings, Meaning: AsAbove, NoAlert: chosenSetting},

	{Name: "backup-failing", Report: Backup.Report, Section: buckets, Meaning: "The backup fails, has had only inconsistent restore points for five minutes, or a node [lacks the bucket](backup.md#a-node-without-the-bucket). `kraftgo bucket status` shows more.",
		Threshold: above(0), Metric: Single("kraftgo_backup_failing", "1 if the backup takes no restore points, cannot be read back, or has had no consistent (exact) restore point for five minutes.",
			func(s backupstatus.Status) float64 { return oneIf(s.Trouble() != "") }),
		Alert: Alert{"KraftgoBackupFailing", `min by (job) (METRIC{JOB}) THRESHOLD`, "5m", "critical",
			"the backup of {{ $labels.job }} has no recent consistent point",
			"'kraftgo bucket status' has the reason, and the age of the newest point."}},
	// Only the broker itself reports its lack as a failing backup, so the alert above does not fire for it.
	{Name: OnlyAlert, Section: buckets, Meaning: AsAbove,
		Threshold: above(0), Metric: named("kraftgo_broker_condition"),
		Alert: Alert{"KraftgoBrokerLacksBucket", `max by (job, broker) (METRIC{JOB,condition="no-bucket"}) THRESHOLD`, "5m", "warning",
			"broker {{ $labels.broker }} of {{ $labels.job }} cannot use the bucket of the backup",
			"It leads only what no other broker can, and that is not backed up. 'kraftgo bucket status' has the reason."}},
	{Name: "backup-damaged", Report: Backup.Report, Section: buckets, Meaning: "The bucket has [lost objects](backup.md#checks-and-lost-objects). Find out what deletes or changes them.",
		Threshold: above(0), Metric: Single("kraftgo_backup_damaged", "1 while the backup reports objects that the bucket has lost or changed.",
			func(s backupstatus.Status) float64 { return oneIf(s.Damage != nil) }),
		Alert: Alert{"KraftgoBackupDamaged", `max by (job) (METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"the bucket has lost objects of the backup of {{ $labels.job }}",
			"'kraftgo bucket status' shows more. Find out what deletes or changes objects there."}},
	{Name: "backup-not-swept", Report: Backup.Report, Section: buckets, Meaning: "Old objects stay. Check the list and delete permissions, bring a lost object back, or remove the mark that pins a restore point.", NoAlert: "KraftgoDutyFailing covers it"},
	{Name: "backup-held-by-mark", Report: Backup.Report, Section: buckets, Meaning: AsAbove, NoAlert: chosenState},
	{Name: "paused-by-restore", Report: Backup.Report, Section: buckets, Meaning: "Take the last [steps of the restore](backup.md#restore-a-cluster).", NoAlert: restoreStep},
	{Name: "restored-without-backup", Report: Backup.Report, Section: buckets, Meaning: AsAbove, NoAlert: restoreStep},
	// The health check waits for a time that follows from the interval of the backup.
	{Name: "tiering-behind", Report: Backup.Report, Section: buckets, Meaning: "Files wait for the bucket, or an object [cannot be read](tiering.md#when-the-bucket-fails).",
		Threshold: above(900), Metric: named("kraftgo_tier_late_seconds"),
		Alert: Alert{"KraftgoTieringBehind", `kraftgo_tier_refusing_partitions{JOB} > 0 or METRIC{JOB} THRESHOLD`, "5m", "warning",
			"{{ $labels.instance }} keeps files of tiered topics that the bucket should have taken",
			"Its disk fills meanwhile. 'kraftgo cluster health' and 'kraftgo bucket status' have the reason."}},
	{Name: "tier-given-up", Report: Backup.Report, Section: buckets, Meaning: "A leader has [continued without tiered records](tiering.md#a-leader-that-lacks-records). Restore them within the backup retention window.",
		Threshold: above(0), Metric: Single("kraftgo_tier_given_up_partitions", "Partitions whose leaders have continued without tiered records, which now exist only in old restore points.",
			func(s backupstatus.Status) float64 { return float64(len(s.GivenUp)) }),
		Alert: Alert{"KraftgoTierGivenUp", `max by (job) (METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"{{ $value }} partitions of {{ $labels.job }} have gone on without their tiered records",
			"'kraftgo cluster health' has the command that restores them. The bucket keeps them only for the backup's retention window."}},
	{Name: "mirror-failing", Report: responses, Section: buckets, Meaning: "`kraftgo mirror status` names the [problem](mirrors.md#problems). A failing mirror retries, and a halted one waits for you.",
		Threshold: above(0), Metric: named("kraftgo_mirror_failures"),
		Alert: Alert{"KraftgoMirrorFailing", `sum by (job, mirror) (METRIC{JOB}) THRESHOLD`, "5m", "warning",
			"mirror {{ $labels.mirror }} cannot read its source, or a part of it",
			"'kraftgo mirror status' says whether the source is out of reach, the login is refused, or a permission is missing."}},
	{Name: "mirror-halted", Report: responses, Section: buckets, Meaning: AsAbove,
		Threshold: above(0), Metric: named("kraftgo_mirror_stopped_partitions"),
		Alert: Alert{"KraftgoMirrorStopped", `sum by (job, mirror) (METRIC{JOB}) THRESHOLD`, "1m", "warning",
			"{{ $value }} partitions of mirror {{ $labels.mirror }} no longer fit their source, and are not copied",
			"'kraftgo mirror status' names them with the reason."}},
	{Name: "mirror-late-records", Report: responses, Section: buckets, Meaning: AsAbove, NoAlert: "only a request for the status measures it, by calling the source, which is usually gone after a cut-over"},
	// It is no problem, since an operator may accept it for good, and rolling restarts wait for a
	// healthy cluster.
	{Name: "mirror-risky-default", Report: responses, Section: buckets, Meaning: "Only an override keeps the records of a migrated topic. [Set the source's default](mirrors.md#defaults-that-delete-more).", NoAlert: chosenSetting},
	{Name: "mirror-paused", Report: responses, Section: buckets, Meaning: "Resume the mirror. If it is behind by five minutes, check its `--rate` and the source's quotas.", NoAlert: chosenState},
	{Name: OnlyAlert, Section: buckets, Meaning: AsAbove,
		Threshold: above(300), Metric: named("kraftgo_mirror_lag_seconds"),
		Alert: Alert{"KraftgoMirrorBehind", `max by (job, mirror) (METRIC{JOB}) THRESHOLD unless max by (job, mirror) (kraftgo_mirror_paused{JOB}) > 0`, "15m", "warning",
			"mirror {{ $labels.mirror }} is {{ $value | printf \"%.0f\" }} s behind its source",
			"'kraftgo mirror status' shows the topics. A first copy may take that long; otherwise look at the link, and at the mirror's rate."}},
}
