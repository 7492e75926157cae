package operate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Health is the result of a check of the cluster.
type Health struct {
	Problems []Problem // faults, which an operator should repair; the worst first
	Notes    []Problem // no faults, but worth knowing for an operator
}

// Healthy reports whether Problems is empty.
func (h Health) Healthy() bool { return len(h.Problems) == 0 }

// Health requests the state of the brokers and of the metadata quorum, and returns the faults and
// notes that follow from this state. What it could not find out is in notes of the kind [NotChecked].
func (c *Client) Health(ctx context.Context) (Health, error) { return c.HealthWith(ctx, nil) }

// HealthWith is [Client.Health] for a caller that has just listed all topics, unless topics is nil.
func (c *Client) HealthWith(ctx context.Context, topics kadm.TopicDetails) (Health, error) {
	s, err := c.listBrokersWith(ctx, topics)
	if err != nil {
		return Health{}, err
	}
	// A slow broker makes the check slow. If it is set aside meanwhile, the findings are out of date.
	watched, endWatch := c.watchAside(ctx, s)
	h := c.checkHealth(watched, s)
	if isOutdated := endWatch(); !isOutdated {
		return h, nil
	}
	if s, err = c.listBrokers(ctx); err != nil {
		return Health{}, err
	}
	return c.checkHealth(ctx, s), nil
}

// checkHealth is [Client.Health] for a result of listBrokers.
func (c *Client) checkHealth(ctx context.Context, listed Survey) Health {
	s := c.completeSurvey(ctx, listed)
	g := newGaps()
	reports := c.requestReports(ctx, &s, g)
	dirs := c.requestLogDirs(ctx, &s, g)
	var moves map[TopicPartition]Reassignment // without them, replicas that are being added count as not in sync
	var balancer *Balancer
	var movesErr error
	g.askController(ctx, &s, subjectMoves, func(ctx context.Context) error {
		moves, balancer, movesErr = listMoves(ctx, c.wayToController(&s))
		return movesErr
	})
	if movesErr == nil {
		c.updateEndedMoves(ctx, &s)
	}
	lacking := underReplicatedTopics(s.Topics)
	s.MinInSync = c.minInSync(ctx, lacking)
	if len(s.MinInSync) < len(lacking) {
		g.add(subjectMinInSync, NoBroker, errNoSetting)
	}
	var err error
	s.HiddenTopics, err = c.hiddenTopics(ctx, s.Topics, dirs)
	g.add(subjectHidden, NoBroker, err)
	s.UnprotectedTopics = c.unprotectedTopics(ctx, &s)
	h := AssessHealth(s, moves, dirs)
	h.Notes = append(h.Notes, balancer.notes()...)
	if balancer != nil { // a controller of kraftgo has just answered
		g.askController(ctx, &s, subjectMirrors, func(ctx context.Context) error { return c.addMirrorProblems(ctx, &h) })
	}
	if s.isKraftgo() {
		g.add(subjectMirrors, NoBroker, movesErr) // the same request carries both
		c.addShareProblems(ctx, &h, &s, g)
		h.assessReports(reports, g)
	}
	sortBySeverity(h.Problems)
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

// minInSyncSetting is the name of a setting. Its value is how many replicas of a partition have to
// be in sync for producers with acks=all.
const minInSyncSetting = "min.insync.replicas"

// minInSync requests min.insync.replicas of topics. Topics whose setting is not known are left out,
// for example if this client is not allowed to read it.
func (c *Client) minInSync(ctx context.Context, topics []string) map[string]int {
	out := map[string]int{}
	for name, settings := range c.settingsOfTopics(ctx, topics, []string{minInSyncSetting}) {
		if n, ok := values(settings).number(minInSyncSetting); ok {
			out[name] = int(n)
		}
	}
	return out
}

// AssessHealth is [Client.Health] without requests. It derives the health from what brokers have
// reported before: a Survey, the reassignments that are under way, and the log directories. The
// last two may be nil if they are not known.
func AssessHealth(s Survey, moves map[TopicPartition]Reassignment, dirs []LogDir) Health {
	s.moves = moves
	var h Health
	s.withoutListener = s.brokersWithoutListener()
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
		h.add(Problem{Kind: TopicsHidden, Severity: Note, Broker: NoBroker, Next: "'kraftgo acl grant USER describe topic \"*\"' allows it",
			Text: fmt.Sprintf("%s %s not checked, since the user of this client may not describe %s: %s",
				plural.Count(n, "topic"), plural.Pick(n, "is", "are"), plural.Pick(n, "it", "them"), FormatNames(s.HiddenTopics))})
	}
	sortBySeverity(h.Problems)
	for i := range h.Notes {
		if !slices.Contains([]ProblemKind{ProtectionDiffers, SettingKeptByNode, DenyAvoidable}, h.Notes[i].Kind) {
			h.Notes[i].Severity = Note
		}
	}
	return h
}

// add adds a problem, or a note if that is its severity.
func (h *Health) add(p Problem) {
	if p.Severity == Note {
		h.Notes = append(h.Notes, p)
	} else {
		h.Problems = append(h.Problems, p)
	}
}

func (h *Health) assessBroker(s *Survey, b *Broker, dirs []LogDir) {
	if !b.isAlive() {
		h.add(Problem{Kind: BrokerFenced, Severity: Warning, Broker: b.ID, Text: fmt.Sprintf("broker %d (%s) is fenced", b.ID, b.Address()),
			Why: s.describeAbsence(b.ID), Next: s.howToRestore(b)})
	}
	if b.Unreachable {
		severity, why := Warning, b.UnreachableWhy
		if b.Leads > 0 {
			severity = Critical
			why += fmt.Sprintf(". It leads %s, which can be neither written nor read until %s",
				plural.Count(b.Leads, "partition"), plural.Pick(b.Leads, "another broker leads it", "other brokers lead them"))
		}
		h.add(Problem{Kind: BrokerUnreachable, Severity: severity, Broker: b.ID, Text: fmt.Sprintf("broker %d (%s) does not answer", b.ID, b.Address()),
			Why: why, Next: s.howToRestore(b)})
	}
	for _, d := range dirs {
		if d.Broker != b.ID {
			continue
		}
		// If too few replicas of a partition are in sync, a leader that runs kraftgo reports this
		// as a fault. The fault is left out here, since assessPartitions reports the partition with
		// the cause.
		d.Faults = slices.DeleteFunc(slices.Clone(d.Faults), func(f PartitionFault) bool {
			return s.isUnderMinISR(f.TopicPartition) && admincall.CauseOf(f.Reason) == admincall.UnderMinISR
		})
		h.Problems = append(h.Problems, d.problems()...)
		for _, note := range d.compactionNotes() {
			h.add(note)
		}
		if d.isAlmostFull() {
			h.add(Problem{Kind: DiskAlmostFull, Severity: Note, Broker: b.ID, Next: waysToMakeRoom,
				Text: fmt.Sprintf("broker %d has %s left of %s on the disk of %s", b.ID, FormatBytes(d.FreeBytes), FormatBytes(d.TotalBytes), d.Path)})
		}
	}
	switch {
	case b.Cordoned && (b.Quorum == RoleVoter || b.Quorum == RoleLeader):
		h.add(Problem{Kind: BrokerCordoned, Severity: Note, Broker: b.ID,
			Text: fmt.Sprintf("broker %d is cordoned: it gets no new replicas, but still votes in the metadata quorum", b.ID),
			Next: fmt.Sprintf("'kraftgo node uncordon %d' lets it get new replicas again; 'kraftgo node decommission %[1]d --watch' takes it out of the cluster and the quorum", b.ID)})
	case b.Cordoned && s.QuorumErr != nil: // its vote is not known
		h.add(Problem{Kind: BrokerCordoned, Severity: Note, Broker: b.ID, Next: fmt.Sprintf("'kraftgo node uncordon %d' lets it get new replicas again", b.ID),
			Text: fmt.Sprintf("broker %d is cordoned: it gets no new replicas", b.ID)})
	case b.Cordoned:
		h.add(Problem{Kind: BrokerCordoned, Severity: Note, Broker: b.ID, Next: fmt.Sprintf("'kraftgo node uncordon %d' lets it get new replicas and a vote again", b.ID),
			Text: fmt.Sprintf("broker %d is cordoned: it gets no new replicas, and no vote", b.ID)})
	}
}

// isKraftgo reports whether the brokers run kraftgo, and not Apache Kafka. It is false if no broker
// has answered.
func (s *Survey) isKraftgo() bool { return s.Features.Feature(LevelFeature) != nil }

// describeAbsence returns the possible reasons why a broker is fenced and, if that is known, since
// when the controller has not heard from it.
func (s *Survey) describeAbsence(broker int32) string {
	if failure := s.notes[broker].Failure; failure != "" {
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
func (s *Survey) howToRestore(b *Broker) string {
	if successor := s.notes[b.ID].Successor; successor != nil {
		takeover := fmt.Sprintf("broker %d has its address, and takes over its replicas as far as the disks have free space (cluster.balance.disk.percent). Then broker %d is removed", *successor, b.ID)
		if b.LeaderlessReplicas == 0 {
			return "wait: " + takeover
		}
		return fmt.Sprintf("%d of its partitions %s no leader to copy from. If its directory still exists, start a node from it, with other addresses than broker %d has. "+
			"Or else give up what only it had with 'kraftgo join --data DIR --token-file FILE --broker-id %d --replace' or by deleting these topics. Apart from that, %s",
			b.LeaderlessReplicas, plural.Pick(b.LeaderlessReplicas, "has", "have"), *successor, b.ID, takeover)
	}
	start := "start it on " + b.Host
	if s.isKraftgo() {
		start += " ('kraftgo start --data DIR')"
	}
	if s.notes[b.ID].Failure != "" {
		start = "remove that cause. If it does not start again by itself then, " + start
	}
	if b.ReplicaCount == 0 {
		return fmt.Sprintf("%s; if it is gone for good, 'kraftgo node remove %d' forgets it", start, b.ID)
	}
	start += "; if it is gone for good, "
	if s.isKraftgo() {
		start += fmt.Sprintf("a new node takes its place with 'kraftgo join --data DIR --token-file FILE --broker-id %d --replace', or ", b.ID)
	}
	if missing := s.brokersMissingFor(b.ID); missing > 0 {
		start += fmt.Sprintf("let %s join: then ", plural.Count(missing, "more broker"))
	}
	return fmt.Sprintf("%s'kraftgo node drain %d' re-creates its replicas on other brokers", start, b.ID)
}

// brokersMissingFor returns how many brokers must join before the other brokers can take over all
// replicas of a broker. A broker cannot have two replicas of the same partition.
func (s *Survey) brokersMissingFor(broker int32) int {
	others, most := 0, 0
	for _, b := range s.Brokers {
		if b.ID != broker && b.isAlive() {
			others++
		}
	}
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if slices.Contains(p.Replicas, broker) {
			most = max(most, settledCount(p, s.moves))
		}
	})
	return max(most-others, 0)
}

func (h *Health) assessQuorum(s *Survey) {
	voters := s.Quorum.CountVoters()
	switch {
	case errors.Is(s.QuorumErr, ErrNoController):
		h.add(Problem{Kind: ControllerMissing, Severity: Critical, Broker: NoBroker, Next: howToElect,
			Text: fmt.Sprintf("%v. What brokers report about fenced brokers and about partitions may be out of date", s.QuorumErr)})
	case s.QuorumErr != nil:
		p := Problem{Kind: QuorumUnknown, Severity: Warning, Broker: NoBroker, Text: s.QuorumErr.Error()}
		if errors.Is(s.QuorumErr, kerr.ClusterAuthorizationFailed) {
			p.isDenial = true
			p.Why, p.Next = "the user of this client may not describe the cluster", grantDescribe+" allows it"
		}
		h.add(p)
	case voters < 3 && len(s.Brokers) >= 3:
		h.add(Problem{Kind: VotersMissing, Severity: Warning, Broker: NoBroker, Text: fmt.Sprintf("%d of %d brokers %s in the metadata quorum, 3 should",
			voters, len(s.Brokers), plural.Pick(voters, "votes", "vote")),
			Why: s.whyVotersAreMissing(), Next: s.howToAddVoters()})
	case voters == 1:
		h.add(Problem{Kind: SingleVoter, Severity: Note, Broker: NoBroker, Next: s.howToAddVoters(),
			Text: "one broker votes in the metadata quorum: while it is down, nothing can be changed; in a cluster of three or more brokers, three vote"})
	}
	if silent := s.silentVoters(); s.QuorumErr == nil && len(silent) > 0 && voters-len(silent) <= voters/2+1 {
		severity, effect := Warning, "if one more fails, nothing can be changed"
		if s.lacksQuorum() { // the controller has not noticed that yet
			severity, effect = Critical, "nothing can be changed"
		}
		h.add(Problem{Kind: VotersDown, Severity: severity, Broker: NoBroker,
			Text: fmt.Sprintf("the metadata quorum lacks %d of its %s: %s", len(silent), plural.Count(voters, "voter"), effect),
			Why:  "these nodes do not answer: " + FormatIDs(silent), Next: "start them before you stop any other voter; 'kraftgo cluster quorum' lists the voters"})
	}
}

// lacksQuorum reports whether the metadata cannot be changed, since there is no controller or it has lost its majority.
func (s *Survey) lacksQuorum() bool {
	if s.QuorumErr != nil {
		return errors.Is(s.QuorumErr, ErrNoController)
	}
	voters, silent := s.Quorum.CountVoters(), len(s.silentVoters())
	return silent > 0 && voters-silent <= voters/2
}

// whyVotersAreMissing returns what keeps brokers from voting, if that is known.
func (s *Survey) whyVotersAreMissing() string {
	var cannotVote []int32
	for _, b := range s.Brokers {
		if b.Quorum != RoleVoter && b.Quorum != RoleLeader && (b.Cordoned || !b.isAlive()) {
			cannotVote = append(cannotVote, b.ID)
		}
	}
	if len(cannotVote) == 0 {
		return ""
	}
	return "these brokers are cordoned or down, and get no vote: " + FormatIDs(cannotVote)
}

func (s *Survey) howToAddVoters() string {
	switch {
	case !s.isKraftgo():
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
func (s *Survey) silentVoters() []int32 {
	var now time.Time // by the clock of the leader
	for _, r := range s.Quorum.Replicas {
		if r.Role == RoleLeader {
			now = r.LastFetch
		}
	}
	var out []int32
	for _, r := range s.Quorum.Replicas {
		b := s.Broker(r.Node)
		isSilent := b != nil && (!b.isAlive() || b.Unreachable) || !r.LastFetch.IsZero() && now.Sub(r.LastFetch) > maxVoterSilence
		if r.Role == RoleVoter && isSilent {
			out = append(out, r.Node)
		}
	}
	return out
}

// assessVersions adds notes about an upgrade that is not complete.
func (h *Health) assessVersions(s *Survey) {
	level := s.Features.Feature(LevelFeature)
	if len(s.Features.Behind) > 0 {
		h.add(Problem{Kind: VersionsDiffer, Severity: Note, Broker: NoBroker, Next: "upgrade them; 'kraftgo node list' shows the versions",
			Text: "these brokers run an older version than others: " + FormatIDs(s.Features.Behind)})
	} else if level != nil && level.Pending {
		p := Problem{Kind: UpgradePending, Severity: Note, Broker: NoBroker,
			Text: fmt.Sprintf("the last upgrade is not finalized: the brokers know level %d of %s, and use level %d", level.Max, level.Name, level.Finalized),
			Next: "'kraftgo cluster upgrade finalize', once you are sure that you will not go back to the older version"}
		if len(s.UnprotectedTopics) > 0 {
			p.Topics = s.UnprotectedTopics
			p.Text += ". Finalizing completes the protection of compacted topics against deleted keys and aborted records that come back: " + FormatNames(p.Topics)
			p.Next += ". Then 'kraftgo topic compare' finds replicas that differ already"
		}
		h.add(p)
	}
}

// removedBrokerNotes returns a note for each broker that was removed and to which replicas are
// still assigned. The note names the command that re-creates these replicas on other brokers at
// once.
func removedBrokerNotes(s Survey) []Problem {
	replicas := map[int32]int{}
	s.Topics.EachPartition(func(p kadm.PartitionDetail) {
		for _, id := range p.Replicas {
			replicas[id]++
		}
	})
	for _, b := range s.Brokers {
		delete(replicas, b.ID)
	}
	maps.DeleteFunc(replicas, func(id int32, _ int) bool { return s.withoutListener[id] })
	var out []Problem
	for _, id := range slices.Sorted(maps.Keys(replicas)) {
		next := fmt.Sprintf("'kraftgo node drain %d' re-creates them on other brokers now", id)
		out = append(out, Problem{Kind: BrokerRemoved, Broker: id, Next: next,
			Text: fmt.Sprintf("broker %d was removed, and %s %s assigned to it: %s", id, plural.Count(replicas[id], "replica"), plural.Pick(replicas[id], "is", "are"), next)})
	}
	return out
}
