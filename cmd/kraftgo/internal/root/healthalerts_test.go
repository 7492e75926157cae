package root

import (
	"regexp"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/admin/dashboards"
)

// problemsOfAlerts has the kinds of problems for which each alert fires.
var problemsOfAlerts = map[string][]string{
	"KraftgoBrokerDown":                {"broker-unreachable"},
	"KraftgoBrokerFenced":              {"broker-fenced"},
	"KraftgoBrokerUncallable":          {"broker-uncallable"},
	"KraftgoBrokerSlow":                {"broker-slow", "broker-busy"},
	"KraftgoNoController":              {"controller-missing"},
	"KraftgoControllerStuck":           {"controller-stuck"},
	"KraftgoVotersMissing":             {"voters-missing"},
	"KraftgoVotersDown":                {"voters-down"},
	"KraftgoVersionsDiffer":            {"versions-differ"},
	"KraftgoClockFarOff":               {"clock-far-off"},
	"KraftgoTimeNotAgreed":             {"time-not-agreed"},
	"KraftgoLogBlocked":                {"log-output-blocked"},
	"KraftgoDutyFailing":               {"duty-failing", "backup-not-swept"},
	"KraftgoDutyOverdue":               {"duty-overdue"},
	"KraftgoNoteUnreadable":            {"note-unreadable"},
	"KraftgoPartitionsOffline":         {"partitions-leaderless"},
	"KraftgoPartitionsUnderReplicated": {"partitions-under-replicated", "broker-removed"},
	"KraftgoWritesRefused":             {"partitions-under-min-isr"},
	"KraftgoPartitionsFaulty":          {"partitions-faulty"},
	"KraftgoCompactionFails":           {"partitions-uncleanable"},
	"KraftgoLogDirectoryOffline":       {"log-dir-failed"},
	"KraftgoDiskHangs":                 {"disk-hangs"},
	"KraftgoDiskRefusesRecords":        {"disk-full"},
	"KraftgoDiskFullSoon":              {"disk-fills-up"},
	"KraftgoDiskFull":                  {"disk-almost-full"},
	"KraftgoMemoryFillsUp":             {"memory-fills-up", "memory-at-bound"},
	"KraftgoConnectionsNearLimit":      {"connections-near-limit", "connections-at-limit"},
	"KraftgoFilesUsedUp":               {"files-used-up"},
	"KraftgoShareGroupBlocked":         {"share-group-blocked"},
	"KraftgoShareContentWithheld":      {"share-content-withheld"},
	"KraftgoCertificateExpires":        {"certificate-expiring", "certificate-expired"},
	"KraftgoCertificateRefused":        {"certificate-refused"},
	"KraftgoProtectionLost":            {"protection-lost"},
	"KraftgoBackupFailing":             {"backup-failing"},
	"KraftgoBackupDamaged":             {"backup-damaged"},
	"KraftgoTieringBehind":             {"tiering-behind"},
	"KraftgoTierGivenUp":               {"tier-given-up"},
	"KraftgoMirrorFailing":             {"mirror-failing"},
	"KraftgoMirrorStopped":             {"mirror-halted"},
}

// exemptProblems has the kinds of problems without an alert, by the reason.
var exemptProblems = map[string][]string{
	"it depends on the listener, permissions or connection of the client that asks": {
		"listener-missing", "quorum-unknown", "not-checked", "topics-hidden",
	},
	"only a request for the status measures it, by calling the source, which is usually gone after a cut-over": {
		"mirror-late-records",
	},
	"a notice of a state that an operator has chosen": {
		"broker-cordoned", "single-voter", "upgrade-pending", "topics-unreplicated", "mirror-paused", "backup-held-by-mark",
	},
	"a notice of the remaining steps of a restore, which an operator runs": {
		"paused-by-restore", "restored-without-backup",
	},
	"a notice of settings that an operator may keep for good": {
		"protection-differs", "deny-avoidable", "setting-kept-by-node", "setting-kept-by-cluster", "mirror-risky-default", "topic-policy",
	},
	"a notice of normal work": {
		"balancing", "partitions-moving", "broker-on-probation",
	},
	"a notice of clients that are served, though more slowly": {
		"clients-wait", "fetch-sessions-fill-up",
	},
	"a notice of data that is kept longer; the alerts for disks cover its space": {
		"removal-delayed", "replicas-set-aside",
	},
	"a notice about the last log line only": {
		"log-output-failing",
	},
}

func TestEachProblemOfTheHealthHasAnAlertOrAnExemption(t *testing.T) {
	t.Parallel()
	for name := range problemsOfAlerts {
		if !slices.ContainsFunc(dashboards.Alerts(), func(a dashboards.Alert) bool { return a.Name == name }) {
			t.Errorf("the alert %s for %v does not exist", name, problemsOfAlerts[name])
		}
	}
	listed := map[string]int{}
	for _, table := range []map[string][]string{problemsOfAlerts, exemptProblems} {
		for _, kinds := range table {
			for _, kind := range kinds {
				listed[kind]++
			}
		}
	}
	for _, kind := range matchesInFiles(t, "cluster/operate/*.go", regexp.MustCompile(`ProblemKind += "(.+?)"`)) {
		if listed[kind] != 1 {
			t.Errorf("the problem %s is listed %d times; want it once, with its alert or with the reason why it needs none", kind, listed[kind])
		}
		delete(listed, kind)
	}
	for kind := range listed {
		t.Errorf("%s is listed, but the health has no such problem", kind)
	}
}
