package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	streamsGroup = "labels" // the application's id
	streamsWords = 40       // different ones
	// The topology "count" has two subtopologies, of which the second has state.
	streamsStatefulTasks = mirrorPartitions
	streamsActiveTasks   = 2 * mirrorPartitions
)

// streamsApp is the application in Labels.java, with its input.
type streamsApp struct {
	t         *testing.T
	classPath string
	client    *kgo.Client // of the test
	// properties has those of the next instance. A later line overrides an earlier one.
	properties string
	dirs       [3]string // of the supervised instances, which keep their state
	random     *rand.Rand
	written    map[string]int // by word; changes while the input runs
}

// newStreamsApp compiles the application. It skips the test if Kafka Streams is not installed.
func newStreamsApp(t *testing.T) *streamsApp { return newStreamsAppWith(t, "streams44") }

// newStreamsAppWith is newStreamsApp with the jars of an installed client.
func newStreamsAppWith(t *testing.T, client string) *streamsApp {
	return &streamsApp{
		t: t, classPath: compileJava(t, client, "Labels.java"), random: rand.New(rand.NewPCG(1, 2)), written: map[string]int{},
		properties: "application.id=" + streamsGroup + "\ngroup.protocol=streams\n", dirs: [3]string{t.TempDir(), t.TempDir(), t.TempDir()},
	}
}

// connect names the cluster: by a client for the test, and by its servers for the next instances.
func (a *streamsApp) connect(client *kgo.Client, servers string) {
	a.client = client
	a.properties += "bootstrap.servers=" + servers + "\n"
}

// connectTo is connect for a txnCluster.
func (a *streamsApp) connectTo(c *txnCluster) {
	client := c.client()
	a.t.Cleanup(client.Close)
	a.connect(client, c.servers)
}

func (a *streamsApp) createTopics(names ...string) {
	a.t.Helper()
	if r, err := kadm.NewClient(a.client).CreateTopics(a.t.Context(), mirrorPartitions, -1, nil, names...); err != nil || r.Error() != nil {
		a.t.Fatal(err, r.Error())
	}
	awaitTopics(a.t, a.client, names...)
}

// prepareCounting creates the topics of the topology "count", and gives each word its label.
func (a *streamsApp) prepareCounting() {
	a.t.Helper()
	a.properties += "processing.guarantee=exactly_once_v2\n"
	a.createTopics("lines", "labels", "counts")
	a.writeLabels()
}

// writeLabels writes labels that are older than all lines, so the join reads them first.
func (a *streamsApp) writeLabels() {
	a.t.Helper()
	var labels []*kgo.Record
	for i := range streamsWords {
		word := fmt.Sprint("word", i)
		labels = append(labels, &kgo.Record{Topic: "labels", Key: []byte(word), Value: []byte("label of " + word), Timestamp: time.Now().Add(-time.Hour)})
	}
	if err := a.client.ProduceSync(a.t.Context(), labels...).FirstErr(); err != nil {
		a.t.Fatal(err)
	}
}

// write writes lines of five words. Their keys spread them over all partitions.
func (a *streamsApp) write(count int) {
	var lines []*kgo.Record
	for range count {
		words := make([]string, 5)
		for i := range words {
			words[i] = fmt.Sprint("word", a.random.IntN(streamsWords))
			a.written[words[i]]++
		}
		lines = append(lines, &kgo.Record{Topic: "lines", Key: fmt.Append(nil, a.random.Int()), Value: []byte(strings.Join(words, " "))})
	}
	if err := a.client.ProduceSync(a.t.Context(), lines...).FirstErr(); err != nil && a.t.Context().Err() == nil {
		a.t.Errorf("write lines: %v", err)
	}
}

// startInput writes up to 100 lines per second until stop is called.
func (a *streamsApp) startInput() (stop func()) {
	ctx, cancel := context.WithCancel(a.t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			a.write(5)
		}
	})
	stop = func() { cancel(); writing.Wait() }
	a.t.Cleanup(stop)
	return stop
}

// arguments returns those of an instance that has its files in dir.
func (a *streamsApp) arguments(topology, dir string) []string {
	return []string{"Labels", topology, writeFile(a.t, filepath.Join(dir, "properties"), a.properties+"state.dir="+filepath.Join(dir, "state")+"\n")}
}

// start starts an instance that is not started again when it ends.
func (a *streamsApp) start(name, topology string) *javaProcess {
	return startJava(a.t, name, a.classPath, a.arguments(topology, a.t.TempDir())...)
}

// superviseThree starts three instances that count, and that are started again whenever they end.
func (a *streamsApp) superviseThree() (instances []*supervised) {
	for i, dir := range a.dirs {
		instances = append(instances, a.superviseOne(fmt.Sprint("Streams instance ", i+1), dir))
	}
	return instances
}

func (a *streamsApp) superviseOne(name, dir string) *supervised {
	args := a.arguments("count", dir)
	return supervise(a.t, name, func() *exec.Cmd { return javaProgram(a.classPath, args...) })
}

// terminate sends SIGTERM to the programs, and waits until they have ended for good.
func terminate(programs []*supervised) {
	for _, p := range programs {
		p.mu.Lock()
		p.mu.stopping = true
		p.mu.Unlock()
		p.signal(syscall.SIGTERM)
	}
	for _, p := range programs {
		<-p.ended
	}
}

// askCoordinator sends a request to the coordinator of streamsGroup. franz-go does not route the
// requests of streams groups.
func askCoordinator(ctx context.Context, client *kgo.Client, request kmsg.Request) (kmsg.Response, error) {
	coordinator := kadm.NewClient(client).FindGroupCoordinators(ctx, streamsGroup)[streamsGroup]
	if coordinator.Err != nil {
		return nil, coordinator.Err
	}
	return client.Broker(int(coordinator.NodeID)).Request(ctx, request)
}

// streamsSummary is the state of a streams group, with the numbers of its members and tasks.
type streamsSummary struct {
	state                            string
	members, active, standby, warmup int
}

func (a *streamsApp) describe() (s streamsSummary, err error) {
	response, err := askCoordinator(a.t.Context(), a.client, &kmsg.StreamsGroupDescribeRequest{Groups: []string{streamsGroup}})
	if err != nil {
		return s, err
	}
	count := func(list []kmsg.TaskIDs) (n int) {
		for _, t := range list {
			n += len(t.Partitions)
		}
		return n
	}
	g := response.(*kmsg.StreamsGroupDescribeResponse).Groups[0]
	s.state, s.members = g.State, len(g.Members)
	for _, m := range g.Members {
		s.active += count(m.Assignment.ActiveTasks)
		s.standby += count(m.Assignment.StandbyTasks)
		s.warmup += count(m.Assignment.WarmupTasks)
	}
	return s, kerr.ErrorForCode(g.ErrorCode)
}

func (a *streamsApp) awaitGroup(want streamsSummary) {
	a.t.Helper()
	eventually(a.t, fmt.Sprintf("the group is %+v", want), func() error {
		got, err := a.describe()
		if got != want {
			pauseFor(a.t, 100*time.Millisecond)
			err = errors.Join(err, fmt.Errorf("it is %+v", got))
		}
		return err
	})
}

// awaitExactCounts waits until the committed counts of each word are 1, 2, 3 and so on, up to the
// number of its occurrences. It gives up after two minutes without progress. No input may run.
func (a *streamsApp) awaitExactCounts() {
	a.t.Helper()
	sum := func(counts map[string]int) (n int) {
		for _, count := range counts {
			n += count
		}
		return n
	}
	var counted map[string]int
	for before := -1; before < sum(a.written); before = sum(counted) {
		eventually(a.t, "more words are counted", func() error {
			pauseFor(a.t, time.Second) // to read all counts takes processor time from the instances
			if counted = countedWords(a.t, a.client); sum(counted) <= before {
				return fmt.Errorf("%d of %d words are counted", sum(counted), sum(a.written))
			}
			return nil
		})
		if missing := sum(a.written) - sum(counted); before < 0 && missing > 0 {
			a.t.Logf("the application is behind by %d words", missing)
		}
	}
	if !maps.Equal(counted, a.written) {
		a.t.Fatalf("the counts are %v, want %v", counted, a.written)
	}
	a.t.Logf("%d words are counted exactly", sum(counted))
}

// printedNumbers returns the number at the end of each line of an instance that begins with a pattern.
func printedNumbers(p *javaProcess, pattern string) (numbers []int64) {
	for _, match := range regexp.MustCompile(`(?m)^`+pattern+` (\d+)\n`).FindAllStringSubmatch(p.output.String(), -1) {
		n, _ := strconv.ParseInt(match[1], 10, 64) // the pattern matches only digits
		numbers = append(numbers, n)
	}
	return numbers
}

// awaitFirstRecord returns when an instance with the topology "read" has processed its first record.
func awaitFirstRecord(p *javaProcess) time.Time {
	p.t.Helper()
	eventually(p.t, p.name+" has processed a record", func() error {
		if len(printedNumbers(p, "first record")) == 0 {
			return errors.New("it has printed no such line")
		}
		return nil
	})
	return time.UnixMilli(printedNumbers(p, "first record")[0])
}
