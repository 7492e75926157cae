package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/support/tcpproxy"
)

// shortStreamsSessions lets another instance continue the work of a killed one after ten seconds.
var shortStreamsSessions = []string{"group.streams.min.session.timeout.ms=10000", "group.streams.session.timeout.ms=10000"}

// threeWithStandbys is a group at rest that has three instances, and one standby of each stateful task.
var threeWithStandbys = streamsSummary{state: "Stable", members: 3, active: streamsActiveTasks, standby: streamsStatefulTasks}

// Three instances in a streams group count each word exactly once, through a repartition and a
// join, while instances and brokers are killed and suspended for TXN_SECONDS.
func TestStreamsGroupUnderFaults(t *testing.T) {
	tier.Second(t)
	a := newStreamsApp(t)
	c := startTxnCluster(t, shortStreamsSessions...)
	a.connectTo(c)
	a.countUnderFaults(c, 0)
}

// The same holds if the instances have a round trip of 250 ms to the brokers.
func TestStreamsGroupFarAway(t *testing.T) {
	tier.Second(t)
	a := newStreamsApp(t)
	c, _ := a.startClusterBehind(tcpproxy.Options{RoundTrip: 250 * time.Millisecond})
	a.countUnderFaults(c, 10*time.Second) // without pauses, they would count nearly all words after the last fault
}

// The same holds if a broker gets the requests of the instances, and they get none of its responses.
// Such a fault outlasts their sessions and their transactions.
func TestStreamsGroupWithLostResponses(t *testing.T) {
	tier.Second(t)
	a := newStreamsApp(t)
	// Java's admin client may wait five minutes or more on a connection whose response to ApiVersions was
	// lost. A broker closes that connection when it is idle, by default only after ten minutes.
	c, links := a.startClusterBehind(tcpproxy.Options{}, "connections.max.idle.ms=60000")
	c.faults = map[string]func(int) func(){"lost responses": func(i int) func() {
		undo := links[i].LoseResponses()
		return func() {
			pauseFor(t, 10*time.Second)
			undo()
		}
	}}
	a.countUnderFaults(c, 30*time.Second) // until the instances have given up their requests
}

// startClusterBehind starts three nodes that the instances reach through proxies.
func (a *streamsApp) startClusterBehind(o tcpproxy.Options, settings ...string) (*txnCluster, []*tcpproxy.Proxy) {
	t := a.t
	var links []*tcpproxy.Proxy
	var nodes []*process
	var proxied []string
	for i := range 3 {
		near, far := port.Reserve(t), port.Reserve(t)
		links = append(links, tcpproxy.Start(t, far, o))
		proxied = append(proxied, links[i].Address)
		args := append(setFlags(slices.Concat(txnSettings, shortStreamsSessions, settings)), "--client", "PLAINTEXT://"+near+",FAR://"+far,
			"--set", "advertised.listeners=PLAINTEXT://"+near+",FAR://"+proxied[i], "--set", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FAR:PLAINTEXT")
		if i == 0 {
			nodes = append(nodes, startNode(t, args...))
		} else {
			nodes = append(nodes, joinNode(t, nodes[0], args...))
		}
	}
	(&testCluster{t: t, nodes: nodes}).waitUntilHealthy()
	c := &txnCluster{t: t, faults: map[string]func(int) func(){}}
	c.useNodes(nodes)
	c.servers = strings.Join(c.addresses, ",")
	a.connectTo(c)
	a.connect(a.client, strings.Join(proxied, ","))
	return c, links
}

// countUnderFaults lets three instances count, with a pause after each fault of a broker.
func (a *streamsApp) countUnderFaults(c *txnCluster, pause time.Duration) {
	a.prepareCounting()
	setGroupSettings(a.t, a.client, streamsGroup, "streams.num.standby.replicas=1")
	instances := a.superviseThree()
	stopInput := a.startInput()
	a.awaitGroup(threeWithStandbys)
	c.disturb(func(n int) {
		pauseFor(a.t, pause)
		disturbProgram(instances, n)
	})
	stopInput()
	a.awaitExactCounts()
	a.awaitGroup(threeWithStandbys)
	for _, p := range instances {
		p.stop()
		a.t.Logf("%s was started %d times", p.name, p.mu.starts)
	}
	a.awaitExactCounts()
	c.checkNothingOpen(kadm.NewClient(a.client))
}

// An application in a streams group moves from Apache Kafka to kraftgo by a mirror, with only a new
// address, and its counts stay exact. For STREAMS_MIRROR_SECONDS, half before the cut-over and half
// after it, instances and brokers of both clusters are killed or suspended, and the mirror's link is cut.
func TestStreamsGroupAcrossCutOver(t *testing.T) {
	tier.Second(t)
	seconds := envInt("STREAMS_MIRROR_SECONDS", -1)
	if seconds < 0 {
		t.Skip("needs STREAMS_MIRROR_SECONDS; 'just scenario streams-mirror' runs it")
	}
	a, m := newStreamsApp(t), startMigration(t, shortStreamsSessions...)
	half := time.Duration(seconds) * time.Second / 2
	m.addRights(m.source.admin)
	// With this right, the mirror copies the group's number of standbys.
	readSettings := kadm.NewACLs().ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:mirror").Groups(streamsGroup).Operations(kadm.OpDescribeConfigs)
	if r, err := m.source.admin.CreateACLs(t.Context(), readSettings); err != nil || r[0].Err != nil {
		t.Fatalf("create the ACL: %v, %v", r, err)
	}
	a.properties += javaOptions(t, m.before)
	a.connect(m.source.client, m.before.address)
	a.prepareCounting()
	setGroupSettings(t, a.client, streamsGroup, "streams.num.standby.replicas=1")
	instances, stopInput := a.superviseThree(), a.startInput()
	a.awaitGroup(threeWithStandbys)
	m.create()
	m.disturb(half, func(n int) { disturbProgram(instances, n) })
	m.waitUntilCopied()
	if s, err := m.cutOver(); err != nil || len(s.Refusals) == 0 {
		t.Fatalf("cut over while the source is in use: %+v, %v; want refusals", s, err)
	}
	eventually(t, "words are counted at the source", func() error {
		if pauseFor(t, time.Second); len(countedWords(t, a.client)) < streamsWords {
			return fmt.Errorf("fewer than %d", streamsWords)
		}
		return nil
	})
	a.awaitGroup(threeWithStandbys)
	instances[0].stop() // which leaves its member, and mostly an open transaction
	terminate(instances[1:])
	stopInput()
	a.write(500) // that only kraftgo's cluster can deliver
	eventually(t, "the cut-over succeeds", func() error {
		s, err := m.cutOver()
		if err == nil && len(s.Refusals) > 0 {
			pauseFor(t, time.Second)
			err = fmt.Errorf("refused: %q", s.Refusals)
		}
		return err
	})
	for _, b := range m.source.brokers {
		b.end(syscall.SIGKILL)
	}
	atSource := 0
	for _, count := range countedWords(t, m.target) {
		atSource += count
	}
	m.logf("cut over, with %d counted words", atSource)

	a.connect(m.target, m.after.address)
	instances, stopInput = a.superviseThree(), a.startInput()
	a.awaitGroup(threeWithStandbys)
	c := &txnCluster{t: t, login: kgoOptions(t, m.admin), faults: map[string]func(int) func(){}}
	c.useNodes(m.nodes)
	c.disturbFor(half, func(n int) { disturbProgram(instances, n) })
	stopInput()
	a.awaitExactCounts()
	a.awaitGroup(threeWithStandbys)
	terminate(instances)
	a.awaitExactCounts()
	c.checkNothingOpen(kadm.NewClient(m.target))
}

// On a secure cluster, the grants that the manual lists are all that an application needs. It can
// also trim its repartition topic.
func TestStreamsGroupWithTheRightsOfTheManual(t *testing.T) {
	tier.Second(t)
	a, dir := newStreamsApp(t), t.TempDir()
	node := &process{t: t, dir: filepath.Join(dir, "n"), args: setFlags([]string{"group.streams.initial.rebalance.delay.ms=0"})}
	node.startNew("init", "--secure")
	login := adminConfig(t, node, filepath.Join(dir, nodeAuthorityFile))
	a.connect(newMirrorClient(t, login), node.clientAddr)
	a.prepareCounting()
	admin := kadm.NewClient(a.client)
	login.user, login.password = "app", "app-password"
	setPassword(t, admin, login.user, login.password, kadm.ScramSha512)
	grants := regexp.MustCompile(`(?m)^kraftgo (acl grant .*)$`).FindAllStringSubmatch(readText(t, "../../../cmd/kraftgo/manual/streams.md"), -1)
	for _, source := range []string{"lines", "labels"} {
		names := strings.NewReplacer("'", "", "wordcount", streamsGroup, "words", source)
		for _, grant := range grants {
			args := append(strings.Fields(names.Replace(grant[1])), "--command-config", filepath.Join(node.dir, "admin.properties"))
			if _, stderr, err := runCommand(t, time.Minute, "", binary(t), args...); err != nil {
				t.Fatalf("kraftgo %v: %v: %s", args, err, stderr)
			}
		}
	}

	a.properties += javaOptions(t, login) + "repartition.purge.interval.ms=500\n"
	a.write(200)
	instance := a.start("the instance", "count")
	a.awaitExactCounts()
	eventually(t, "the repartition topic is trimmed", func() error {
		a.write(5) // the application trims only after a commit
		pauseFor(t, 500*time.Millisecond)
		const topic = streamsGroup + "-by-word-repartition"
		starts, err := admin.ListStartOffsets(t.Context(), topic)
		if err == nil && starts[topic][0].Offset <= 0 {
			err = fmt.Errorf("it starts at %+v", starts[topic][0])
		}
		return err
	})
	instance.check()
}

// A stopped application changes from the classic protocol to a streams group and back. It keeps
// its offsets, or it would count words twice.
func TestStreamsGroupFromClassicAndBack(t *testing.T) {
	tier.Second(t)
	a := newStreamsApp(t)
	a.connectTo(startTxnCluster(t))
	a.prepareCounting()
	for _, protocol := range []string{"classic", "streams", "classic"} {
		a.properties += "group.protocol=" + protocol + "\n"
		a.write(200)
		instance := a.start("the instance with the protocol "+protocol, "count")
		a.awaitExactCounts()
		if groups, err := kadm.NewClient(a.client).ListGroupsByType(t.Context(), []string{protocol}); err != nil || len(groups) != 1 {
			t.Fatalf("the groups of type %s are %v (%v), want the application's", protocol, groups, err)
		}
		instance.end(syscall.SIGTERM)
		a.awaitExactCounts()
	}
}

// A new instance reads the changelog of a stateful task while the old one still runs the task. When
// the task moves, little is left to restore.
func TestStreamsGroupMovesTasksWarm(t *testing.T) {
	tier.Second(t)
	const lines, mostRestored = 40_000, 2_000 // a cold task restores about 50,000 records
	a := newStreamsApp(t)
	a.connectTo(startTxnCluster(t))
	a.prepareCounting()
	setGroupSettings(t, a.client, streamsGroup, "streams.num.standby.replicas=0", "streams.acceptable.recovery.lag=500")
	a.write(lines)
	a.start("the first instance", "count")
	a.awaitExactCounts()

	stopInput := a.startInput()
	if restored := awaitMovedTasks(a.start("the second instance", "count")); slices.Max(restored) > mostRestored {
		t.Errorf("the tasks that moved have restored %v records, want at most %d for each", restored, mostRestored)
	}
	a.awaitGroup(streamsSummary{state: "Stable", members: 2, active: streamsActiveTasks})
	stopInput()
	a.awaitExactCounts()
}

// A warm-up ends although no record arrives. The client then reports no end for a changelog that is
// empty, and the time limit of ten minutes is far beyond that of the test.
func TestStreamsGroupMovesIdleTasks(t *testing.T) {
	tier.Second(t)
	for name, prepare := range map[string]func(*streamsApp){
		"all changelogs are empty": func(a *streamsApp) { a.createTopics("lines", "labels", "counts") },
		"one changelog is empty":   (*streamsApp).prepareCounting,
		"the stores have a cache": func(a *streamsApp) {
			a.prepareCounting()
			a.properties += "processing.guarantee=at_least_once\nstatestore.cache.max.bytes=10000000\n"
			a.write(200)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newStreamsApp(t)
			a.connectTo(startTxnCluster(t, "group.streams.initial.rebalance.delay.ms=0"))
			prepare(a)
			a.start("the first instance", "count")
			a.awaitGroup(streamsSummary{state: "Stable", members: 1, active: streamsActiveTasks})
			second := a.start("the second instance", "count")
			awaitMovedTasks(second)
			a.awaitGroup(streamsSummary{state: "Stable", members: 2, active: streamsActiveTasks})
		})
	}
}

// awaitMovedTasks waits until the second of two instances runs half of the stateful tasks. It returns
// how many counts each of these has restored after its move.
func awaitMovedTasks(second *javaProcess) (restored []int64) {
	second.t.Helper()
	eventually(second.t, "the second instance runs half of the stateful tasks", func() error {
		if restored = printedNumbers(second, `restored \S+-words-changelog`); len(restored) < streamsStatefulTasks/2 {
			return fmt.Errorf("it has restored %d", len(restored))
		}
		return nil
	})
	second.t.Logf("%s after its start, the second instance had its tasks, and restored %v records for them",
		time.Since(time.UnixMilli(printedNumbers(second, "started")[0])).Round(time.Millisecond), restored)
	return restored
}

// An application with an endpoint for queries starts before its source topic exists. It waits, and
// reads the topic when that is created. The client gives up after two heartbeat intervals of 5 s.
func TestStreamsGroupWaitsForItsSource(t *testing.T) {
	tier.Second(t)
	a := newStreamsApp(t)
	a.connectTo(startTxnCluster(t))
	a.properties += "application.server=localhost:7070\n" // only a name: the instance does not listen
	instance := a.start("the instance", "read")
	a.awaitGroup(streamsSummary{state: "NotReady", members: 1})
	pauseFor(t, 4*time.Second)
	a.createTopics("lines")
	a.write(20)
	awaitFirstRecord(instance)
	instance.check()
}
