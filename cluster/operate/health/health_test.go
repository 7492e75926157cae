package health

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
)

func textsOf(list []operate.Problem) []string {
	var out []string
	for _, p := range list {
		out = append(out, p.Text)
	}
	return out
}

// healthyCluster returns a cluster of three brokers that all vote, and a topic with a replica on
// each of them.
func healthyCluster() operate.Survey {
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

// Each fault of a cluster is reported as a problem, with its kind and its broker. A state that is
// no fault, but worth knowing for an operator, is reported as a note.
func TestHealthNamesEachFault(t *testing.T) {
	changePartition := func(s *operate.Survey, change func(*kadm.PartitionDetail)) {
		p := s.Topics["t"].Partitions[0]
		change(&p)
		s.Topics["t"].Partitions[0] = p
	}
	moves := map[operate.TopicPartition]operate.Reassignment{{Topic: "t", Partition: 0}: {Replicas: []int32{1, 2, 3}, Adding: []int32{3}}}
	surveyChange := func(change func(*kadm.PartitionDetail)) func(*operate.Survey) {
		return func(s *operate.Survey) { changePartition(s, change) }
	}
	for _, c := range []struct {
		name   string
		change func(*operate.Survey)
		moves  map[operate.TopicPartition]operate.Reassignment
		// want is a report: SEVERITY KIND of BROKER: TEXT; WHY; NEXT. BROKER is -1 (NoBroker) if
		// the problem is not about one broker. Dots stand for any text.
		want string
	}{
		{name: "a fenced broker", change: func(s *operate.Survey) {
			s.Brokers[1].State, s.Brokers[1].ReplicaCount = operate.StateFenced, 1
			s.Quorum.Replicas[1].LastFetch = time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)
		}, want: "warning broker-fenced of 2: broker 2 (host:9002) is fenced; ...since 2026-01-02 03:04:05; start it on host...'kraftgo node drain 2'..."},
		{name: "a broker with a successor", change: func(s *operate.Survey) {
			s.Brokers[1].State, s.Notes = operate.StateFenced, map[int32]admincall.BrokerNote{2: {Successor: new(int32(4))}}
		}, want: "warning broker-fenced of 2: ...; wait: broker 4 has its address..."},
		{name: "a broker with a successor, and the only replica of a partition", change: func(s *operate.Survey) {
			s.Brokers[1].State, s.Brokers[1].LeaderlessReplicas, s.Notes = operate.StateFenced, 1, map[int32]admincall.BrokerNote{2: {Successor: new(int32(4))}}
		}, want: "...broker-fenced of 2: ...; 1 of its partitions has no leader...with other addresses than broker 4 has...--broker-id 2 --replace..."},
		{name: "a fenced voter", change: func(s *operate.Survey) { s.Brokers[1].State = operate.StateFenced },
			want: "warning voters-down of -1: the metadata quorum lacks 1 of its 3 voters: if one more fails, nothing can be changed; ...do not answer: 2; start them..."},
		{name: "two voters that have just failed", change: func(s *operate.Survey) { s.Brokers[1].Unreachable, s.Brokers[2].Unreachable = true, true },
			want: "critical voters-down of -1: the metadata quorum lacks 2 of its 3 voters: nothing can be changed; ..."},
		{name: "a voter that is no broker and is silent", change: func(s *operate.Survey) {
			now := time.Now()
			s.Quorum.Replicas[0].LastFetch = now
			s.Quorum.Replicas[2] = operate.QuorumReplica{Node: 3000, Role: operate.RoleVoter, LastFetch: now.Add(-time.Minute)}
		}, want: "warning voters-down of -1: ...; ...do not answer: 3000; ..."},
		{name: "a broker that is down and not fenced yet", change: func(s *operate.Survey) {
			s.Brokers[1].Unreachable, s.Brokers[1].UnreachableWhy = true, "nothing listens"
		},
			want: "warning broker-unreachable of 2: broker 2 (host:9002) does not answer; nothing listens; start it on host; if it is gone for good, 'kraftgo node remove 2' forgets it"},
		{name: "a leader that is down and not fenced yet", change: func(s *operate.Survey) { s.Brokers[1].Unreachable, s.Brokers[1].Leads = true, 7 },
			want: "critical broker-unreachable of 2: ...; ...leads 7 partitions...; start it..."},
		{name: "a partition whose only broker is down", change: func(s *operate.Survey) {
			changePartition(s, func(p *kadm.PartitionDetail) { p.Leader, p.Replicas, p.ISR = -1, []int32{2}, []int32{2} })
			s.Brokers[1].State = operate.StateFenced
		}, want: "critical partitions-leaderless of -1: 1 partition has no leader, and can be neither written nor read: t-0; ...broker 2 (down, 1 replica); start these brokers..."},
		{name: "a partition whose only in-sync replica is down", change: func(s *operate.Survey) {
			changePartition(s, func(p *kadm.PartitionDetail) { p.Leader, p.ISR = -1, []int32{2} })
			s.Brokers[1].State = operate.StateFenced
		}, want: "critical partitions-leaderless of -1: ...; no replica on a broker that is alive has all records...broker 2 (down, 1 replica); ...'kraftgo topic elect t:0 --unclean'..."},
		{name: "a partition that has no leader although all its brokers are alive", change: surveyChange(func(p *kadm.PartitionDetail) { p.Leader = -1 }),
			want: "critical partitions-leaderless of -1: ...; ...none of them may lead; wait for an election..."},
		{name: "a replica that is behind", change: surveyChange(func(p *kadm.PartitionDetail) { p.ISR = []int32{1, 2} }),
			want: "warning partitions-under-replicated of -1: 1 partition has fewer replicas in sync than it should: t-0; replicas are not in sync on broker 3 (behind, 1 replica); wait..."},
		{name: "too few replicas for acks=all", change: func(s *operate.Survey) {
			changePartition(s, func(p *kadm.PartitionDetail) { p.ISR = []int32{1} })
			s.Brokers[1].State, s.MinInSync = operate.StateFenced, map[string]int{"t": 2}
		}, want: "critical partitions-under-min-isr of -1: writes with acks=all are refused...t-0; ...broker 2 (down, 1 replica), broker 3 (behind, 1 replica); start the brokers that are down...'kraftgo config set topic..."},
		{name: "a replica that is being added", change: surveyChange(func(p *kadm.PartitionDetail) { p.ISR = []int32{1, 2} }), moves: moves,
			want: "note partitions-moving of -1: 1 partition is being moved...; ; see 'kraftgo reassign status'"},
		{name: "a replica that is not in sync while another is being added", change: surveyChange(func(p *kadm.PartitionDetail) { p.ISR = []int32{1} }), moves: moves,
			want: "warning partitions-under-replicated of -1: 1 partition has fewer..."},
		{name: "no controller", change: func(s *operate.Survey) {
			s.Quorum, s.QuorumErr = operate.Quorum{Leader: -1}, operate.Refuse("%w", operate.ErrNoController)
		}, want: "critical controller-missing of -1: ...may be out of date; ; Start those that are down...'kraftgo cluster recover'..."},
		{name: "an Apache Kafka with ZooKeeper", change: func(s *operate.Survey) {
			s.Quorum, s.QuorumErr = operate.Quorum{Leader: -1}, operate.Refuse("describe the quorum: not known")
		},
			want: "warning quorum-unknown of -1: describe the quorum: not known; ; "},
		{name: "a client without rights", change: func(s *operate.Survey) {
			s.Quorum, s.QuorumErr = operate.Quorum{Leader: -1}, operate.WrapError("describe the quorum", kerr.ClusterAuthorizationFailed)
		}, want: "warning quorum-unknown of -1: ...; ...may not describe the cluster; 'kraftgo acl grant..."},
		{name: "topics that the client is not allowed to see", change: func(s *operate.Survey) { s.HiddenTopics = []string{"a", "b"} }, want: "note topics-hidden of -1: 2 topics are not checked...a, b; ; 'kraftgo acl grant..."},
		{name: "two voters of three brokers", change: func(s *operate.Survey) {
			s.Quorum.Replicas[2].Role = operate.RoleObserver
			s.Brokers[2].Cordoned = true
		},
			want: "warning voters-missing of -1: 2 of 3 brokers vote...; these brokers are cordoned or down, and get no vote: 3; ..."},
		{name: "a cordoned broker", change: func(s *operate.Survey) { s.Brokers[2].Cordoned = true }, want: "note broker-cordoned of 3: ...it gets no new replicas...; ; 'kraftgo node uncordon 3'..."},
		{name: "a cordoned voter", change: func(s *operate.Survey) { s.Brokers[2].Cordoned, s.Brokers[2].Quorum = true, operate.RoleVoter }, want: "note broker-cordoned of 3: ...but still votes...; ; ...'kraftgo node decommission 3 --watch'..."},
		{name: "a cordoned observer", change: func(s *operate.Survey) { s.Brokers[2].Cordoned, s.Brokers[2].Quorum = true, operate.RoleObserver }, want: "note broker-cordoned of 3: ...and no vote; ; ..."},
		{name: "an upgrade that is not finalized", change: func(s *operate.Survey) {
			s.Features = operate.Features{Features: []*operate.Feature{{Name: operate.LevelFeature, Finalized: 1, Max: 2, Pending: true}}}
		}, want: "note upgrade-pending of -1: ...level 2...; ; 'kraftgo cluster upgrade finalize'..."},
		{name: "compacted topics before level 3", change: func(s *operate.Survey) {
			s.Features, s.UnprotectedTopics = operate.Features{Features: []*operate.Feature{{Name: operate.LevelFeature, Finalized: 2, Max: 3, Pending: true}}}, []string{"state"}
		}, want: "note upgrade-pending of -1: ...completes the protection...: state; ; 'kraftgo cluster upgrade finalize'...'kraftgo topic compare'..."},
		{name: "an upgrade that is under way", change: func(s *operate.Survey) { s.Features.Behind = []int32{3} }, want: "note versions-differ of -1: these brokers run an older version than others: 3; ..."},
		// Broker 1 gets the id 4. So broker 1 is not listed any more, and still has a replica.
		{name: "a removed broker with replicas", change: func(s *operate.Survey) {
			s.Brokers[0].ID, s.Quorum.Replicas[0].Node = 4, 4
			changePartition(s, func(p *kadm.PartitionDetail) { p.Leader, p.ISR = 2, []int32{2, 3} })
		}, want: "...note broker-removed of 1: ...'kraftgo node drain 1'..."},
	} {
		s := healthyCluster()
		if h := Assess(s, nil, nil); !h.Healthy() || len(h.Notes) > 0 {
			t.Fatalf("before the fault: got %+v, want neither a problem nor a note", h)
		}
		c.change(&s)
		var got []string
		h := Assess(s, c.moves, nil)
		for _, p := range append(slices.Clone(h.Problems), h.Notes...) {
			got = append(got, fmt.Sprintf("%s %s of %d: %s; %s; %s", p.Severity, p.Kind, p.Broker, p.Text, p.Why, p.Next))
		}
		parts := strings.Split(c.want, "...")
		for i, part := range parts {
			parts[i] = regexp.QuoteMeta(part)
		}
		want := regexp.MustCompile("^" + strings.Join(parts, ".*") + "$")
		if !slices.ContainsFunc(got, want.MatchString) {
			t.Errorf("%s: want\n%s\ngot\n%s", c.name, c.want, strings.Join(got, "\n"))
		}
		if isNote := strings.HasPrefix(c.want, "note"); isNote != h.Healthy() {
			t.Errorf("%s: Healthy returned %t, want %t", c.name, h.Healthy(), isNote)
		}
	}
}

// Brokers of Kafka before 4.0 do not list fenced brokers. So a broker that they do not list is
// perhaps only down, and must not be reported as removed.
func TestAnUnlistedBrokerOfOldKafkaIsNotReportedAsRemoved(t *testing.T) {
	s := healthyCluster()
	s.Brokers, s.ListsFenced = s.Brokers[:2], false
	if h := Assess(s, nil, nil); !h.Healthy() || len(h.Notes) > 0 {
		t.Errorf("got %+v, want neither a problem nor a note", h)
	}
}

// A broker that lacks the client's listener is not listed. It runs, and must not be drained.
func TestABrokerWithoutTheListenerIsNotRemoved(t *testing.T) {
	for leader, want := range map[int32]operate.Severity{2: operate.Note, -1: operate.Critical} {
		s := healthyCluster()
		s.Brokers = s.Brokers[1:]
		p := s.Topics["t"].Partitions[0]
		p.Leader, s.Features.Features = leader, []*operate.Feature{{Name: operate.LevelFeature}}
		s.Topics["t"].Partitions[0] = p
		h := Assess(s, nil, nil)
		if all := append(h.Problems, h.Notes...); len(all) != 1 || all[0].Kind != operate.ListenerMissing || all[0].Severity != want {
			t.Errorf("with leader %d: got %+v, want only a missing listener, with the severity %s", leader, all, want)
		}
	}
}

func TestHealthSuggestsToReplaceALostBroker(t *testing.T) {
	s := healthyCluster()
	s.Features.Features = []*operate.Feature{{Name: operate.LevelFeature}}
	s.Brokers[1].State, s.Brokers[1].ReplicaCount = operate.StateFenced, 1
	if h := Assess(s, nil, nil); !strings.Contains(h.Problems[0].Next, "--broker-id 2 --replace") {
		t.Errorf("the next step is %q, want 'kraftgo join --replace' in it", h.Problems[0].Next)
	}
}

func TestHealthNamesThePartitionsThatStallWithoutAQuorum(t *testing.T) {
	const want = "writes with acks=all are not acknowledged in 2 partitions, since no controller can replace a leader or shrink an ISR: t-0, t-1"
	for name, c := range map[string]struct {
		down      []int32
		quorumErr error
		isStalled bool
	}{
		"no controller":                   {[]int32{2, 3}, operate.ErrNoController, true},
		"a controller without a majority": {[]int32{2, 3}, nil, true},
		"a controller with a majority":    {[]int32{3}, nil, false},
	} {
		s := healthyCluster()
		s.QuorumErr = c.quorumErr
		s.Topics["t"].Partitions[1] = kadm.PartitionDetail{Topic: "t", Partition: 1, Leader: 3, Replicas: []int32{3, 1}, ISR: []int32{3, 1}}
		s.Topics["t"].Partitions[2] = kadm.PartitionDetail{Topic: "t", Partition: 2, Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}
		for _, id := range c.down {
			s.Broker(id).Unreachable = true
		}
		if got := textsOf(Assess(s, nil, nil).Problems); slices.Contains(got, want) != c.isStalled {
			t.Errorf("%s: the problems are %q; want %q among them: %v", name, got, want, c.isStalled)
		}
	}
}
