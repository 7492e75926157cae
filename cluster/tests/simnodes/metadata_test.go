package simnodes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/remote/bucketlink"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// simulation is one run of a simulated cluster whose nodes store no partitions of topics. The nodes
// have all other parts: raft, the feed of metadata, gossip, registrations, heartbeats and fencing.
// (The runs in data_test.go have partitions, too.) The network and the stores are in memory,
// where faults can be caused, and the clock is fake. Each seed is one run.
//
// The run checks at all times that
//   - no two nodes win the same term;
//   - no broker is fenced while it still regards its own session as valid;
//   - all nodes have equal hashes of the metadata at equal indexes.
//
// When all faults have ended, it checks that
//   - every acknowledged change is in the metadata;
//   - no broker is fenced;
//   - the right number of nodes votes, and each voter runs.
//
// A seed determines the faults, but not the order in which goroutines run. So two runs of a seed
// are similar, but not the same.
type simulation struct {
	firstSessionEpoch int32 // see [hooks.Hooks]

	lastOfTerms sync.Map // by wire.Term: its newest *metadata.Image

	openBucket          func(*simNode) *bucket.Bucket // nil: the nodes have no bucket
	tuneBucketTransport func(*bucketlink.Options)     // nil: the nodes have no replication bucket
	t                   *testing.T
	seed                uint64
	random              *rand.Rand // used by the goroutine that causes faults
	net                 *simulated.Net
	root                string // the directory with the data directories of the nodes
	nodes               []*simNode
	faultCounts         map[string]int    // by name: how many faults were caused
	settings            map[string]string // of all nodes
	// isLarge is set for the runs that measure costs. Their nodes have racks and raft's own settings, and
	// do nothing only for the sake of checks.
	isLarge bool
	// hasRaftFiles is set for runs that copy or recover data directories. Raft's log is then in these, and has no faults.
	hasRaftFiles bool
	// flipsMetadata is set for runs with the fault "flipped bit". Their nodes have raft's files, and take snapshots often.
	flipsMetadata bool
	// wantedVoters is what the run has made of cluster.voters; 0: the default.
	wantedVoters int

	mu          sync.Mutex                   // no other lock is taken under it
	log         bytes.Buffer                 // the logs of all nodes
	hashes      map[wire.Index]metadata.Hash // by index: the hash of the metadata on the node that got there first
	controllers map[wire.Term]wire.UUID      // the directory id of the controller of each term
	failures    []string                     // why the run fails; none: it passes
	topics      []*simTopic
}

// simTopic is what the workers know of a topic that they have tried to create. If a request gets no
// response, the change may have been made, or may be made later.
type simTopic struct {
	name            string
	created         bool     // the creation was acknowledged
	maybeCreated    bool     // the creation got no response
	deleted         bool     // the deletion was acknowledged
	maybeDeleted    bool     // the deletion was requested, and not acknowledged
	retention       string   // the retention.ms that was acknowledged last
	maybeRetentions []string // the values of retention.ms whose change got no response
}

// Write implements io.Writer for the logs of the nodes, which are shown if the run fails. It keeps
// the first 4 MiB.
func (s *simulation) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.log.Len() < 4<<20 {
		s.log.Write(p)
	}
	return len(p), nil
}

// addFailure notes a reason why the run fails. The run continues, unless the reason matches the
// regular expression in SIM_EXIT_AT.
func (s *simulation) addFailure(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = append(s.failures, fmt.Sprintf("%s: ", time.Now().UTC().Format("04:05.000"))+fmt.Sprintf(format, args...))
	last := s.failures[len(s.failures)-1]
	firstLine, _, _ := strings.Cut(last, "\n")
	if rules := os.Getenv("SIM_EXIT_AT"); rules != "" && regexp.MustCompile(rules).MatchString(firstLine) {
		fmt.Printf("seed %d: broken: %s\n", s.seed, last)
		os.Exit(1)
	}
}

// checkImage is called with every new image of the metadata on every node. It fails the run if
// another node had a different hash at the same index.
func (s *simulation) checkImage(x *simNode, m *metadata.Image) {
	s.mu.Lock()
	known, ok := s.hashes[m.Index()]
	if !ok {
		s.hashes[m.Index()] = m.Hash()
		s.lastOfTerms.Store(m.Term(), m)
	}
	s.mu.Unlock()
	if ok && known != m.Hash() {
		s.addFailure("node %d has hash %s at index %d, another node has %s", x.number, m.Hash(), m.Index(), known)
	}
	if !ok {
		s.checkFencedBrokers(m)
	}
}

// checkFencedBrokers fails the run if a broker is fenced in an image while it still regards its own
// session as valid. It is called once for each index, when the first node has the image.
func (s *simulation) checkFencedBrokers(m *metadata.Image) {
	for _, x := range s.nodes {
		n := x.currentProcess()
		if n == nil || n.Context().Err() != nil || n.Agent() == nil {
			continue
		}
		b, agent := m.BrokerByDirectory(n.Dir().ID), n.Agent()
		// A broker at whose address a connection is refused is fenced at once, also if it lives.
		if b != nil && b.Fenced && !b.ShuttingDown && b.Epoch == agent.Epoch() && agent.Alive() && !s.net.WasRefused(x.host, 20*time.Second) {
			s.addFailure("node %d is fenced at index %d, and its session is still valid", x.number, m.Index())
		}
	}
}

// noteController notes that a node has won the election of a term. It fails the run if another
// node has won that term, also if neither goes on to commit an entry.
func (s *simulation) noteController(x *simNode, directory wire.UUID, term wire.Term) {
	s.mu.Lock()
	other, ok := s.controllers[term]
	s.controllers[term] = directory
	s.mu.Unlock()
	if ok && other != directory {
		s.addFailure("node %d is the controller in term %d, in which another node was the controller", x.number, term)
	}
}

// gossipAddresses returns the gossip addresses of all nodes except the given one.
func (s *simulation) gossipAddresses(except *simNode) []string {
	var out []string
	for _, x := range s.nodes {
		if x != except && (!s.isLarge || x.number <= 3) {
			out = append(out, x.host+":9094")
		}
	}
	return out
}

// wait waits until done returns true. If that takes longer than atMost, it fails the run and
// returns false. The parameter what says what is expected.
func (s *simulation) wait(atMost time.Duration, what string, done func() bool) bool {
	for end := time.Now().Add(atMost); !done(); <-time.After(100 * time.Millisecond) {
		if time.Now().After(end) {
			s.addFailure("timed out after %s; want that %s", atMost, what)
			return false
		}
	}
	return true
}

// pause waits for a time of the fake clock.
func (s *simulation) pause(d time.Duration) { <-time.After(d) }

// between returns a random time from least to most.
func (s *simulation) between(least, most time.Duration) time.Duration {
	return least + time.Duration(s.random.Int64N(int64(most-least)+1))
}

// clusterProblem says why the cluster has not recovered from its faults; "": it has. It has
// recovered if all nodes serve with the same metadata, no broker is fenced, and the right nodes
// vote.
func (s *simulation) clusterProblem() string {
	var index wire.Index
	for i, x := range s.nodes {
		m := x.image()
		if m == nil || !x.ready() {
			return fmt.Sprintf("node %d does not serve", x.number)
		}
		brokers := 0
		var fenced []wire.BrokerID
		m.Brokers(func(b *metadata.BrokerInfo) bool {
			brokers++
			if b.Fenced {
				fenced = append(fenced, b.Broker)
			}
			return true
		})
		switch {
		case brokers != len(s.nodes) || len(fenced) > 0:
			return fmt.Sprintf("node %d has %d brokers in its metadata, of which %v are fenced", x.number, brokers, fenced)
		case i > 0 && m.Index() != index:
			return fmt.Sprintf("node %d has the metadata up to index %d, another node up to %d", x.number, m.Index(), index)
		case !x.currentProcess().Agent().Alive():
			return fmt.Sprintf("the session of node %d has expired", x.number)
		}
		index = m.Index()
	}
	return s.quorumProblem()
}

// gossipProblem describes a node that lacks other nodes in its gossip; "": there is none.
func (s *simulation) gossipProblem() string {
	for _, x := range s.nodes {
		if n := len(x.currentProcess().Gossip().Members()); n != len(s.nodes) {
			return fmt.Sprintf("node %d has %d nodes in its gossip, want %d", x.number, n, len(s.nodes))
		}
	}
	return ""
}

// awaitNoProblem waits until problem returns "". If that takes longer than atMost, it fails the run
// with the last problem, and returns false. The parameter what says what is expected.
func (s *simulation) awaitNoProblem(atMost time.Duration, what string, problem func() string) bool {
	if s.wait(atMost, what, func() bool { return problem() == "" }) {
		return true
	}
	s.addFailure("the problem is: %s", problem())
	return false
}

// quorumProblem says why the quorum has not the right voters; "": it has. By default, there should be three
// voters. A cluster of one or two nodes should have only one.
func (s *simulation) quorumProblem() string {
	for _, x := range s.nodes {
		if x.currentProcess().Quorum().LeaderTerm() == 0 {
			continue
		}
		status, err := x.currentProcess().Quorum().Status()
		if err != nil {
			return err.Error()
		}
		votes := 0
		for _, m := range status.Members {
			if !m.Votes {
				continue
			}
			i := slices.IndexFunc(s.nodes, func(x *simNode) bool {
				return x.currentProcess().Dir().ID == m.ID && x.currentProcess().InternalAddress() == m.Address
			})
			if i < 0 {
				return fmt.Sprintf("voter %s at %s is not one of the nodes", m.ID, m.Address)
			}
			// The last change of the leader's list of members may not be committed yet. It is
			// committed once the other voters have it, too. So each voter must have the same list
			// as the leader.
			if theirs, err := s.nodes[i].currentProcess().Quorum().Status(); err != nil || fmt.Sprint(theirs.Members) != fmt.Sprint(status.Members) {
				return fmt.Sprintf("node %d has other members of the quorum than the leader, or an error: %v", s.nodes[i].number, err)
			}
			votes++
		}
		if want := min(cmp.Or(s.wantedVoters, 3), len(s.nodes)-1+len(s.nodes)%2); votes != want {
			return fmt.Sprintf("%d nodes vote, want %d", votes, want)
		}
		return ""
	}
	return "no node is the controller"
}

// relay makes node x relay a client's request to the controller. It returns the body of the
// response, and the version of the request.
func (s *simulation) relay(x *simNode, m message.Request, wait time.Duration) (body []byte, version int16, err error) {
	n := x.currentProcess()
	if n == nil || !n.IsServing() {
		return nil, 0, errors.New("the node does not serve")
	}
	info, _ := message.Lookup(m.APIKey())
	version = info.LatestStable
	client := "simulated"
	h := message.RequestHeader{Key: m.APIKey(), Version: version, CorrelationID: 5, ClientID: &client}
	var id wire.UUID
	binary.BigEndian.PutUint64(id[:], s.net.RandomNumber()|1) // zero would stand for a request without an id
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	answer, err := n.Calls().Relay(ctx, id, auth.Caller{Principal: auth.Anonymous, Listener: "PLAINTEXT"}, "10.0.0.99:1", m.AppendTo(h.AppendTo(nil), version))
	if err != nil {
		return nil, 0, err
	}
	// The header of the response has five bytes: four for the correlation id, and one for the
	// number of tagged fields, which is 0.
	return answer[5:], version, nil
}

// outcome is what is known of the change that a request was for.
type outcome int

const (
	changeUnknown outcome = iota // the change may have been made, or may be made later
	changeMade                   // the change was made
	changeRefused                // the change was not made, and will not be
)

// outcomeOf returns the outcome of a request with an error code.
func (s *simulation) outcomeOf(code int16) outcome {
	switch wire.ErrorCode(code) {
	case wire.ErrNone:
		return changeMade
	case wire.ErrInvalidReplicationFactor, wire.ErrUnknownTopicOrPartition:
		return changeRefused
	}
	return changeUnknown
}

// createTopicVia creates a topic by a request to node x.
func (s *simulation) createTopicVia(x *simNode, name string, partitions int32, replicas int16) outcome {
	body, v, err := s.relay(x, &message.CreateTopicsRequest{TimeoutMs: 10_000, Topics: []message.CreateTopicsRequestTopic{{Name: name, NumPartitions: partitions, ReplicationFactor: replicas}}}, 20*time.Second)
	if err != nil {
		return changeUnknown
	}
	r := kmsg.CreateTopicsResponse{Version: v}
	if err := r.ReadFrom(body); err != nil || len(r.Topics) != 1 {
		s.addFailure("decode the response to CreateTopics: %v", err)
		return changeUnknown
	}
	return s.outcomeOf(r.Topics[0].ErrorCode)
}

// deleteTopicVia deletes a topic by a request to node x.
func (s *simulation) deleteTopicVia(x *simNode, name string) outcome {
	body, v, err := s.relay(x, &message.DeleteTopicsRequest{TimeoutMs: 10_000, Topics: []message.DeleteTopicsRequestTopic{{Name: &name}}}, 20*time.Second)
	if err != nil {
		return changeUnknown
	}
	r := kmsg.DeleteTopicsResponse{Version: v}
	if err := r.ReadFrom(body); err != nil || len(r.Topics) != 1 {
		s.addFailure("decode the response to DeleteTopics: %v", err)
		return changeUnknown
	}
	return s.outcomeOf(r.Topics[0].ErrorCode)
}

// setRetentionVia sets retention.ms of a topic by a request to node x.
func (s *simulation) setRetentionVia(x *simNode, name, value string) outcome {
	body, v, err := s.relay(x, &message.IncrementalAlterConfigsRequest{Resources: []message.IncrementalAlterConfigsRequestResource{{
		ResourceType: 2, ResourceName: name, Configs: []message.IncrementalAlterConfigsRequestConfig{{Name: "retention.ms", Value: &value}},
	}}}, 20*time.Second)
	if err != nil {
		return changeUnknown
	}
	r := kmsg.IncrementalAlterConfigsResponse{Version: v}
	if err := r.ReadFrom(body); err != nil || len(r.Resources) != 1 {
		s.addFailure("decode the response to IncrementalAlterConfigs: %v", err)
		return changeUnknown
	}
	return s.outcomeOf(r.Resources[0].ErrorCode)
}

// unregister removes a stopped broker from the cluster. It tries all nodes until the broker is
// removed, and reports whether it was.
func (s *simulation) unregister(id wire.BrokerID) bool {
	return s.wait(60*time.Second, fmt.Sprintf("broker %d is unregistered", id), func() bool {
		for _, x := range s.nodes {
			body, v, err := s.relay(x, &message.UnregisterBrokerRequest{BrokerID: id}, 5*time.Second)
			if err != nil {
				continue
			}
			r := kmsg.UnregisterBrokerResponse{Version: v}
			if err := r.ReadFrom(body); err == nil && (r.ErrorCode == 0 || wire.ErrorCode(r.ErrorCode) == wire.ErrBrokerIDNotRegistered) {
				return true
			}
		}
		return false
	})
}

// runWorker creates, alters and deletes topics by requests to random nodes, one after the other,
// until stop is closed.
func (s *simulation) runWorker(worker int, stop chan struct{}) {
	random := rand.New(rand.NewPCG(s.seed, uint64(worker)+100))
	var mine []*simTopic
	for i := 0; ; i++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(100+random.IntN(900)) * time.Millisecond):
		}
		x := s.nodes[random.IntN(len(s.nodes))]
		if !x.ready() {
			continue
		}
		if len(mine) == 0 || random.IntN(2) == 0 {
			c := &simTopic{name: fmt.Sprintf("w%d-%d", worker, i)}
			s.mu.Lock()
			s.topics = append(s.topics, c)
			s.mu.Unlock()
			switch s.createTopicVia(x, c.name, int32(1+random.IntN(3)), int16(1+random.IntN(3))) {
			case changeMade:
				c.created = true
				mine = append(mine, c)
			case changeUnknown:
				c.maybeCreated = true
			}
			continue
		}
		k := random.IntN(len(mine))
		c := mine[k]
		if random.IntN(4) == 0 {
			mine = slices.Delete(mine, k, k+1)
			if s.deleteTopicVia(x, c.name) == changeMade {
				c.deleted = true
			} else {
				c.maybeDeleted = true
			}
			continue
		}
		value := strconv.Itoa(100_000 + i)
		switch s.setRetentionVia(x, c.name, value) {
		case changeMade:
			c.retention = value
		case changeUnknown:
			c.maybeRetentions = append(c.maybeRetentions, value)
		case changeRefused:
			s.addFailure("an alteration of topic %s was refused, though the creation of the topic was acknowledged", c.name)
		}
	}
}

// withWorkers calls a function while three workers change topics. The parameter first is the number
// of the first worker, which determines the names of its topics.
func (s *simulation) withWorkers(first int, during func()) {
	stop := make(chan struct{})
	var workers sync.WaitGroup
	for w := range 3 {
		workers.Go(func() { s.runWorker(first+w, stop) })
	}
	during()
	close(stop)
	workers.Wait()
}

// checkChanges compares the acknowledged changes of the workers with the metadata. It returns how
// many changes were acknowledged.
func (s *simulation) checkChanges() (acknowledged int) {
	m := s.nodes[0].image()
	for _, c := range s.topics {
		t := m.Topic(c.name)
		value := m.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: c.name})["retention.ms"]
		switch {
		case c.deleted && t != nil:
			s.addFailure("topic %s exists, though its deletion was acknowledged", c.name)
		case c.created && !c.deleted && !c.maybeDeleted && t == nil:
			s.addFailure("topic %s does not exist, though its creation was acknowledged", c.name)
		case !c.created && !c.maybeCreated && t != nil:
			s.addFailure("topic %s exists, though its creation was refused", c.name)
		case t != nil && c.created && value != c.retention && !slices.Contains(c.maybeRetentions, value):
			s.addFailure("topic %s has retention.ms=%q, want %q as was acknowledged", c.name, value, c.retention)
		}
		for _, yes := range []bool{c.created, c.deleted, c.retention != ""} {
			if yes {
				acknowledged++
			}
		}
	}
	return acknowledged
}

// simFamily is a kind of run. The seed determines which kind a run is.
type simFamily struct {
	name      string
	nodes     int
	run       func(s *simulation) // causes the faults, and returns when they have ended
	minFaults int                 // the least number of faults for a run to mean anything
}

// simFaults are the faults of a [simulation], by name. Each function causes a fault on node x, and
// returns the function that ends it.
var simFaults = map[string]func(s *simulation, x *simNode) (undo func()){
	"kill": func(_ *simulation, x *simNode) func() {
		x.kill()
		return func() { x.start(asMember) }
	},
	"stop": func(_ *simulation, x *simNode) func() {
		x.stop()
		return func() { x.start(asMember) }
	},
	"isolate": func(s *simulation, x *simNode) func() {
		return s.disconnect([]*simNode{x})
	},
	// The nodes are divided into two random parts.
	"halves": func(s *simulation, _ *simNode) func() {
		some := slices.Clone(s.nodes)
		s.random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
		return s.disconnect(some[:1+s.random.IntN(len(some)-1)])
	},
	// What node x sends does not arrive at one other node.
	"one way": func(s *simulation, x *simNode) func() {
		y := s.nodes[s.random.IntN(len(s.nodes))]
		if x == y {
			return s.disconnect([]*simNode{x})
		}
		from, to := x.host, y.host
		s.net.SetCut(from, to, true)
		return func() { s.net.SetCut(from, to, false) }
	},
	"hung disk": func(_ *simulation, x *simNode) func() {
		x.store.HangWrites()
		return func() {
			x.store.EndHang()
			x.restartIfAsked()
		}
	},
	// Single messages of raft are late, by up to more than an election takes.
	"late messages": func(s *simulation, _ *simNode) func() {
		return s.net.DelayRaftMessages(0.1+0.4*s.random.Float64(), s.between(time.Second, 5*time.Second))
	},
	"flipped bit": (*simulation).flipMetadataBit,
	"failing disk": func(s *simulation, x *simNode) func() {
		x.store.FailAppends(1 + s.random.IntN(5))
		return func() { x.store.FailAppends(0) }
	},
}

// disconnect disconnects some nodes from the others, in both directions, until heal is called.
func (s *simulation) disconnect(some []*simNode) (heal func()) {
	var links [][2]string
	for _, x := range some {
		for _, y := range s.nodes {
			if !slices.Contains(some, y) {
				links = append(links, [2]string{x.host, y.host}, [2]string{y.host, x.host})
			}
		}
	}
	for _, w := range links {
		s.net.SetCut(w[0], w[1], true)
	}
	return func() {
		for _, w := range links {
			s.net.SetCut(w[0], w[1], false)
		}
	}
}

// causeFaults causes random faults of the given names for a time, at most two at once. It returns
// when all of them have ended.
func (s *simulation) causeFaults(lasts time.Duration, kinds ...string) {
	type fault struct {
		undo  func()
		until time.Time
		x     *simNode
	}
	var active []fault
	for end := time.Now().Add(lasts); time.Now().Before(end); s.pause(s.between(200*time.Millisecond, 3*time.Second)) {
		active = slices.DeleteFunc(active, func(f fault) bool {
			over := time.Now().After(f.until)
			if over {
				f.undo()
			}
			return over
		})
		x := s.nodes[s.random.IntN(len(s.nodes))]
		if len(active) >= 2 || slices.ContainsFunc(active, func(f fault) bool { return f.x == x }) {
			continue
		}
		kind := kinds[s.random.IntN(len(kinds))]
		s.faultCounts[kind]++
		fmt.Fprintf(s, "--- %s: %s, node %d\n", time.Now().UTC().Format("04:05.000"), kind, x.number)
		active = append(active, fault{simFaults[kind](s, x), time.Now().Add(s.between(time.Second, 15*time.Second)), x})
	}
	for _, f := range active {
		f.undo()
	}
}

var simFamilies = []simFamily{
	{"processes end", 5, func(s *simulation) { s.causeFaults(60*time.Second, "kill", "stop") }, 3},
	{"networks break", 5, func(s *simulation) { s.causeFaults(60*time.Second, "isolate", "halves", "one way") }, 3},
	{"disks fail", 3, func(s *simulation) { s.causeFaults(60*time.Second, "hung disk", "failing disk", "kill") }, 3},
	{"all of it", 5, func(s *simulation) {
		s.causeFaults(60*time.Second, "kill", "stop", "isolate", "halves", "one way", "hung disk", "failing disk", "late messages")
	}, 3},
	{"seven nodes", 7, func(s *simulation) {
		s.causeFaults(45*time.Second, "kill", "stop", "isolate", "halves", "one way", "hung disk", "failing disk")
	}, 3},
	{"directories are lost and nodes move", 5, (*simulation).replaceNodes, 2},
	{"a long partition", 5, (*simulation).longDisconnection, 1},
	{bitsFlip, 5, func(s *simulation) { s.causeFaults(120*time.Second, "flipped bit") }, 10},
	{"messages overtake each other", 3, (*simulation).electWithLateMessages, 10},
	{"the voters change", 5, (*simulation).loseControllersAfterVoterChanges, 3},
}

// electWithLateMessages makes the followers depose their leader again and again, while half of raft's messages are late.
// So the second follower often stands for election before the first has its votes.
func (s *simulation) electWithLateMessages() {
	for range 100 {
		s.faultCounts["late messages"]++
		undo := s.net.DelayRaftMessages(0.5, 2*time.Second)
		var followers sync.WaitGroup
		for _, x := range s.nodes {
			q := x.currentProcess().Quorum()
			if leader, _, _ := q.Leader(); !leader.IsZero() { // zero after an error
				followers.Go(func() { q.Depose(leader) })
			}
		}
		followers.Wait()
		s.pause(s.between(0, 100*time.Millisecond))
		undo()
		s.pause(3 * time.Second)
	}
}

// replaceNodes restarts some nodes in one of two ways: a member with another address, or a new node
// with an empty directory in the place of a lost one.
func (s *simulation) replaceNodes() {
	for range 2 + s.random.IntN(3) {
		i := s.random.IntN(len(s.nodes))
		x := s.nodes[i]
		if s.random.IntN(2) == 0 {
			s.faultCounts["moved"]++
			s.causeFaults(s.between(time.Second, 10*time.Second), "kill", "isolate")
			x.kill()
			if !raceDetector { // hashicorp/raft races with itself when a member's address changes: see kraftgotest.MovesMembers
				x.host = fmt.Sprintf("10.0.%d.%d", s.faultCounts["moved"], x.number)
			}
			s.pause(s.between(0, 5*time.Second))
			x.start(asMember)
		} else {
			s.faultCounts["wiped"]++
			old := x.currentProcess().Dir().Broker
			x.kill()
			x.wipe()
			s.pause(s.between(0, 5*time.Second))
			x.start(asNewNode)
			if !s.wait(time.Minute, "a node with an empty directory joins", x.ready) || !s.unregister(old) {
				return
			}
		}
		s.faultCounts["replaced"]++
		// The cluster has three voters. If two of them lost their directories, no majority would be
		// left. So the next node is replaced only after the cluster has recovered.
		if !s.awaitNoProblem(time.Minute, "the cluster recovers after a node was replaced", s.clusterProblem) {
			return
		}
	}
}

// longDisconnection disconnects two parts of the cluster until each part has removed the other's
// nodes from its gossip. After that, the nodes must find each other without help.
func (s *simulation) longDisconnection() {
	some := slices.Clone(s.nodes)
	s.random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	onePart := some[:1+s.random.IntN(len(some)-1)]
	heal := s.disconnect(onePart)
	s.faultCounts["long partition"]++
	s.pause(5 * time.Minute)
	for _, x := range s.nodes {
		for _, m := range x.currentProcess().Gossip().Members() {
			y := slices.IndexFunc(s.nodes, func(y *simNode) bool { return y.currentProcess().Dir().ID == m.Directory })
			if y >= 0 && slices.Contains(onePart, x) != slices.Contains(onePart, s.nodes[y]) {
				s.addFailure("node %d still has node %d in its gossip after five minutes, so this run proves nothing", x.number, s.nodes[y].number)
			}
		}
	}
	s.checkParts(onePart)
	heal()
}

// checkParts checks both parts of the cluster before they are connected again; the parameter
// onePart has the nodes of one of them. At most one part has a controller. This controller has
// fenced the brokers of the other part, and no others.
func (s *simulation) checkParts(onePart []*simNode) {
	controllers := 0
	for _, x := range s.nodes {
		if x.currentProcess().Quorum().LeaderTerm() == 0 {
			continue
		}
		controllers++
		for _, y := range s.nodes {
			b := x.image().BrokerByDirectory(y.currentProcess().Dir().ID)
			if b == nil || b.Fenced != (slices.Contains(onePart, x) != slices.Contains(onePart, y)) {
				s.addFailure("after five minutes, controller %d has node %d as %+v, want it fenced only if it is in the other part", x.number, y.number, b)
			}
		}
	}
	if controllers > 1 {
		s.addFailure("%d nodes are the controller after five minutes, want at most one", controllers)
	}
}

// simulate makes one run. The directories of its nodes are below root.
func simulate(t *testing.T, root string, seed uint64) {
	family := simFamilies[seed%uint64(len(simFamilies))]
	random := rand.New(rand.NewPCG(seed, 1))
	s := &simulation{
		t: t, seed: seed, random: random, net: simulated.NewNet(rand.New(rand.NewPCG(seed, 2))), root: root, faultCounts: map[string]int{},
		hashes: map[wire.Index]metadata.Hash{}, controllers: map[wire.Term]wire.UUID{},
	}
	s.flipsMetadata = family.name == bitsFlip
	s.hasRaftFiles = s.flipsMetadata
	s.net.SetLatency(s.between(200*time.Microsecond, 20*time.Millisecond))
	s.net.SetLoss(random.Float64() * 0.05)
	for i := range family.nodes {
		s.nodes = append(s.nodes, s.newNode(i+1))
	}
	s.nodes[0].start(asFounder)
	s.wait(10*time.Second, "the founder serves", s.nodes[0].ready)
	for _, x := range s.nodes[1:] { // all at once
		x.start(asNewNode)
	}
	if s.awaitNoProblem(time.Minute, "all nodes join", s.clusterProblem) {
		s.runFamily(family)
	}
	for _, x := range s.nodes {
		x.kill()
	}
	s.pause(time.Minute) // memberlist does not wait for its own goroutines
	if len(s.failures) > 0 {
		t.Errorf("seed %d (%s):\n%s\n%s", seed, family.name, strings.Join(s.failures, "\n"), lastLines(s.log.String(), 400))
	}
}

// runFamily is the part of a run after the start of all nodes. It causes the faults while workers
// change topics, and then checks that the cluster recovers and has all acknowledged changes.
func (s *simulation) runFamily(family simFamily) {
	s.withWorkers(0, func() {
		s.pause(s.between(0, 3*time.Second))
		family.run(s)
		s.net.SetLoss(0)
	})
	// The workers may wait up to 20 seconds for a response that does not come. The time for the
	// recovery begins after that.
	recoveryBegin := time.Now()
	if !s.awaitNoProblem(15*time.Second, "the cluster recovers after the last fault", s.clusterProblem) {
		return
	}
	recoveryTime := time.Since(recoveryBegin)
	s.withWorkers(10, func() { s.pause(5 * time.Second) })
	if !s.awaitNoProblem(5*time.Second, "the cluster has no problem when the workers have ended", s.clusterProblem) || !s.awaitNoProblem(time.Minute, "all nodes find each other in the gossip", s.gossipProblem) {
		return
	}
	s.t.Logf("seed %d (%s): recovered %s after the faults and the requests of the workers had ended; faults %v; %d terms, %d commands, %d topics", s.seed, family.name, recoveryTime.Round(time.Millisecond), s.faultCounts, len(s.controllers), len(s.hashes), len(s.topics))
	acknowledged := s.checkChanges()
	total := 0
	for _, n := range s.faultCounts {
		total += n
	}
	if total < family.minFaults || acknowledged < 10 {
		s.addFailure("%d faults and %d acknowledged changes, want at least %d and 10 for the run to mean anything", total, acknowledged, family.minFaults)
	}
}

// lastLines returns the last n lines of a text.
func lastLines(text string, n int) string {
	lines := strings.Split(text, "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// numberFromEnvironment returns the number in an environment variable, or byDefault if it has none.
func numberFromEnvironment(name string, byDefault int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return byDefault
}

// TestSimulatedMetadata runs SIM_SEEDS seeds, beginning with SIM_FIRST. By default, these are two
// of each [simFamily].
func TestSimulatedMetadata(t *testing.T) {
	wait.Long(t)
	root, err := os.MkdirTemp("/dev/shm", "kraftgo-sim-")
	if err != nil {
		root = t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(root) })
	first := numberFromEnvironment("SIM_FIRST", 0)
	for seed := first; seed < first+numberFromEnvironment("SIM_SEEDS", 2*len(simFamilies)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { simulate(t, root, uint64(seed)) })
		})
	}
}
