package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Health is the result of a check of the cluster.
type Health struct {
	Problems []operate.Problem // faults, which an operator should repair; the worst first
	Notes    []operate.Problem // no faults, but worth knowing for an operator
}

// Healthy reports whether Problems is empty.
func (h Health) Healthy() bool { return len(h.Problems) == 0 }

// Get requests the state of the brokers and of the metadata quorum, and returns the faults and
// notes that follow from this state. What it could not find out is in notes of the kind [operate.NotChecked].
func Get(ctx context.Context, c *operate.Client) (Health, error) { return GetWith(ctx, c, nil) }

// GetWith is [Get] for a caller that has just listed all topics, unless topics is nil.
func GetWith(ctx context.Context, c *operate.Client, topics kadm.TopicDetails) (Health, error) {
	s, err := c.ListBrokersWith(ctx, topics)
	if err != nil {
		return Health{}, err
	}
	// A slow broker makes the check slow. If it is set aside meanwhile, the findings are out of date.
	watched, endWatch := watchAside(ctx, c, s)
	h := checkHealth(watched, c, s)
	if isOutdated := endWatch(); !isOutdated {
		return h, nil
	}
	if s, err = c.ListBrokers(ctx); err != nil {
		return Health{}, err
	}
	return checkHealth(ctx, c, s), nil
}

// checkHealth is [Get] for a result of ListBrokers.
func checkHealth(ctx context.Context, c *operate.Client, listed operate.Survey) Health {
	s := c.CompleteSurvey(ctx, listed)
	g := newGaps()
	reports := requestReports(ctx, c, &s, g)
	dirs := requestLogDirs(ctx, c, &s, g)
	var moves map[operate.TopicPartition]operate.Reassignment // without them, replicas that are being added count as not in sync
	var balancer *operate.Balancer
	var movesErr error
	g.askController(ctx, &s, subjectMoves, func(ctx context.Context) error {
		moves, balancer, movesErr = operate.ListMoves(ctx, c.WayToController(&s))
		return movesErr
	})
	if movesErr == nil {
		updateEndedMoves(ctx, c, &s)
	}
	lacking := underReplicatedTopics(s.Topics)
	s.MinInSync = c.MinInSync(ctx, lacking)
	if len(s.MinInSync) < len(lacking) {
		g.add(subjectMinInSync, operate.NoBroker, errNoSetting)
	}
	var err error
	s.HiddenTopics, err = c.HiddenTopics(ctx, s.Topics, dirs)
	g.add(subjectHidden, operate.NoBroker, err)
	s.UnprotectedTopics = unprotectedTopics(ctx, c, &s)
	h := Assess(s, moves, dirs)
	h.Notes = append(h.Notes, balancerNotes(balancer)...)
	if balancer != nil { // a controller of kraftgo has just answered
		g.askController(ctx, &s, subjectMirrors, func(ctx context.Context) error { return addMirrorProblems(ctx, c, &h) })
	}
	if s.IsKraftgo() {
		g.add(subjectMirrors, operate.NoBroker, movesErr) // the same request carries both
		addShareProblems(ctx, c, &h, &s, g)
		addScheduleNotes(ctx, c, &h, &s, g)
		h.assessReports(reports, g)
	}
	operate.SortBySeverity(h.Problems)
	h.Notes = append(h.Notes, g.notes()...)
	return h
}

// underReplicatedTopics returns the topics that have a replica which is not in sync.
func underReplicatedTopics(topics kadm.TopicDetails) []string {
	found := map[string]bool{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if len(p.ISR) < len(p.Replicas) {
			found[p.Topic] = true
		}
	})
	return slices.Sorted(maps.Keys(found))
}

// Assess is [Get] without requests. It derives the health from what brokers have
// reported before: a Survey, the reassignments that are under way, and the log directories. The
// last two may be nil if they are not known.
func Assess(s operate.Survey, moves map[operate.TopicPartition]operate.Reassignment, dirs []operate.LogDir) Health {
	s.Moves = moves
	var h Health
	s.WithoutListener = brokersWithoutListener(&s)
	h.assessListeners(&s)
	for _, b := range s.Brokers {
		h.assessBroker(&s, b, dirs)
		h.assessReach(&s, b)
		h.assessAside(&s, b)
	}
	h.assessPartitions(&s, moves)
	h.Notes = append(h.Notes, removalNotes(&s, dirs)...)
	h.assessQuorum(&s)
	h.assessVersions(&s)
	h.assessSettings(&s)
	h.assessOmittedSettings(&s)
	h.assessSingleReplicas(&s)
	if s.ListsFenced { // otherwise a broker that is not listed is perhaps fenced, and not removed
		h.Notes = append(h.Notes, removedBrokerNotes(s)...)
	}
	if n := len(s.HiddenTopics); n > 0 {
		h.add(operate.Problem{Kind: operate.TopicsHidden, Severity: operate.Note, Broker: operate.NoBroker, Next: "'kraftgo acl grant USER describe topic \"*\"' allows it",
			Text: fmt.Sprintf("%s %s not checked, since the user of this client may not describe %s: %s",
				plural.Count(n, "topic"), plural.Pick(n, "is", "are"), plural.Pick(n, "it", "them"), operate.FormatNames(s.HiddenTopics))})
	}
	operate.SortBySeverity(h.Problems)
	for i := range h.Notes {
		if !slices.Contains([]operate.ProblemKind{operate.ProtectionDiffers, operate.SettingKeptByNode, operate.DenyAvoidable}, h.Notes[i].Kind) {
			h.Notes[i].Severity = operate.Note
		}
	}
	return h
}

// add adds a problem, or a note if that is its severity.
func (h *Health) add(p operate.Problem) {
	if p.Severity == operate.Note {
		h.Notes = append(h.Notes, p)
	} else {
		h.Problems = append(h.Problems, p)
	}
}

func (h *Health) assessBroker(s *operate.Survey, b *operate.Broker, dirs []operate.LogDir) {
	if !b.IsAlive() {
		h.add(operate.Problem{Kind: operate.BrokerFenced, Severity: operate.Warning, Broker: b.ID, Text: fmt.Sprintf("broker %d (%s) is fenced", b.ID, b.Address()),
			Why: describeAbsence(s, b.ID), Next: howToRestore(s, b)})
	}
	if b.Unreachable {
		severity, why := operate.Warning, b.UnreachableWhy
		if b.Leads > 0 {
			severity = operate.Critical
			why += fmt.Sprintf(". It leads %s, which can be neither written nor read until %s",
				plural.Count(b.Leads, "partition"), plural.Pick(b.Leads, "another broker leads it", "other brokers lead them"))
		}
		h.add(operate.Problem{Kind: operate.BrokerUnreachable, Severity: severity, Broker: b.ID, Text: fmt.Sprintf("broker %d (%s) does not answer", b.ID, b.Address()),
			Why: why, Next: howToRestore(s, b)})
	}
	for _, d := range dirs {
		if d.Broker != b.ID {
			continue
		}
		// If too few replicas of a partition are in sync, a leader that runs kraftgo reports this
		// as a fault. The fault is left out here, since assessPartitions reports the partition with
		// the cause.
		d.Faults = slices.DeleteFunc(slices.Clone(d.Faults), func(f operate.PartitionFault) bool {
			return isUnderMinISR(s, f.TopicPartition) && admincall.CauseOf(f.Reason) == admincall.UnderMinISR
		})
		h.Problems = append(h.Problems, logDirProblems(d)...)
		for _, note := range compactionNotes(d) {
			h.add(note)
		}
		if isAlmostFull(d) {
			h.add(operate.Problem{Kind: operate.DiskAlmostFull, Severity: operate.Note, Broker: b.ID, Next: operate.WaysToMakeRoom,
				Text: fmt.Sprintf("broker %d has %s left of %s on the disk of %s", b.ID, operate.FormatBytes(d.FreeBytes), operate.FormatBytes(d.TotalBytes), d.Path)})
		}
	}
	switch {
	case b.Cordoned && (b.Quorum == operate.RoleVoter || b.Quorum == operate.RoleLeader):
		h.add(operate.Problem{Kind: operate.BrokerCordoned, Severity: operate.Note, Broker: b.ID,
			Text: fmt.Sprintf("broker %d is cordoned: it gets no new replicas, but still votes in the metadata quorum", b.ID),
			Next: fmt.Sprintf("'kraftgo node uncordon %d' lets it get new replicas again; 'kraftgo node decommission %[1]d --watch' takes it out of the cluster and the quorum", b.ID)})
	case b.Cordoned && s.QuorumErr != nil: // its vote is not known
		h.add(operate.Problem{Kind: operate.BrokerCordoned, Severity: operate.Note, Broker: b.ID, Next: fmt.Sprintf("'kraftgo node uncordon %d' lets it get new replicas again", b.ID),
			Text: fmt.Sprintf("broker %d is cordoned: it gets no new replicas", b.ID)})
	case b.Cordoned:
		h.add(operate.Problem{Kind: operate.BrokerCordoned, Severity: operate.Note, Broker: b.ID, Next: fmt.Sprintf("'kraftgo node uncordon %d' lets it get new replicas and a vote again", b.ID),
			Text: fmt.Sprintf("broker %d is cordoned: it gets no new replicas, and no vote", b.ID)})
	}
}

// describeAbsence returns the possible reasons why a broker is fenced and, if that is known, since
// when the controller has not heard from it.
func describeAbsence(s *operate.Survey, broker int32) string {
	if failure := s.Notes[broker].Failure; failure != "" {
		return "it has stopped with this error: " + escape.Line(failure)
	}
	for _, r := range s.Quorum.Replicas {
		if r.Node == broker && !r.LastFetch.IsZero() {
			return "its process is down, is still starting, or does not reach the controller, which has not heard from it since " + r.LastFetch.Format(time.DateTime)
		}
	}
	return "its process is down, is still starting, or does not reach the controller"
}

// howToRestore returns how to start a broker that is down, and what to do if the broker is gone for
// good.
func howToRestore(s *operate.Survey, b *operate.Broker) string {
	if successor := s.Notes[b.ID].Successor; successor != nil {
		takeover := fmt.Sprintf("broker %d has its address, and takes over its replicas as far as the disks have free space (cluster.balance.disk.percent). Then broker %d is removed", *successor, b.ID)
		if b.LeaderlessReplicas == 0 {
			return "wait: " + takeover
		}
		return fmt.Sprintf("%d of its partitions %s no leader to copy from. If its directory still exists, start a node from it, with other addresses than broker %d has. "+
			"Or else give up what only it had with 'kraftgo join --data DIR --token-file FILE --broker-id %d --replace' or by deleting these topics. Apart from that, %s",
			b.LeaderlessReplicas, plural.Pick(b.LeaderlessReplicas, "has", "have"), *successor, b.ID, takeover)
	}
	start := "start it on " + b.Host
	if s.IsKraftgo() {
		start += " ('kraftgo start --data DIR')"
	}
	if s.Notes[b.ID].Failure != "" {
		start = "remove that cause. If it does not start again by itself then, " + start
	}
	if b.ReplicaCount == 0 {
		return fmt.Sprintf("%s; if it is gone for good, 'kraftgo node remove %d' forgets it", start, b.ID)
	}
	start += "; if it is gone for good, "
	if s.IsKraftgo() {
		start += fmt.Sprintf("a new node takes its place with 'kraftgo join --data DIR --token-file FILE --broker-id %d --replace', or ", b.ID)
	}
	if missing := brokersMissingFor(s, b.ID); missing > 0 {
		start += fmt.Sprintf("let %s join: then ", plural.Count(missing, "more broker"))
	}
	return fmt.Sprintf("%s'kraftgo node drain %d' re-creates its replicas on other brokers", start, b.ID)
}

// brokersMissingFor returns how many brokers must join before the other brokers can take over all
// replicas of a broker. A broker cannot have two replicas of the same partition.
func brokersMissingFor(s *operate.Survey, broker int32) int {
	others, most := 0, 0
	for _, b := range s.Brokers {
		if b.ID != broker && b.IsAlive() {
			others++
		}
	}
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if slices.Contains(p.Replicas, broker) {
			most = max(most, operate.SettledCount(p, s.Moves))
		}
	})
	return max(most-others, 0)
}

func (h *Health) assessQuorum(s *operate.Survey) {
	voters := s.Quorum.CountVoters()
	switch {
	case errors.Is(s.QuorumErr, operate.ErrNoController):
		h.add(operate.Problem{Kind: operate.ControllerMissing, Severity: operate.Critical, Broker: operate.NoBroker, Next: operate.HowToElect,
			Text: fmt.Sprintf("%v. What brokers report about fenced brokers and about partitions may be out of date", s.QuorumErr)})
	case s.QuorumErr != nil:
		p := operate.Problem{Kind: operate.QuorumUnknown, Severity: operate.Warning, Broker: operate.NoBroker, Text: s.QuorumErr.Error()}
		if errors.Is(s.QuorumErr, kerr.ClusterAuthorizationFailed) {
			p.Denial = true
			p.Why, p.Next = "the user of this client may not describe the cluster", grantDescribe+" allows it"
		}
		h.add(p)
	case voters < 3 && len(s.Brokers) >= 3:
		h.add(operate.Problem{Kind: operate.VotersMissing, Severity: operate.Warning, Broker: operate.NoBroker, Text: fmt.Sprintf("%d of %d brokers %s in the metadata quorum, 3 should",
			voters, len(s.Brokers), plural.Pick(voters, "votes", "vote")),
			Why: whyVotersAreMissing(s), Next: howToAddVoters(s)})
	case voters == 1:
		h.add(operate.Problem{Kind: operate.SingleVoter, Severity: operate.Note, Broker: operate.NoBroker, Next: howToAddVoters(s),
			Text: "one broker votes in the metadata quorum: while it is down, nothing can be changed; in a cluster of three or more brokers, three vote"})
	}
	if silent := silentVoters(s); s.QuorumErr == nil && len(silent) > 0 && voters-len(silent) <= voters/2+1 {
		severity, effect := operate.Warning, "if one more fails, nothing can be changed"
		if lacksQuorum(s) { // the controller has not noticed that yet
			severity, effect = operate.Critical, "nothing can be changed"
		}
		h.add(operate.Problem{Kind: operate.VotersDown, Severity: severity, Broker: operate.NoBroker,
			Text: fmt.Sprintf("the metadata quorum lacks %d of its %s: %s", len(silent), plural.Count(voters, "voter"), effect),
			Why:  "these nodes do not answer: " + operate.FormatIDs(silent), Next: "start them before you stop any other voter; 'kraftgo cluster quorum' lists the voters"})
	}
}

// lacksQuorum reports whether the metadata cannot be changed, since there is no controller or it has lost its majority.
func lacksQuorum(s *operate.Survey) bool {
	if s.QuorumErr != nil {
		return errors.Is(s.QuorumErr, operate.ErrNoController)
	}
	voters, silent := s.Quorum.CountVoters(), len(silentVoters(s))
	return silent > 0 && voters-silent <= voters/2
}

// whyVotersAreMissing returns what keeps brokers from voting, if that is known.
func whyVotersAreMissing(s *operate.Survey) string {
	var cannotVote []int32
	for _, b := range s.Brokers {
		if b.Quorum != operate.RoleVoter && b.Quorum != operate.RoleLeader && (b.Cordoned || !b.IsAlive()) {
			cannotVote = append(cannotVote, b.ID)
		}
	}
	if len(cannotVote) == 0 {
		return ""
	}
	return "these brokers are cordoned or down, and get no vote: " + operate.FormatIDs(cannotVote)
}

func howToAddVoters(s *operate.Survey) string {
	switch {
	case !s.IsKraftgo():
		return "start more controllers, and add them with 'add-controller' of Kafka's kafka-metadata-quorum"
	case len(s.Brokers) < 3:
		return "let more nodes join ('kraftgo join'): they get a vote by themselves"
	}
	return "wait a minute, since brokers that are alive and not cordoned get a vote by themselves: 'kraftgo cluster health --wait'"
}

// maxVoterSilence is how long a voter still counts as alive after the leader of the quorum has last
// heard from it. Voters send something at least once a second.
const maxVoterSilence = 10 * time.Second

// silentVoters returns the voters whose broker is fenced or does not answer, and the voters that
// the leader of the quorum has not heard from for longer than maxVoterSilence. A voter of Apache
// Kafka need not be a broker. Such a voter is only found in the second way.
func silentVoters(s *operate.Survey) []int32 {
	var now time.Time // by the clock of the leader
	for _, r := range s.Quorum.Replicas {
		if r.Role == operate.RoleLeader {
			now = r.LastFetch
		}
	}
	var out []int32
	for _, r := range s.Quorum.Replicas {
		b := s.Broker(r.Node)
		isSilent := b != nil && (!b.IsAlive() || b.Unreachable) || !r.LastFetch.IsZero() && now.Sub(r.LastFetch) > maxVoterSilence
		if r.Role == operate.RoleVoter && isSilent {
			out = append(out, r.Node)
		}
	}
	return out
}

// assessVersions adds notes about an upgrade that is not complete.
func (h *Health) assessVersions(s *operate.Survey) {
	level := s.Features.Feature(operate.LevelFeature)
	if len(s.Features.Behind) > 0 {
		h.add(operate.Problem{Kind: operate.VersionsDiffer, Severity: operate.Note, Broker: operate.NoBroker, Next: "upgrade them; 'kraftgo node list' shows the versions",
			Text: "these brokers run an older version than others: " + operate.FormatIDs(s.Features.Behind)})
	} else if level != nil && level.Pending {
		p := operate.Problem{Kind: operate.UpgradePending, Severity: operate.Note, Broker: operate.NoBroker,
			Text: fmt.Sprintf("the last upgrade is not finalized: the brokers know level %d of %s, and use level %d", level.Max, level.Name, level.Finalized),
			Next: "'kraftgo cluster upgrade finalize', once you are sure that you will not go back to the older version"}
		if len(s.UnprotectedTopics) > 0 {
			p.Topics = s.UnprotectedTopics
			p.Text += ". Finalizing completes the protection of compacted topics against deleted keys and aborted records that come back: " + operate.FormatNames(p.Topics)
			p.Next += ". Then 'kraftgo topic compare' finds replicas that differ already"
		}
		h.add(p)
	}
}

// removedBrokerNotes returns a note for each broker that was removed and to which replicas are
// still assigned. The note names the command that re-creates these replicas on other brokers at
// once.
func removedBrokerNotes(s operate.Survey) []operate.Problem {
	replicas := map[int32]int{}
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		for _, id := range p.Replicas {
			replicas[id]++
		}
	})
	for _, b := range s.Brokers {
		delete(replicas, b.ID)
	}
	maps.DeleteFunc(replicas, func(id int32, _ int) bool { return s.WithoutListener[id] })
	var out []operate.Problem
	for _, id := range slices.Sorted(maps.Keys(replicas)) {
		next := fmt.Sprintf("'kraftgo node drain %d' re-creates them on other brokers now", id)
		out = append(out, operate.Problem{Kind: operate.BrokerRemoved, Broker: id, Next: next,
			Text: fmt.Sprintf("broker %d was removed, and %s %s assigned to it: %s", id, plural.Count(replicas[id], "replica"), plural.Pick(replicas[id], "is", "are"), next)})
	}
	return out
}

// sortByText orders problems by their texts.
func sortByText(list []operate.Problem) {
	slices.SortFunc(list, func(a, b operate.Problem) int { return cmp.Compare(a.Text, b.Text) })
}
