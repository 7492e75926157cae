package e2e

import (
	"bytes"
	"context"
	bigendian "encoding/binary" // this package has a function with the name binary
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// javaProcess is a Java program that runs until the test ends, or until end is called.
type javaProcess struct {
	t      *testing.T
	name   string
	child  *launch.Process
	output *tail
}

// javaProgram returns a command that runs a main class with the given class path. args has the
// class and its arguments.
func javaProgram(path string, args ...string) *exec.Cmd {
	return exec.Command("java", append([]string{
		"-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", path,
	}, args...)...)
}

// connectProperties returns the properties of a worker of Connect that serves REST at an address.
func connectProperties(servers, address string) string {
	return `
bootstrap.servers=` + servers + `
group.id=connect
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
offset.storage.topic=connect-offsets
config.storage.topic=connect-configs
status.storage.topic=connect-status
offset.storage.replication.factor=3
config.storage.replication.factor=3
status.storage.replication.factor=3
listeners=http://` + address + "\n"
}

// startJava starts a main class with the given class path. args has the class and its arguments.
func startJava(t *testing.T, name, path string, args ...string) *javaProcess {
	t.Helper()
	cmd := javaProgram(path, args...)
	output := &tail{}
	cmd.Stdout, cmd.Stderr = output, output
	return &javaProcess{t: t, name: name, child: launch.ForTest(t, name, cmd), output: output}
}

// end sends a signal to the program, and waits until it has ended.
func (p *javaProcess) end(s syscall.Signal) {
	p.t.Helper()
	if err := p.child.Stop(s, time.Minute); err != nil {
		p.t.Fatalf("end %s with signal %d: %v", p.name, s, err)
	}
}

// errorLine matches the lines in which Kafka's programs log an error, each with the next line,
// which may have an exception.
var errorLine = regexp.MustCompile(`(?m)^.* ERROR .*\n.*$`)

// check checks that the program still runs, and that it has logged no errors. One error is allowed:
// Connect logs a RetriableCommitFailedException when it commits offsets while the group's
// coordinator moves to another broker. This is harmless, because Connect commits these offsets
// again later.
func (p *javaProcess) check() {
	p.t.Helper()
	select {
	case <-p.child.Exited:
		p.t.Errorf("%s has ended, want it to run until the test ends it", p.name)
	default:
	}
	errs := errorLine.FindAllString(p.output.String(), -1)
	errs = slices.DeleteFunc(errs, func(e string) bool { return strings.Contains(e, "RetriableCommitFailedException") })
	if len(errs) > 0 {
		p.t.Errorf("%s logs %d errors, want none:\n%s", p.name, len(errs), strings.Join(errs, "\n"))
	}
}

// eventually calls attempt again and again until it returns nil. After 2 minutes the test fails
// with the last error. The failure also shows the text what, which describes the condition.
func eventually(t *testing.T, what string, attempt func() error) {
	t.Helper()
	eventuallyWithin(t, 2*time.Minute, what, attempt)
}

// eventuallyWithin is eventually with another time limit.
func eventuallyWithin(t *testing.T, limit time.Duration, what string, attempt func() error) {
	t.Helper()
	var err error
	for end := time.Now().Add(limit); time.Now().Before(end); pauseFor(t, 20*time.Millisecond) {
		if err = attempt(); err == nil {
			return
		}
	}
	t.Fatalf("after %v, still not: %s: %v", limit, what, err)
}

// writeFile writes a file, and returns its name.
func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// configureConnector creates a connector through the REST API of a Connect worker, or changes its
// configuration. config is in JSON.
func configureConnector(t *testing.T, restAddress, name, config string) {
	t.Helper()
	eventually(t, "the connector "+name+" is configured", func() error {
		_, err := callHTTP(http.MethodPut, restAddress, "/connectors/"+name+"/config", config)
		return err
	})
}

// restartInTurn restarts the nodes one after the other, as an operator does. Before it stops the
// next node, it waits until /readyz of the restarted node returns 200.
func (f *testCluster) restartInTurn() {
	f.t.Helper()
	for _, p := range f.nodes {
		p.stop()
		p.restart()
		p.waitUntilReady(f.t)
	}
}

// waitUntilReady waits until /readyz returns 200: then the next broker may be stopped.
func (p *process) waitUntilReady(t *testing.T) {
	t.Helper()
	eventually(t, fmt.Sprintf("/readyz of broker %d returns 200", p.brokerID), func() error {
		_, err := getText(p.adminAddr, "/readyz")
		return err
	})
}

// getText returns the body of an HTTP response, or an error if its status is not 200.
func getText(address, path string) (string, error) {
	return callHTTP(http.MethodGet, address, path, "")
}

// callHTTP sends a request, whose body is JSON or empty. It returns the body of the response, or an
// error if its status is not 200 or 201.
func callHTTP(method, address, path, body string) (string, error) {
	r, err := http.NewRequest(method, "http://"+address+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK && response.StatusCode != http.StatusCreated {
		err = fmt.Errorf("%s %s: status %d: %s", method, path, response.StatusCode, b)
	}
	return string(b), err
}

// settingOf returns the value of a topic's setting, as a node describes it. It returns an error if
// there is no such topic.
func settingOf(p *process, topic, name string) (string, error) {
	return withClient(p, func(ctx context.Context, c *kgo.Client) (string, error) {
		all, err := kadm.NewClient(c).DescribeTopicConfigs(ctx, topic)
		if err != nil {
			return "", err
		}
		for _, s := range all[0].Configs {
			if s.Key == name {
				return s.MaybeValue(), nil
			}
		}
		return "", all[0].Err
	})
}

// Three programs of Kafka run while the three nodes are restarted one after the other. Kafka
// Streams counts values, and Connect copies a file through a topic. MirrorMaker 2 copies the topic
// lines with its settings to another cluster, and the topic orders from that cluster to this one.
// All three programs start while one of the three nodes is down. They can create topics with three
// replicas nevertheless. No record is lost, and none of the programs logs an error. The cluster has the manual's topic policy.
func TestClientKafkaStreamsConnectAndMirrorMaker(t *testing.T) {
	tier.Second(t)
	path := compileJava(t, "connect", "Counts.java")
	f, other, dir := startTestCluster(t, 3, examplePolicy(t)...), startNode(t), t.TempDir()
	var servers []string
	for _, p := range f.nodes {
		servers = append(servers, p.clientAddr)
	}
	all := strings.Join(servers, ",")
	c, err := kgo.NewClient(kgo.SeedBrokers(servers...))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin, ctx := kadm.NewClient(c), t.Context()
	two := kadm.StringPtr("2")
	if r, err := admin.CreateTopics(ctx, 3, 3, map[string]*string{"min.insync.replicas": two, "retention.ms": kadm.StringPtr("86400000")}, "lines", "counts", "file"); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	if _, err := withClient(other, func(ctx context.Context, c *kgo.Client) (kadm.CreateTopicResponse, error) {
		return kadm.NewClient(c).CreateTopic(ctx, 1, 1, map[string]*string{"retention.ms": kadm.StringPtr("7200000")}, "orders")
	}); err != nil {
		t.Fatal(err)
	}

	f.nodes[2].stop()
	streams := startJava(t, "Streams", path, "Counts", all, dir+"/state")
	restAddress := port.Reserve(t)
	worker := startJava(t, "Connect", path, "org.apache.kafka.connect.cli.ConnectDistributed", writeFile(t, dir+"/connect.properties", connectProperties(all, restAddress)+"offset.flush.interval.ms=1000\n"))
	mirror := startJava(t, "MirrorMaker", path, "org.apache.kafka.connect.mirror.MirrorMaker", writeFile(t, dir+"/mm2.properties", `
clusters=one,two
one.bootstrap.servers=`+all+`
two.bootstrap.servers=`+other.clientAddr+`
one->two.enabled=true
one->two.topics=lines
one->two.replication.factor=1
two->one.enabled=true
two->one.topics=orders
two->one.replication.factor=3
refresh.topics.interval.seconds=5
sync.topic.configs.interval.seconds=5
offset-syncs.topic.replication.factor=-1
heartbeats.topic.replication.factor=-1
checkpoints.topic.replication.factor=-1
one.offset.storage.replication.factor=3
one.config.storage.replication.factor=3
one.status.storage.replication.factor=3
two.offset.storage.replication.factor=1
two.config.storage.replication.factor=1
two.status.storage.replication.factor=1
`))

	from, to := writeFile(t, dir+"/from.txt", ""), dir+"/to.txt"
	configureConnector(t, restAddress, "from", `{"connector.class":"org.apache.kafka.connect.file.FileStreamSourceConnector","file":"`+from+`","topic":"file"}`)
	configureConnector(t, restAddress, "to", `{"connector.class":"org.apache.kafka.connect.file.FileStreamSinkConnector","file":"`+to+`","topics":"file"}`)

	// Each round writes 30 values to the topic, and a line for each of them to the file.
	stop, written := make(chan struct{}), make(chan int, 1)
	go func() {
		rounds := 0
		file, err := os.OpenFile(from, os.O_APPEND|os.O_WRONLY, 0)
		for err == nil {
			for i := range 30 {
				if err = c.ProduceSync(ctx, &kgo.Record{Topic: "lines", Value: fmt.Appendf(nil, "value %d", i)}).FirstErr(); err == nil {
					_, err = fmt.Fprintf(file, "round %d value %d\n", rounds, i)
				}
			}
			rounds++
			select {
			case <-stop:
				written <- rounds
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
		t.Errorf("write: %v", err)
		written <- rounds
	}()
	eventually(t, "MirrorMaker has copied the topic's settings", func() error {
		if v, err := settingOf(other, "one.lines", "retention.ms"); v != "86400000" {
			return fmt.Errorf("retention.ms of one.lines is %q (%v)", v, err)
		}
		return nil
	})
	f.nodes[2].restart()
	f.restartInTurn()
	if r, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("3600000")}}, "lines"); err != nil || r[0].Err != nil {
		t.Fatal(err, r)
	}
	close(stop)
	rounds := <-written

	eventually(t, "MirrorMaker has copied the settings in both directions", func() error {
		copied, err := settingOf(other, "one.lines", "retention.ms")
		copiedBack, err2 := settingOf(f.nodes[0], "two.orders", "retention.ms")
		if copied != "3600000" || copiedBack != "7200000" {
			return fmt.Errorf("retention.ms of one.lines is %q (%v), and of two.orders %q (%v); want 3600000 and 7200000", copied, err, copiedBack, err2)
		}
		return nil
	})
	eventually(t, "Connect has copied the file", func() error { return findMissingLine(from, to) })
	checkCounts(t, servers, rounds)
	checkMirrored(t, other, 30*rounds)
	for _, p := range []*javaProcess{streams, worker, mirror} {
		p.check()
	}
}

// findMissingLine returns an error if the first file has a line that the second file does not have.
// The second file may have a line more than once, since Connect delivers at least once.
func findMissingLine(from, to string) error {
	want, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	got, err := os.ReadFile(to)
	if err != nil {
		return err
	}
	lines := map[string]bool{}
	for line := range bytes.Lines(got) {
		lines[string(line)] = true
	}
	for line := range bytes.Lines(want) {
		if !lines[string(line)] {
			return fmt.Errorf("%q is missing among %d lines", line, len(lines))
		}
	}
	return nil
}

// checkCounts waits until Streams has counted each of the 30 values at least as often as it was
// written. Streams may count a record twice, since it processes records at least once.
func checkCounts(t *testing.T, servers []string, rounds int) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(servers...), kgo.ConsumeTopics("counts"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	counts := map[string]uint64{}
	for done := 0; done < 30; {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("after 2 minutes, Streams has counted %v; want 30 values, each at least %d times", counts, rounds)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			was := counts[string(r.Key)]
			counts[string(r.Key)] = bigendian.BigEndian.Uint64(r.Value)
			if was < uint64(rounds) && counts[string(r.Key)] >= uint64(rounds) {
				done++
			}
		})
	}
}

// checkMirrored waits until the topic one.lines of the other cluster has as many records as wanted.
func checkMirrored(t *testing.T, other *process, want int) {
	t.Helper()
	eventually(t, "MirrorMaker has copied all records", func() error {
		have, err := withClient(other, func(ctx context.Context, c *kgo.Client) (int64, error) {
			ends, err := kadm.NewClient(c).ListEndOffsets(ctx, "one.lines")
			sum := int64(0)
			ends.Each(func(o kadm.ListedOffset) { sum += o.Offset })
			return sum, err
		})
		if err == nil && have < int64(want) {
			err = fmt.Errorf("one.lines has %d records, want %d", have, want)
		}
		return err
	})
}
