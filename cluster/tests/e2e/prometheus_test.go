package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// commandTimeout is how long a command that does little may take.
const commandTimeout = time.Minute

// A real Prometheus reads what 'kraftgo metrics' prints. While the cluster is sound, every query of
// the dashboard has a result, and no alert fires. The table alertFaults has a fault for each alert.
// When the metrics of a broker show this fault, the alert fires. No other alert fires then, except
// those in alertFault.others. The most urgent alerts also fire when brokers are killed.
func TestPrometheus(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	home := requireClient(t, "prometheus")
	f := startTestCluster(t, 3)
	f.generateActivity()
	faulty := startFaultyBrokers(t, f.controller())
	p := startPrometheus(t, home, f, faulty)

	t.Run("every query answers", func(t *testing.T) {
		for _, query := range dashboardQueries(t) {
			eventually(t, query+" has a result", func() error { return p.checkResult(query) })
		}
	})
	t.Run("a sound cluster has no alert", p.checkQuiet)
	t.Run("rules for Kafka have data and are silent", func(t *testing.T) {
		p.checkKafkaSeries(t)
		p.expectKafkaAlerts(t)
	})
	t.Run("each alert fires for its fault", func(t *testing.T) {
		for _, name := range p.alertNames {
			fault, ok := alertFaults[name]
			if !ok {
				t.Errorf("there is no fault for %s: add it to the table", name)
				continue
			}
			want := append([]string{name}, fault.others...)
			slices.Sort(want)
			eventually(t, "the expected alerts fire for the fault of "+name, func() error {
				firing := p.alerts(t)["kraftgo-"+name]
				got := slices.Sorted(maps.Keys(firing))
				if !slices.Equal(got, want) {
					return fmt.Errorf("alerts %v fire, want %v", got, want)
				}
				if text := firing[name]; !strings.Contains(text, fault.summaryPart) {
					return fmt.Errorf("the summary is %q, want that it names %q", text, fault.summaryPart)
				}
				return nil
			})
		}
	})
	t.Run("dead brokers", func(t *testing.T) {
		controller := f.controller()
		dead := f.others(controller)
		dead[0].kill()
		f.expectAlerts(p, "KraftgoBrokerDown", "KraftgoBrokerFenced", "KraftgoPartitionsOffline", "KraftgoPartitionsUnderReplicated", "KraftgoWritesRefused", "KraftgoVotersDown")
		p.expectKafkaAlerts(t, "BrokerMissing", "Offline", "UnderMinISR", "UnderMinISRCount", "UnderReplicated", "UnderReplicatedCount")
		// Each attempt to write is refused. The metrics have the counter of these errors only from
		// the first refusal on. So Prometheus sees the counter rise only with a later refusal, and
		// the test tries again until the alert fires.
		eventually(t, "KraftgoRequestsFail fires", func() error {
			_, _, _ = runCommand(t, commandTimeout, "x\n", binary(t), "produce", "strict", "-b", controller.clientAddr, "--timeout", "2s")
			if p.alerts(t)["kraftgo"]["KraftgoRequestsFail"] == "" {
				return errors.New("it does not fire")
			}
			return nil
		})
		dead[1].kill() // the last broker has no majority, and gives up being the controller
		f.expectAlerts(p, "KraftgoNoController")
		eventually(t, "the rule for Kafka fires too", func() error { return p.checkResult(`ALERTS{alertname="NoController"}`) })
	})
}

// checkQuiet checks that no alert fires for the healthy brokers, and that none has flapped since
// Prometheus started. An alert may have fired once, since a busy machine can really stall a broker.
func (p *prometheus) checkQuiet(t *testing.T) {
	eventually(t, "the brokers were scraped 8 times", func() error {
		return p.checkResult(`count_over_time(up{job="kraftgo"}[1h]) >= 8`)
	})
	p.awaitEvaluations(t, 2)
	for job, ignored := range map[string][]string{
		// How long the few writes took depends on the machine. The metrics without a fault cover that alert.
		"kraftgo":            append(alertsOfThisMachine(t), "KraftgoWritesSlow"),
		"kraftgo-" + noFault: nil,
	} {
		eventually(t, "no alert fires", func() error {
			firing := p.alerts(t)[job]
			for _, name := range ignored {
				delete(firing, name)
			}
			if len(firing) > 0 {
				return fmt.Errorf("alerts fire for the job %s: %v", job, firing)
			}
			return nil
		})
		for _, name := range p.alertNames {
			// The value of this series is the time at which the alert last began.
			query := fmt.Sprintf("changes(ALERTS_FOR_STATE{job=%q,alertname=%q}[1h]) > 0", job, name)
			// A scrape has only 2 s here, so on a busy machine a broker can seem down again and again.
			if name == "KraftgoBrokerDown" || name == "KraftgoNoController" {
				query += " unless on (job) min_over_time(up[1h]) == 0"
			}
			var flapping struct{ Result []any }
			if err := p.get("query?query="+url.QueryEscape(query), &flapping); err != nil {
				t.Fatal(err)
			}
			if len(flapping.Result) > 0 && !slices.Contains(ignored, name) {
				t.Errorf("%s has fired again after it had ended, want no flapping: %v", name, flapping.Result)
			}
		}
	}
}

// alertsOfThisMachine returns the alerts that may rightly fire for a sound cluster, because the disk
// with the temporary directories is almost full. Other programs change its free space meanwhile, so
// the limits here are a twentieth of the disk above those of the alerts.
func alertsOfThisMachine(t *testing.T) (names []string) {
	t.Helper()
	var s syscall.Statfs_t
	if err := syscall.Statfs(t.TempDir(), &s); err != nil {
		t.Fatal(err)
	}
	freeShare := float64(s.Bavail) / float64(s.Blocks)
	if freeShare < 0.55 {
		names = append(names, "KraftgoDiskFullSoon")
	}
	if freeShare < 0.2 {
		names = append(names, "KraftgoDiskFillsUp")
	}
	if freeShare < 0.1 {
		names = append(names, "KraftgoDiskFull")
	}
	return names
}

// generateActivity makes the cluster do a little of everything that the dashboard shows. Each
// broker has the only replica of a partition of the topic "single". The topic "strict" accepts no
// write with acks=all while a broker is away.
func (f *testCluster) generateActivity() {
	f.t.Helper()
	run := func(input string, words ...string) {
		f.t.Helper()
		if _, stderr, err := runCommand(f.t, commandTimeout, input, binary(f.t), append(words, "-b", strings.Join(clientAddrs(f.nodes), ","))...); err != nil {
			f.t.Fatalf("kraftgo %s: %v, %s", strings.Join(words, " "), err, stderr)
		}
	}
	run("", "topic", "create", "orders", "--partitions", "6", "--replicas", "3")
	run("", "topic", "create", "single", "--partitions", "3", "--replicas", "1")
	run("", "topic", "create", "strict", "--partitions", "3", "--replicas", "3", "--config", "min.insync.replicas=3")
	records := ""
	for i := range 100 { // enough for each partition to get some
		records += fmt.Sprintf("%d:x\n", i)
	}
	run(records, "produce", "orders", "--key-separator", ":")
	run("d\n", "produce", "orders", "--transactional-id", "x")
	run("", "consume", "orders", "--from", "start", "--until", "end", "--group", "g")
	run("", "consume", "orders", "--from", "start", "--count", "1", "--share", "workers")
	// The dashboard also shows errors.
	if _, _, err := runCommand(f.t, commandTimeout, "", binary(f.t), "topic", "describe", "nosuch", "-b", f.nodes[0].clientAddr); err == nil {
		f.t.Fatal("a topic that does not exist was described")
	}
}

// expectAlerts waits until all alerts with these names fire for the cluster.
func (f *testCluster) expectAlerts(p *prometheus, names ...string) {
	f.t.Helper()
	eventually(f.t, strings.Join(names, ", ")+" fire", func() error {
		firing := p.alerts(f.t)["kraftgo"]
		for _, name := range names {
			if firing[name] == "" {
				return fmt.Errorf("%s does not fire; these do: %v", name, firing)
			}
		}
		return nil
	})
}

// alertFault is how the metrics of a sound broker change when something is wrong.
type alertFault struct {
	pattern     string   // what changes; "": the broker does not answer
	replacement string   // COUNT stands for a number that rises with every scrape
	summaryPart string   // what the summary of the alert must name
	others      []string // the other alerts that fire for the same fault
}

// alertFaults has a fault for each alert.
var alertFaults = map[string]alertFault{
	"KraftgoBrokerDown":                {"", "", "127.0.0.1:", nil},
	"KraftgoNoController":              {`(activecontrollercount) 1`, "$1 0", "0 controllers", nil},
	"KraftgoPartitionsOffline":         {`(kraftgo_topic_offline_partitions{topic="orders"}) 0`, "$1 2", "2 partitions of topic orders", nil},
	"KraftgoWritesRefused":             {`(underminisrpartitioncount) 0`, "$1 2", "2 partitions led by 127.0.0.1:", nil},
	"KraftgoRecordsLost":               {`(uncleanleaderelections_total) 0`, "$1 COUNT", "kraftgo-KraftgoRecordsLost", nil},
	"KraftgoLogDirectoryOffline":       {`(offlinelogdirectorycount) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoPartitionsFaulty":          {`(kraftgo_partitions_faulty) 0`, "$1 3", "3 partitions on 127.0.0.1:", nil},
	"KraftgoDiskRefusesRecords":        {`(kraftgo_log_directory_full{.*}) 0`, "$1 1", "logs on 127.0.0.1:", nil},
	"KraftgoDiskFullSoon":              {`(kraftgo_log_directory_full_in_seconds{.*}) .*`, "$1 600", "logs on 127.0.0.1:", nil},
	"KraftgoDiskFull":                  {`(kraftgo_log_directory_free_bytes{.*}) .*`, "$1 1e6", "logs on 127.0.0.1:", []string{"KraftgoDiskFillsUp"}},
	"KraftgoDiskFillsUp":               {`(kraftgo_log_directory_free_bytes{.*}) .*\n((?:.*\n)*?kraftgo_log_directory_size_bytes{.*}) .*`, "$1 1e10\n$2 1e11", "logs on 127.0.0.1:", nil},
	"KraftgoBrokerFenced":              {`(kraftgo_broker_fenced{broker="2"}) 0`, "$1 1", "broker 2", nil},
	"KraftgoPartitionsUnderReplicated": {`(kraftgo_topic_under_replicated_partitions{topic="orders"}) 0`, "$1 2", "topic orders", nil},
	"KraftgoRequestsFail":              {`$`, `kafka_network_requestmetrics_errors_total{request="Produce",error="KAFKA_STORAGE_ERROR"} COUNT` + "\n", "KAFKA_STORAGE_ERROR", nil},
	"KraftgoWritesSlow":                {`(requestmetrics_totaltimems{quantile="0.99",request="Produce"}) .*`, "$1 4000", "4000 ms", nil},
	"KraftgoGroupBehind":               {`$`, `kraftgo_group_lag_seconds{consumergroup="slow",topic="orders"} 4000` + "\n", "group slow", nil},
	"KraftgoGroupNeverCommits":         {`$`, `kraftgo_group_uncommitted_records{consumergroup="stuck",topic="orders"} COUNT` + "\n", "group stuck", nil},
	"KraftgoStreamsGroupNotReady":      {`$`, `kraftgo_group_members{consumergroup="app",state="NotReady",type="streams"} 1` + "\n", "streams group app", nil},
	"KraftgoTransactionsHang":          {`(partitionswithlatetransactionscount) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoRecordsDamaged":            {`(kraftgo_log_damaged_ranges) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoCompactionFails":           {`(uncleanable_partitions_count|kraftgo_duty_failing{duty="compaction"}) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoBrokerSlow":                {`(?m)^(kraftgo_brokers_set_aside) 0`, "$1 1", "far slower", nil},
	"KraftgoDiskHangs":                 {`(?m)^(kraftgo_log_directories_hung) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoCertificateExpires":        {`$`, `kraftgo_certificate_expiry_timestamp_seconds{listener="SSL"} 864000` + "\n", "listener SSL", nil},
	"KraftgoCertificateRefused":        {`$`, `kraftgo_certificate_replacement_refused{listener="SSL"} 1` + "\n", "listener SSL", nil},
	"KraftgoClockFarOff":               {`(?m)^(kraftgo_clock_far_off) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoTimeNotAgreed":             {`(?m)^(kraftgo_clock_agreement_missing) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoDutyFailing":               {`(kraftgo_duty_failing{duty="compaction"}) 0`, "$1 1", "task compaction", nil},
	"KraftgoDutyOverdue":               {`(kraftgo_duty_overdue{duty="retention"}) 0`, "$1 1", "task retention", nil},
	"KraftgoMirrorStopped":             {`$`, `kraftgo_mirror_stopped_partitions{mirror="old"} 2` + "\n", "2 partitions of mirror old", nil},
	"KraftgoBackupFailing":             {`(?m)^(kraftgo_backup_failing) 0`, "$1 1", "no recent consistent point", nil},
	"KraftgoBrokerLacksBucket":         {`(?m)^(kraftgo_broker_condition{broker="2",condition="no-bucket"}) 0`, "$1 1", "broker 2", nil},
	"KraftgoTieringBehind":             {`(?m)^(kraftgo_tier_refusing_partitions) 0`, "$1 1", "keeps files of tiered topics", nil},
	"KraftgoMirrorFailing":             {`$`, `kraftgo_mirror_failures{mirror="old"} 1` + "\n", "mirror old", nil},
	"KraftgoMemoryFillsUp":             {`(?m)^(kraftgo_memory_near_bound\{kind="producers"\}) .*`, "$1 1", "producers", nil},
	"KraftgoConnectionsNearLimit":      {`(?m)^(kraftgo_connections_limit_used_ratio\{.*\}) .*`, "$1 0.9", "127.0.0.1:", nil},
	"KraftgoLogBlocked":                {`(?m)^(kraftgo_logging_delay_seconds) .*`, "$1 60", "127.0.0.1:", nil},
	"KraftgoMirrorBehind":              {`$`, `kraftgo_mirror_lag_seconds{mirror="old",topic="orders"} 4000` + "\n", "mirror old is 4000 s behind", nil},
	"KraftgoShareRecordsLost":          {`$`, `kraftgo_share_records_lost_total{group="slow",topic="orders"} COUNT` + "\n", "topic orders before share group slow", nil},
	"KraftgoShareGroupBehind":          {`$`, queueMetrics("dead", 0), "share group dead", nil},
	"KraftgoShareGroupBlocked":         {`$`, `kraftgo_share_partitions_with_problem{group="stuck",topic="orders"} 2` + "\n" + queueMetrics("patient", 5), "2 partitions of topic orders", nil},
	"KraftgoVotersMissing":             {`(?m)^(kraftgo_quorum_voters_missing) 0`, "$1 1", "lacks 1 voters", nil},
	"KraftgoVotersDown":                {`(?m)^(kraftgo_quorum_voters_down) 0`, "$1 1", "1 voters", nil},
	"KraftgoControllerStuck":           {`(?m)^(kraftgo_quorum_stuck) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoBrokerUncallable":          {`(?m)^(kraftgo_broker_condition{broker="2",condition="unreachable"}) 0`, "$1 1", "broker 2", nil},
	"KraftgoProtectionLost":            {`(?m)^(kraftgo_protection_lost) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoNoteUnreadable":            {`(?m)^(kraftgo_metadata_unreadable_notes) 0`, "$1 1", "1 notes", nil},
	"KraftgoFilesUsedUp":               {`(?m)^(kraftgo_file_descriptors_exhausted) 0`, "$1 1", "127.0.0.1:", nil},
	"KraftgoShareContentWithheld":      {`$`, `kraftgo_share_content_withheld{group="blind",topic="orders"} 1` + "\n", "topic orders", nil},
	"KraftgoBackupDamaged":             {`(?m)^(kraftgo_backup_damaged) 0`, "$1 1", "lost objects", nil},
	"KraftgoTierGivenUp":               {`(?m)^(kraftgo_tier_given_up_partitions) 0`, "$1 1", "1 partitions", nil},
	"KraftgoVersionsDiffer":            {`$`, `kraftgo_build_info{version="0.0",commit="0"} 1` + "\n", "2 versions", nil},
}

// queueMetrics returns the metrics of a share group with five old records, some of which wait for their retry.
func queueMetrics(group string, delayed int) (text string) {
	for name, value := range map[string]int{"oldest_record_age_seconds": 4000, "records_waiting": 5, "records_delayed": delayed} {
		text += fmt.Sprintf("kraftgo_share_%s{group=%q,topic=\"orders\"} %d\n", name, group, value)
	}
	return text
}

// noFault stands in place of an alert's name for the server whose metrics have no fault.
const noFault = "NoFault"

// soundMetrics returns the metrics of a broker as they would be on a sound machine: its disk is half
// empty, and writes are fast. Otherwise the alerts for the machine of the test would fire beside
// those for the faults.
func soundMetrics(t *testing.T, broker *process) string {
	t.Helper()
	metrics, err := getText(broker.adminAddr, "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	for pattern, value := range map[string]string{
		`kraftgo_log_directory_free_bytes{.*}`:                          "5e10",
		`kraftgo_log_directory_full_in_seconds{.*}`:                     "+Inf",
		`kraftgo_log_directory_size_bytes{.*}`:                          "1e11",
		`requestmetrics_totaltimems{quantile="0.99",request="Produce"}`: "5",
	} {
		metrics = regexp.MustCompile("("+pattern+") .*").ReplaceAllString(metrics, "$1 "+value)
	}
	return metrics
}

// seriesOfAlerts returns the lines of metrics whose names occur in the alerts. With all series of
// fifty faulty brokers, Prometheus would need a whole core.
func seriesOfAlerts(metrics, alerts string) string {
	var kept strings.Builder
	for line := range strings.Lines(metrics) {
		if end := strings.IndexAny(line, "{ "); end > 0 && line[0] != '#' && strings.Contains(alerts, line[:end]) {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

// startFaultyBrokers starts an HTTP server for each alert, and one for noFault. The server responds
// with the metrics of a sound broker, into which the alert's fault was put. The result has the
// address of each server, by the name of the alert.
func startFaultyBrokers(t *testing.T, sound *process) map[string]string {
	t.Helper()
	metrics := seriesOfAlerts(soundMetrics(t, sound), printedMetrics(t, "alerts"))
	texts := map[string]string{noFault: metrics} // "": the broker does not answer
	for name, fault := range alertFaults {
		texts[name] = ""
		if fault.pattern != "" {
			if texts[name] = regexp.MustCompile(fault.pattern).ReplaceAllString(metrics, fault.replacement); texts[name] == metrics {
				t.Fatalf("the metrics have nothing that matches %s, for %s", fault.pattern, name)
			}
		}
	}
	addresses := map[string]string{}
	for name, text := range texts {
		scrapes := atomic.Int64{}
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if text == "" {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			fmt.Fprint(w, strings.ReplaceAll(text, "COUNT", fmt.Sprint(scrapes.Add(1))))
		}))
		t.Cleanup(s.Close)
		addresses[name] = s.Listener.Addr().String()
	}
	return addresses
}

// printedMetrics returns what a subcommand of 'kraftgo metrics' prints.
func printedMetrics(t *testing.T, words ...string) string {
	t.Helper()
	stdout, stderr, err := runCommand(t, commandTimeout, "", binary(t), append([]string{"metrics"}, words...)...)
	if err != nil {
		t.Fatalf("kraftgo metrics %s: %v, %s", strings.Join(words, " "), err, stderr)
	}
	return string(stdout)
}

// prometheus is a running server of Prometheus.
type prometheus struct {
	address    string
	alertNames []string
}

// startPrometheus starts Prometheus with the configuration and the alerts that kraftgo prints.
// Prometheus also scrapes the faulty brokers, each in a job of its own: kraftgo- and the name of
// the alert. To save time, it scrapes every 2 s, and an alert fires as soon as its condition
// holds. The interval is also the timeout of a scrape, and a busy machine misses a shorter one.
func startPrometheus(t *testing.T, home string, f *testCluster, faulty map[string]string) *prometheus {
	t.Helper()
	dir := t.TempDir()
	alerts := printedMetrics(t, "alerts")
	writeFile(t, filepath.Join(dir, "kraftgo-alerts.yml"), alerts)
	config := writeFile(t, filepath.Join(dir, "prometheus.yml"), printedMetrics(t, "scrape", "-b", f.nodes[0].clientAddr))
	if stdout, stderr, err := runCommand(t, commandTimeout, "", filepath.Join(home, "usr/bin/promtool"), "check", "config", config); err != nil {
		t.Fatalf("promtool refuses what kraftgo prints: %v\n%s%s", err, stdout, stderr)
	}
	text := strings.ReplaceAll(printedMetrics(t, "scrape", "-b", f.nodes[0].clientAddr), "interval: 15s", "interval: 2s")
	for name, address := range faulty {
		text += fmt.Sprintf("  - job_name: kraftgo-%s\n    static_configs: [{targets: ['%s']}]\n", name, address)
	}
	writeFile(t, config, text+confluentJob(t, f))
	writeFile(t, filepath.Join(dir, "kraftgo-alerts.yml"), regexp.MustCompile(`for: \w+`).ReplaceAllString(alerts, "for: 0s")+kafkaRulesText(alerts))

	p := &prometheus{address: port.Reserve(t)}
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(alerts, -1) {
		p.alertNames = append(p.alertNames, m[1])
	}
	cmd := exec.Command(filepath.Join(home, "usr/bin/prometheus"), "--config.file", config, "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", p.address, "--log.level", "warn")
	cmd.Stderr = &tail{}
	launch.ForTest(t, "Prometheus", cmd)
	eventually(t, "Prometheus is ready", func() error {
		_, err := getText(p.address, "/-/ready")
		return err
	})
	return p
}

// get sends a request to the API of Prometheus, and decodes the data in the response.
func (p *prometheus) get(path string, data any) error {
	text, err := getText(p.address, "/api/v1/"+path)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), &struct {
		Data any `json:"data"`
	}{data})
}

// checkResult makes a query once. It returns an error if the query has no result that is a number.
func (p *prometheus) checkResult(query string) error {
	var data struct {
		Result []struct{ Value [2]any }
	}
	if err := p.get("query?query="+url.QueryEscape(query), &data); err != nil {
		return err
	}
	for _, r := range data.Result {
		if r.Value[1] != "NaN" {
			return nil
		}
	}
	return fmt.Errorf("the result is %v", data.Result)
}

// alerts returns the summaries of the alerts that fire, by job and name.
func (p *prometheus) alerts(t *testing.T) map[string]map[string]string {
	t.Helper()
	var data struct {
		Alerts []struct{ Labels, Annotations map[string]string }
	}
	if err := p.get("alerts", &data); err != nil {
		t.Fatal(err)
	}
	out := map[string]map[string]string{}
	for _, a := range data.Alerts {
		job := a.Labels["job"]
		if out[job] == nil {
			out[job] = map[string]string{}
		}
		out[job][a.Labels["alertname"]] = a.Annotations["summary"]
	}
	return out
}

// awaitEvaluations waits until all rules were evaluated n times from now on, without an error.
func (p *prometheus) awaitEvaluations(t *testing.T, n int) {
	t.Helper()
	last := ""
	// The first round finds an evaluation that may have ended before this call, so it does not
	// count.
	for range n + 1 {
		eventually(t, "the rules are evaluated", func() error {
			var data struct {
				Groups []struct {
					LastEvaluation string
					Rules          []struct{ Name, Health, LastError string }
				}
			}
			if err := p.get("rules", &data); err != nil {
				return err
			}
			if len(data.Groups) != 1 || len(data.Groups[0].Rules) != len(p.alertNames)+len(kafkaRules) || data.Groups[0].LastEvaluation == last {
				return fmt.Errorf("the groups are %+v", data.Groups)
			}
			for _, r := range data.Groups[0].Rules {
				if r.Health != "ok" {
					return fmt.Errorf("%s is %s: %s", r.Name, r.Health, r.LastError)
				}
			}
			last = data.Groups[0].LastEvaluation
			return nil
		})
	}
}

// dashboardQueries returns the queries of the dashboard, with values for its variables.
func dashboardQueries(t *testing.T) (queries []string) {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(printedMetrics(t, "dashboard")), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, strings.NewReplacer("$job", "kraftgo", "$__rate_interval", "10s").Replace(target.Expr))
		}
	}
	if len(queries) < 30 {
		t.Fatalf("the dashboard has %d queries, want at least 30", len(queries))
	}
	return queries
}
