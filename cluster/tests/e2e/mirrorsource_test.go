package e2e

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/tests/support/tcpproxy"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// kafkaSource is a cluster of three brokers of Apache Kafka with an authorizer, which a mirror
// copies. It runs Kafka 4.4, or with MIRROR_KAFKA=2.8 that version with ZooKeeper.
//
// Applications and the mirror have a listener each, with SASL_SSL. The mirror reaches its listener
// through links that the test can cut. The test itself uses the plain listener between the brokers,
// where it is a superuser.
type kafkaSource struct {
	t         *testing.T
	isOld     bool // Kafka 2.8
	classPath string
	files     []string // the properties of each broker
	brokers   []*javaProcess
	links     []*tcpproxy.Proxy
	// servers and mirrorServers are the addresses for applications and for the mirror.
	servers, mirrorServers []string
	client                 *kgo.Client
	admin                  *kadm.Client
}

const kafkaSourceSettings = `inter.broker.listener.name=INTERNAL
listener.security.protocol.map=INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_SSL,MIRROR:SASL_SSL
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.clients.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.mirror.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
ssl.keystore.type=PEM
super.users=User:ANONYMOUS
auto.create.topics.enable=false
default.replication.factor=3
min.insync.replicas=2
offsets.topic.num.partitions=5
transaction.state.log.num.partitions=5
transaction.max.timeout.ms=86400000
group.initial.rebalance.delay.ms=0
log.retention.hours=720
log.cleaner.backoff.ms=1000
log.cleaner.dedupe.buffer.size=8000000
`

// startKafkaSource starts the cluster. The parameter keys has the brokers' key and certificate in PEM,
// and settings has further settings, each as KEY=VALUE.
func startKafkaSource(t *testing.T, keys string, settings ...string) *kafkaSource {
	k := &kafkaSource{t: t, isOld: os.Getenv("MIRROR_KAFKA") == "2.8", brokers: make([]*javaProcess, 3)}
	dir := t.TempDir()
	common := kafkaSourceSettings + config.FormatProperty("ssl.keystore.key", keys) + config.FormatProperty("ssl.keystore.certificate.chain", keys)
	for _, s := range settings {
		common += s + "\n"
	}
	controllers := []string{port.Reserve(t), port.Reserve(t), port.Reserve(t)}
	if k.isOld {
		k.classPath = filepath.Join(requireClient(t, "kafka28", "java"), "jars", "*")
		zooKeeper := port.Reserve(t)
		host, number, _ := net.SplitHostPort(zooKeeper)
		startJava(t, "ZooKeeper", k.classPath, "org.apache.zookeeper.server.ZooKeeperServerMain", writeFile(t, dir+"/zookeeper.properties",
			fmt.Sprintf("dataDir=%s/zookeeper\nclientPortAddress=%s\nclientPort=%s\nadmin.enableServer=false\n", dir, host, number)))
		common += "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nzookeeper.session.timeout.ms=9000\nzookeeper.connection.timeout.ms=60000\nzookeeper.connect=" + zooKeeper + "\n"
	} else {
		requireClient(t, "tools", "java")
		k.classPath = filepath.Join(clientsHome(t), "peer", "server", "*")
		common += "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n" +
			fmt.Sprintf("controller.quorum.voters=1@%s,2@%s,3@%s\n", controllers[0], controllers[1], controllers[2])
	}
	var internal []string
	for i := range k.brokers {
		internal, k.servers = append(internal, port.Reserve(t)), append(k.servers, port.Reserve(t))
		l := tcpproxy.Start(t, port.Reserve(t), tcpproxy.Options{})
		k.links, k.mirrorServers = append(k.links, l), append(k.mirrorServers, l.Address)
		first, last := fmt.Sprintf("INTERNAL://%s,CLIENTS://%s,MIRROR://", internal[i], k.servers[i]), ",CONTROLLER://"+controllers[i]
		if k.isOld {
			last = ""
		}
		k.files = append(k.files, writeFile(t, fmt.Sprintf("%s/%d.properties", dir, i+1), common+
			fmt.Sprintf("broker.id=%d\nlog.dirs=%s/data%[1]d\nlisteners=%[3]s\nadvertised.listeners=%s\n", i+1, dir, first+l.Target+last, first+l.Address)))
		if !k.isOld {
			if out, err := javaProgram(k.classPath, "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c", k.files[i]).CombinedOutput(); err != nil {
				t.Fatalf("format: %v\n%s", err, out)
			}
		}
		k.start(i)
	}
	k.client = newMirrorClient(t, clientConfig{address: strings.Join(internal, ","), protocol: "PLAINTEXT"})
	k.admin = kadm.NewClient(k.client)
	k.waitUntilInSync()
	return k
}

func (k *kafkaSource) start(i int) {
	if k.isOld && k.brokers[i] != nil { // else the new broker exits
		eventually(k.t, "ZooKeeper has ended the session of the killed broker", func() error { return k.checkBrokerCount(2) })
	}
	// With only the first tier of the compiler, Java does not use the processor's instructions for TLS.
	k.brokers[i] = startJava(k.t, fmt.Sprint("Kafka's broker ", i+1), k.classPath, "-Xmx768m", "-XX:TieredStopAtLevel=4", "kafka.Kafka", k.files[i])
}

func (k *kafkaSource) checkBrokerCount(want int) error {
	// kadm would answer from its cache.
	m, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(k.t.Context(), k.client)
	if err == nil && len(m.Brokers) != want {
		err = fmt.Errorf("%d brokers, want %d", len(m.Brokers), want)
	}
	return err
}

// waitUntilInSync waits until all brokers respond, and all replicas are in sync. A broker that
// was killed reads its logs again before it listens, which takes minutes on a small machine.
func (k *kafkaSource) waitUntilInSync() {
	eventuallyWithin(k.t, 10*time.Minute, "Kafka's brokers are in sync", func() error {
		for _, server := range k.servers {
			c, err := net.DialTimeout("tcp", server, time.Second)
			if err != nil {
				return err
			}
			c.Close()
		}
		m, err := k.admin.Metadata(k.t.Context())
		err = errors.Join(err, k.checkBrokerCount(3))
		m.Topics.EachPartition(func(p kadm.PartitionDetail) {
			if len(p.ISR) != 3 {
				err = fmt.Errorf("the ISR of %s/%d is %v", p.Topic, p.Partition, p.ISR)
			}
		})
		if err != nil {
			pauseFor(k.t, 500*time.Millisecond) // the brokers need the processor
		}
		return err
	})
}

// newMirrorClient returns a client that is closed when the test ends.
func newMirrorClient(t *testing.T, to clientConfig) *kgo.Client {
	c, err := kgo.NewClient(append(kgoOptions(t, to), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(250*time.Millisecond), kgo.RequestTimeoutOverhead(30*time.Second))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}
