package check

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// threeVoters returns a cluster of three brokers that all vote, and a topic with a replica on
// each of them.
func threeVoters() operate.Survey {
	s := operate.Survey{ListsFenced: true, Quorum: operate.Quorum{Leader: 1}}
	for id := int32(1); id <= 3; id++ {
		s.Brokers = append(s.Brokers, &operate.Broker{ID: id, Host: "host", Port: 9000 + id, State: operate.StateAlive})
		s.Quorum.Replicas = append(s.Quorum.Replicas, operate.QuorumReplica{Node: id, Role: operate.RoleVoter})
	}
	s.Quorum.Replicas[0].Role = operate.RoleLeader
	p := kadm.PartitionDetail{Topic: "t", Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}}
	s.Topics = kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{0: p}}}
	return s
}

// soundCluster returns the observations of three brokers of kraftgo, on machines and racks of their
// own, with good settings and measurements.
func soundCluster() *Observations {
	o := &Observations{Survey: threeVoters(), TopicSettings: map[string]map[string]string{}, BrokerSettings: map[int32]map[string]string{}}
	o.Features = operate.Features{Features: []*operate.Feature{{Name: operate.LevelFeature, Finalized: 2, Max: 2}}}
	o.TopicSettings["t"] = map[string]string{
		"min.insync.replicas": "2", "cleanup.policy": "delete", "retention.ms": "604800000", "retention.bytes": "-1", "segment.ms": "604800000",
		"segment.bytes": "1073741824", "max.message.bytes": "1048588", "unclean.leader.election.enable": "false",
	}
	for i, b := range o.Brokers {
		b.Host, b.Rack = fmt.Sprintf("host%d", b.ID), fmt.Sprintf("rack%d", b.ID)
		o.BrokerSettings[b.ID] = map[string]string{
			"replica.selector.class": "any", "replica.lag.time.max.ms": "30000", "replica.fetch.wait.max.ms": "500", "default.replication.factor": "3", "min.insync.replicas": "2", "socket.request.max.bytes": "104857600",
		}
		o.Nodes = append(o.Nodes, NodeReport{Broker: b.ID, ClockOffset: time.Duration(i) * time.Millisecond, ClockUncertainty: time.Millisecond, Report: measure.Report{
			Directories: []measure.Directory{{Path: "/data", FreeBytes: 50e9, TotalBytes: 100e9, Syncs: 100, MedianSyncMicros: 300, SlowSyncMicros: 2000, BytesPerSecond: 300e6}},
			Host:        measure.Process{OpenFiles: 100, MaxOpenFiles: 100_000, MaxMemoryBytes: 4 << 30},
			Peers:       []measure.Peer{{Broker: b.ID%3 + 1, Address: "host:9093", RoundTripMicros: 200, BytesPerSecond: 500e6}},
		}})
	}
	return o
}

// Each fault in the settings, or in what the nodes have measured, is a finding with its severity
// and its fix. A sound cluster has none.
func TestCheckNamesEachFault(t *testing.T) {
	topic := func(name, value string) func(*Observations) {
		return func(o *Observations) { o.TopicSettings["t"][name] = value }
	}
	brokers := func(name, value string) func(*Observations) {
		return func(o *Observations) {
			for _, settings := range o.BrokerSettings {
				settings[name] = value
			}
		}
	}
	replicas := func(ids ...int32) func(*Observations) {
		return func(o *Observations) {
			o.Topics["t"].Partitions[0] = kadm.PartitionDetail{Topic: "t", Leader: ids[0], Replicas: ids, ISR: ids}
		}
	}
	disk := func(change func(*measure.Directory)) func(*Observations) {
		return func(o *Observations) { change(&o.Nodes[1].Directories[0]) }
	}
	for want, change := range map[string]func(*Observations){ // want is SEVERITY KIND: TEXT; FIX, and "..." stands for any text
		"warning min-isr-too-high: ...topic t...'kraftgo config set topic t min.insync.replicas=2'...": topic("min.insync.replicas", "4"),
		"warning min-isr-equals-replicas: ...topic t...min.insync.replicas=2'":                         topic("min.insync.replicas", "3"),
		"note min-isr-one: ...topic t...min.insync.replicas=2'":                                        topic("min.insync.replicas", "1"),
		"warning single-replica: ...topic t...":                                                        replicas(1),
		"warning retention-below-segment-time: ...topic t...segment.ms=900000'":                        topic("retention.ms", "3600000"),
		"warning retention-below-segment-size: ...topic t...segment.bytes=2500000'":                    topic("retention.bytes", "10000000"),
		"warning message-above-segment: ...topic t...segment.bytes=67109632'":                          topic("segment.bytes", "1000000"),
		"warning message-above-request: ...topic t...max.message.bytes=1048588'...":                    brokers("socket.request.max.bytes", "1000000"),
		"note message-above-producer: ...topic t...max.request.size=5000000...":                        topic("max.message.bytes", "5000000"),
		"warning unclean-elections: ...topic t...unclean.leader.election.enable=false'":                topic("unclean.leader.election.enable", "true"),
		"warning producer-above-message: ...topic t...max.message.bytes=9000000'...":                   func(o *Observations) { o.ClientProperties = map[string]string{"max.request.size": "9000000"} },
		"critical lag-below-wait: ...replica.lag.time.max.ms=30000...":                                 brokers("replica.lag.time.max.ms", "500"),
		"warning default-min-isr-too-high: ...'kraftgo config set brokers min.insync.replicas=2'":      brokers("min.insync.replicas", "4"),
		"note tiering-without-bucket: ...--bucket...":                                                  brokers("cluster.tiering.new.topics", "true"),
		"note default-single-replica: ...": func(o *Observations) {
			brokers("default.replication.factor", "1")(o)
			brokers("min.insync.replicas", "1")(o)
		},
		"warning settings-differ: ...num.partitions...'kraftgo config diff broker 1 broker 2'...": func(o *Observations) { o.BrokerSettings[2]["num.partitions"] = "7" },
		"critical internal-replicas-too-many: ...__consumer_offsets...": func(o *Observations) {
			o.Features = operate.Features{}
			brokers("offsets.topic.replication.factor", "5")(o)
		},
		"critical default-replicas-too-many: ...":                                                                 func(o *Observations) { o.Features = operate.Features{}; brokers("default.replication.factor", "5")(o) },
		"warning rack-missing: ...have none: 2...--rack...":                                                       func(o *Observations) { o.Brokers[1].Rack = "" },
		"warning rack-shared: 1 partition...t-0...'kraftgo reassign plan --racks...":                              func(o *Observations) { o.Brokers[1].Rack = "rack1"; replicas(1, 2)(o) },
		"note follower-fetching-off: ...RackAwareReplicaSelector...client.rack":                                   brokers("replica.selector.class", ""),
		"warning settings-differ: ...cluster.replication.bucket.url...":                                           func(o *Observations) { o.BrokerSettings[2]["cluster.replication.bucket.url"] = "s3://b" },
		"note shared-host: the brokers 1,2 are on one machine...":                                                 func(o *Observations) { o.Brokers[1].Host = "host1" },
		"note even-voters: 2 nodes...":                                                                            func(o *Observations) { o.Brokers, o.Quorum.Replicas = o.Brokers[:2], o.Quorum.Replicas[:2] },
		"warning not-well: ...'kraftgo cluster health'...":                                                        func(o *Observations) { o.Brokers[1].State = operate.StateFenced },
		"warning settings-hidden: not checked: the settings of topic t...":                                        func(o *Observations) { delete(o.TopicSettings, "t") },
		"warning settings-hidden: not checked: the settings of the brokers 2...":                                  func(o *Observations) { delete(o.BrokerSettings, 2) },
		"note not-measured: ...the brokers 3...--data DIR...":                                                     func(o *Observations) { o.Nodes = o.Nodes[:2] },
		"warning slow-syncs: ...(broker 2) is slow: half of the syncs take longer than 12 ms...":                  disk(func(d *measure.Directory) { d.MedianSyncMicros = 12_000 }),
		"warning slow-disk: ...writes only 5 MB a second...":                                                      disk(func(d *measure.Directory) { d.BytesPerSecond = 5e6 }),
		"warning disk-almost-full: ...5 GB left of 100 GB...":                                                     disk(func(d *measure.Directory) { d.FreeBytes = 5e9 }),
		"critical disk-almost-full: ...30 MB left of 100 GB...":                                                   disk(func(d *measure.Directory) { *d = measure.Directory{Path: "/data", FreeBytes: 30e6, TotalBytes: 100e9} }),
		"critical disk-not-usable: ...":                                                                           disk(func(d *measure.Directory) { d.Error = "input/output error" }),
		"warning records-in-memory: ...":                                                                          disk(func(d *measure.Directory) { d.UnsuitableFileSystem = "tmpfs" }),
		"warning network-file-system: ...":                                                                        disk(func(d *measure.Directory) { d.UnsuitableFileSystem = "nfs" }),
		"critical files-almost-used-up: broker 1...LimitNOFILE...":                                                func(o *Observations) { o.Nodes[0].Host.OpenFiles = 90_000 },
		"warning few-files: broker 1...1024...":                                                                   func(o *Observations) { o.Nodes[0].Host.MaxOpenFiles = 1024 },
		"note little-memory: broker 1...":                                                                         func(o *Observations) { o.Nodes[0].Host.MaxMemoryBytes = 256 << 20 },
		"warning swapped: 5 MB...broker 1...":                                                                     func(o *Observations) { o.Nodes[0].Host.SwappedBytes = 5e6 },
		"critical peer-not-reached: broker 3 does not reach broker 1 at host:9093...":                             func(o *Observations) { o.Nodes[2].Peers[0].Error = "refused" },
		"warning long-round-trip: ...from broker 3 to broker 1...50 ms...":                                        func(o *Observations) { o.Nodes[2].Peers[0].RoundTripMicros = 50_000 },
		"warning slow-network: ...from broker 3 to broker 1...":                                                   func(o *Observations) { o.Nodes[2].Peers[0].BytesPerSecond = 1e6 },
		"warning clock-differs: the clock of broker 2 differs from that of other brokers by 3 s...timedatectl...": func(o *Observations) { o.Nodes[1].ClockOffset = -3 * time.Second },
		"note own-clock-differs: ...": func(o *Observations) {
			for i := range o.Nodes {
				o.Nodes[i].ClockOffset = time.Minute
			}
		},
	} {
		o := soundCluster()
		if found := o.Assess(); len(found) > 0 {
			t.Fatalf("a sound cluster has findings: %+v", found)
		}
		change(o)
		var got []string
		for _, p := range o.Assess() {
			got = append(got, fmt.Sprintf("%s %s: %s; %s", p.Severity, p.Kind, p.Text, p.Next))
			if p.Next == "" {
				t.Errorf("%s has no fix", p.Text)
			}
		}
		parts := strings.Split(want, "...")
		for i, part := range parts {
			parts[i] = regexp.QuoteMeta(part)
		}
		if !slices.ContainsFunc(got, regexp.MustCompile("^"+strings.Join(parts, ".*")+"$").MatchString) {
			t.Errorf("want\n%s\ngot\n%s", want, strings.Join(got, "\n"))
		}
	}
}

// The worst finding comes first.
func TestFindingsAreSorted(t *testing.T) {
	o := soundCluster()
	o.Brokers[1].Host = "host1"
	o.TopicSettings["t"]["unclean.leader.election.enable"] = "true"
	o.Nodes[2].Peers[0].Error = "refused"
	var got []operate.Severity
	for _, p := range o.Assess() {
		got = append(got, p.Severity)
	}
	if want := []operate.Severity{operate.Critical, operate.Warning, operate.Note}; !slices.Equal(got, want) {
		t.Errorf("got the severities %v, want %v", got, want)
	}
}

// Durations are printed with at most three digits, or as whole numbers, and never with an exponent.
func TestFormatDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		250 * time.Microsecond: "0.25 ms", 999600 * time.Microsecond: "1000 ms", 3140 * time.Millisecond: "3.14 s", time.Hour: "3600 s", -2 * time.Hour: "-7200 s",
	} {
		if got := operate.FormatDuration(d); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
}

func TestEachSettingThatMustBeEqualExistsAndIsCompared(t *testing.T) {
	for _, name := range append([]string{config.BucketInterval, "broker.session.timeout.ms", "sasl.enabled.mechanisms"}, equalSettings...) {
		if config.Lookup(config.Broker, name) == nil {
			t.Errorf("%s is no setting of a broker", name)
		}
		var f findings
		f.assessBrokers(&Observations{BrokerSettings: map[int32]map[string]string{1: {name: "1"}, 2: {name: "2"}}})
		if !slices.ContainsFunc(f, func(p operate.Problem) bool { return p.Kind == "settings-differ" }) {
			t.Errorf("different values of %s give %v, want a finding", name, f)
		}
	}
}
