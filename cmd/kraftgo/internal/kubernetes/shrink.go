package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
)

const (
	// settleLimit is how long a shrink waits for a pod that restarts, or for a vote to move.
	settleLimit = 30 * time.Second
	// maxNamedTopics is how many topics a refusal names.
	maxNamedTopics = 10
)

// Shrink takes the brokers of all pods beyond the set out of the cluster: it drains them, removes
// them one at a time, and waits until other brokers have their votes. After an error, these pods must
// stay. A further call goes on where this one ended.
func (s Set) Shrink(ctx context.Context, c *operate.Client, o moves.Options, report func(moves.Event)) error {
	// A pod that goes may get its broker only while the others are drained.
	for {
		if hasRemoved, err := s.removeLeaving(ctx, c, o, report); err != nil || !hasRemoved {
			return err
		}
	}
}

// removeLeaving takes out the brokers that the pods beyond the set have now, and reports whether there were any.
func (s Set) removeLeaving(ctx context.Context, c *operate.Client, o moves.Options, report func(moves.Event)) (bool, error) {
	var survey operate.Survey
	err := Retry(ctx, settleLimit, func(ctx context.Context) (err error) {
		if survey, err = c.Survey(ctx); err != nil {
			return err
		}
		return s.CheckComplete(survey)
	})
	if err != nil {
		return false, fmt.Errorf("the pods must stay: %w", err)
	}
	leaving := slices.DeleteFunc(slices.Clone(survey.Brokers), func(b *operate.Broker) bool { return s.podOf(b) < s.Pods })
	if err := s.checkRoom(ctx, c, survey, leaving); err != nil {
		return false, fmt.Errorf("the pods must stay: %w", err)
	}
	o.Wait = true
	if err := drainAll(ctx, c, leaving, o, report); err != nil {
		return false, err
	}
	for _, b := range slices.Backward(leaving) {
		if err := Retry(ctx, settleLimit, func(ctx context.Context) error { return remove(ctx, c, b.ID, o, report) }); err != nil {
			return false, err
		}
	}
	return len(leaving) > 0, Retry(ctx, settleLimit, func(ctx context.Context) error { return s.checkVoters(ctx, c) })
}

// remove removes a broker that was drained, unless an earlier try has done so. The controller refuses
// while the quorum needs that broker, as it may just after another one was removed.
func remove(ctx context.Context, c *operate.Client, broker int32, o moves.Options, report func(moves.Event)) error {
	survey, err := c.Survey(ctx)
	if err != nil || survey.Broker(broker) == nil {
		return err
	}
	return moves.Decommission(ctx, c, broker, o, report)
}

// checkRoom returns an error if the replicas of the leaving brokers cannot all be moved.
func (s Set) checkRoom(ctx context.Context, c *operate.Client, survey operate.Survey, leaving []*operate.Broker) error {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	layout, err := moves.ReadLayout(ctx, c)
	if err != nil {
		return err
	}
	isLeaving := func(id int32) bool {
		return slices.ContainsFunc(leaving, func(b *operate.Broker) bool { return b.ID == id })
	}
	tooWide, leaderless := map[string]bool{}, map[string]bool{}
	for at, p := range layout.Partitions {
		replicas := p.Replicas
		if r, ok := layout.Reassignments[at]; ok {
			replicas = r.Target()
		}
		if slices.ContainsFunc(p.Replicas, isLeaving) && p.Leader < 0 {
			leaderless[at.Topic] = true
		}
		room := 0
		for _, b := range survey.Brokers {
			if !isLeaving(b.ID) && (slices.Contains(replicas, b.ID) || isAlive(b) && !b.Cordoned) {
				room++
			}
		}
		if slices.ContainsFunc(replicas, isLeaving) && len(replicas) > room {
			tooWide[at.Topic] = true
		}
	}
	switch {
	case len(tooWide) > 0:
		return fmt.Errorf("these topics have more replicas than the brokers that stay and are not cordoned can hold: %s. Keep more nodes, or lower their replicas with 'kraftgo topic alter TOPIC --replicas %d'", nameTopics(tooWide), s.Pods)
	case len(leaderless) > 0:
		return fmt.Errorf("these topics have partitions without a leader, so their replicas cannot be moved: %s. See 'kraftgo cluster health'", nameTopics(leaderless))
	}
	return nil
}

func nameTopics(set map[string]bool) string {
	names := slices.Sorted(maps.Keys(set))
	if more := len(names) - maxNamedTopics; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamedTopics], ", "), more)
	}
	return strings.Join(names, ", ")
}

// drainAll empties brokers. It cordons all first, so that no replica moves from one of them to another.
func drainAll(ctx context.Context, c *operate.Client, brokers []*operate.Broker, o moves.Options, report func(moves.Event)) error {
	var cordoned []*operate.Broker
	for _, b := range brokers {
		err := Retry(ctx, settleLimit, func(ctx context.Context) error {
			err := moves.Cordon(ctx, c, b.ID)
			if err == nil {
				cordoned = append(cordoned, b)
			} else if survey, surveyErr := c.Survey(ctx); surveyErr == nil && survey.Broker(b.ID) == nil {
				return nil // the list was older than its removal
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, b := range cordoned {
		if err := moves.Drain(ctx, c, b.ID, o, report); err != nil {
			return err
		}
	}
	return nil
}

// checkVoters returns an error while a broker that does not stay has a vote.
func (s Set) checkVoters(ctx context.Context, c *operate.Client) error {
	survey, err := c.Survey(ctx)
	if err = errors.Join(err, survey.QuorumErr); err != nil {
		return err
	}
	for _, r := range survey.Quorum.Replicas {
		if b := survey.Broker(r.Node); r.Role != operate.RoleObserver && (b == nil || s.podOf(b) >= s.Pods) {
			return errors.New("a broker that was removed still has a vote in the metadata quorum: see 'kraftgo cluster quorum'")
		}
	}
	return nil
}
