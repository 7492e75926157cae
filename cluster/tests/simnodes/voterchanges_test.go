package simnodes

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
)

// loseControllersAfterVoterChanges changes the voters again and again, and cuts off one node in the midst of each change.
// If the others complete the change, their controller is lost as that node returns. The rest is a majority, and must elect another.
func (s *simulation) loseControllersAfterVoterChanges() {
	for range 20 {
		controller := s.controller()
		others := slices.DeleteFunc(slices.Clone(s.nodes), func(x *simNode) bool { return x == controller })
		lagging := others[s.random.IntN(len(others))]
		q := controller.currentProcess().Quorum()
		s.beginVoterChange(controller)
		for range s.random.IntN(5) {
			before := membersOf(q)
			poll(time.Second, func() bool { return !slices.Equal(membersOf(q), before) })
		}
		fmt.Fprintf(s, "--- %s: node %d lags while %d voters are wanted\n", time.Now().UTC().Format("04:05.000"), lagging.number, s.wantedVoters)
		heal := s.disconnect([]*simNode{lagging})
		isLost := poll(10*time.Second, func() bool { return hasCommittedVoters(q, s.wantedVoters) }) && s.wantedVoters > 1
		if isLost {
			s.faultCounts["lost controller"]++
			controller.kill()
		}
		heal()
		if isLost {
			if !s.wait(30*time.Second, "the live majority elects a controller", func() bool { return s.controller() != nil }) {
				return
			}
			controller.start(asMember)
		}
		if !s.awaitNoProblem(time.Minute, "the cluster recovers after a change of its voters", s.clusterProblem) {
			return
		}
	}
}

// beginVoterChange sets another number of voters, or removes one, which the controller then replaces.
func (s *simulation) beginVoterChange(controller *simNode) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	n := controller.currentProcess()
	wanted := 1 + 2*s.random.IntN(3)
	members := membersOf(n.Quorum())
	if i := slices.IndexFunc(members, func(m quorum.Member) bool { return m.Votes && m.ID != n.Dir().ID }); wanted == s.wantedVoters && i >= 0 {
		_ = n.Quorum().ChangeMembers(ctx, quorum.Change{Kind: quorum.Remove, ID: members[i].ID}, members) // fails if another change is under way
		return
	}
	s.wantedVoters = wanted
	err := n.Controller().Change(ctx, func(*metadata.Image) []metadata.Record {
		return []metadata.Record{&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceBroker}, Name: "cluster.voters", Value: new(fmt.Sprint(wanted))}}
	})
	if err != nil {
		s.addFailure("set the number of voters: %v", err)
	}
}

func membersOf(q *quorum.Quorum) []quorum.Member {
	status, _ := q.Status() // no members after an error
	return status.Members
}

func hasCommittedVoters(q *quorum.Quorum, count int) bool {
	status, _ := q.Status() // no members after an error
	voters := slices.DeleteFunc(status.Members, func(m quorum.Member) bool { return !m.Votes })
	return status.SelfLeads && len(voters) == count && status.Committed == status.LastIndex
}

// poll reports whether done returns true in time. It looks often enough to see single changes of the quorum.
func poll(atMost time.Duration, done func() bool) bool {
	for end := time.Now().Add(atMost); time.Now().Before(end); <-time.After(time.Millisecond) {
		if done() {
			return true
		}
	}
	return false
}
