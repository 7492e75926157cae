package protocol

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// A new setting must be one that can be changed while brokers run, or be listed here.
func TestOnlySettingsOfOneNodeAndOfSecurityNeedARestart(t *testing.T) {
	fixed := strings.Fields(`data.dir broker.id node.id broker.rack listeners advertised.listeners internal.listener internal.advertised.listener
		gossip.listener gossip.advertised.listener admin.listener cluster.seeds cluster.migrate cluster.secret.file log.dirs log.dir log.format log.wal.bytes
		log.flush.scheduler.interval.ms queued.max.request.bytes cluster.disk.hang.ms broker.session.timeout.ms broker.heartbeat.interval.ms
		listener.security.protocol.map admin.security.protocol cluster.acls authorizer.class.name super.users allow.everyone.if.no.acl.found
		connections.max.reauth.ms connection.failed.authentication.delay.ms advertised.domain proxy.protocol.addresses cluster.secret
		cluster.admin.password cluster.admin.password.file cluster.authority.certificate.file cluster.authority.key.file cluster.certificate.hosts
		cluster.pod.name cluster.pod.uid cluster.pod.listener cluster.replication.bucket.url cluster.bucket.url cluster.bucket.key.file cluster.bucket.window.ms
		cluster.bucket.interval.ms cluster.restore.url cluster.restore.time cluster.restore.point cluster.restore.nodes
		cluster.restore.topics cluster.restore.exclude.topics cluster.restore.skip.damage
		cluster.restore.take.over registry.listener registry.password.login.enable registry.security.protocol telemetry.max.bytes`)
	for _, k := range config.All(config.Broker) {
		family, _, _ := strings.Cut(k.Name, ".")
		wantFixed := slices.Contains(fixed, k.Name) || slices.Contains([]string{"ssl", "sasl", "delegation", "audit", "config", "console"}, family)
		if isFixed := k.Dynamic == config.ReadOnly; k.Support == config.InForce && isFixed != wantFixed {
			t.Errorf("%s needs a restart: %v, want %v", k.Name, isFixed, wantFixed)
		}
	}
}

func TestSettingsTakeEffectWhileBrokersRun(t *testing.T) {
	t.Parallel()
	ctx, level := nodetest.Context(t), new(slog.LevelVar)
	node := kraftgotest.Start(t, map[string]string{"log.retention.ms": "-1"}, func(c *cluster.Config) { c.LogLevel = level })
	client := nodetest.ManualClient(t, []string{node.Client()})
	admin := kadm.NewClient(client)

	nodetest.SetForAll(t, node, "num.partitions=2", "log.level=debug", "offset.metadata.max.bytes=3", "group.max.session.timeout.ms=7000")
	if r, err := admin.CreateTopic(ctx, -1, -1, map[string]*string{"segment.ms": new("1")}, "t"); err != nil || r.NumPartitions != 2 {
		t.Fatalf("a default topic has %d partitions (%v), want 2", r.NumPartitions, err)
	}
	if level.Level() != slog.LevelDebug {
		t.Errorf("the log level is %v, want DEBUG", level.Level())
	}
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "t", LeaderEpoch: -1, Metadata: "long"})
	if err := admin.CommitAllOffsets(ctx, "g", offsets); !errors.Is(err, kerr.OffsetMetadataTooLarge) {
		t.Errorf("a commit with long metadata: %v, want OFFSET_METADATA_TOO_LARGE", err)
	}
	join := &kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 8000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}
	if r, err := join.RequestWith(ctx, client); err != nil || r.ErrorCode != kerr.InvalidSessionTimeout.Code {
		t.Errorf("a join with a long session: %+v, %v; want INVALID_SESSION_TIMEOUT", r, err)
	}

	// Hours that are set now override milliseconds of the start, and the check comes sooner.
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-48 * time.Hour)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	nodetest.SetForAll(t, node, "log.retention.hours=24", "log.retention.check.interval.ms=100")
	wait.Until(t, "the old record is deleted", func() bool {
		starts, err := admin.ListStartOffsets(ctx, "t")
		return err == nil && starts["t"][0].Offset == 1
	})

	idle, err := net.Dial("tcp", node.Client())
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	nodetest.SetForAll(t, node, "connections.max.idle.ms=1000")
	if err := idle.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := idle.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("a read of an idle connection: %v, want it closed", err)
	}
}

// Health warns of brokers that differ, and its advice ends the warning. The number of voters and
// the timings of replication change while the brokers run.
func TestBrokersThatDiffer(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	ctx := nodetest.Context(t)
	first := kraftgotest.Start(t, map[string]string{"cluster.voters": "1"})
	first.Join(nil)
	first.Join(map[string]string{"log.retention.ms": "3600000"})
	client := nodetest.ManualClient(t, []string{first.Client()})
	operator := operate.NewClient(client)
	warning := func() (found operate.Problem, isHealthy bool) {
		h, err := health.Get(ctx, operator)
		if i := slices.IndexFunc(h.Notes, func(p operate.Problem) bool { return p.Kind == operate.ProtectionDiffers }); i >= 0 {
			found = h.Notes[i]
		}
		return found, err == nil && h.Healthy()
	}
	wait.Until(t, "health warns of the retention", func() bool {
		p, _ := warning()
		return p.Severity == operate.Warning && strings.Contains(p.Why, `log.retention.ms="3600000" on 3`)
	})
	nodetest.SetForAll(t, first, "log.retention.hours=24", "cluster.voters=3", "replica.lag.time.max.ms=5000", "replica.fetch.max.bytes=100")
	wait.Until(t, "the warning is gone, and three brokers vote", func() bool {
		p, isHealthy := warning()
		return p.Kind == "" && isHealthy
	})
}
