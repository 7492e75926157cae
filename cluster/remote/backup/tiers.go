package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// hasOnlyCopy reports whether the bucket may have records that no disk has, and nobody has given these up.
func hasOnlyCopy(m *metadata.Image, last committed) bool {
	borrows := func(r *topicRestore) bool { return r.Borrows }
	restores, err := readRestores(m)
	mayBorrow := err != nil || slices.ContainsFunc(restores, borrows)
	return last.Point != nil && (last.Point.Tiered > 0 || mayBorrow) && control.HasTieredTopic(m)
}

// onlyCopyError says why a node must go on with the bucket at an address.
func onlyCopyError(m *metadata.Image, address string, problem error) error {
	return fmt.Errorf("%s has the only copy of the older records of tiered topics, and %w. Give every node that bucket and all its keys; one that has just joined goes on with 'kraftgo start'. "+
		"To give those records up, first set remote.storage.enable=false and remote.log.delete.on.disable=true on these topics: %s", address, problem, nameTieredTopics(m))
}

func nameTieredTopics(m *metadata.Image) string {
	var names []string
	m.Topics(func(t *metadata.Topic) bool {
		if control.IsTiered(m, t.Name) {
			names = append(names, t.Name)
		}
		return true
	})
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}

// checkKeys returns an error if a bucket lacks a key that tiered records may need.
func checkKeys(b *bucket.Bucket, p *bucket.Point) error {
	lacking := slices.DeleteFunc(slices.Clone(p.Keys), func(id string) bool {
		return slices.ContainsFunc(b.Keys, func(k bucket.Key) bool { return k.ID == id })
	})
	if len(lacking) > 0 {
		return fmt.Errorf("the key file lacks the key with the id %s", strings.Join(lacking, ", "))
	}
	return nil
}

// CheckStart returns an error if a node must not serve, since it could not read the tiered records. A bucket that does not
// answer is no reason.
func CheckStart(ctx context.Context, n Node) error {
	m := n.Controller.Image()
	noted, err := readState(m)
	if err != nil {
		// The node serves, or the note could not be repaired. What is readable is still checked.
		n.Log.Error("the backup is paused; see 'kraftgo cluster health'", "error", err)
	}
	last := noted.last
	if noted.takeOver.Point != nil {
		last = noted.takeOver
	}
	if !hasOnlyCopy(m, last) {
		return nil
	}
	b, err := (&Service{Node: n}).openBucket()
	switch {
	case err == errNoBucket:
		err = errors.New("this node was started without it")
	case err != nil:
		err = fmt.Errorf("this node cannot open it: %w", err)
	case b.Address != last.Address:
		// Another endpoint may lead to the same objects. The newest point may be committed and not written yet.
		ctx, cancel := context.WithTimeout(ctx, requestLimit)
		defer cancel()
		if _, err = b.Point(ctx, last.Point.Name); err != nil {
			_, err = b.Point(ctx, last.Point.Parent)
		}
		if err != nil {
			err = fmt.Errorf("this node was given %s, where that backup is not found (%w)", b.Address, err)
		}
	}
	if err == nil {
		err = checkKeys(b, last.Point)
	}
	if err != nil {
		return onlyCopyError(m, last.Address, err)
	}
	return nil
}

// OpenBucket returns this node's bucket for reading. It has all keys that the key file has had since the start.
func (s *Service) OpenBucket() (*bucket.Bucket, error) {
	b, err := s.openBucket()
	s.known.Lock()
	defer s.known.Unlock()
	switch {
	case s.known.bucket == nil:
		s.known.bucket = b
		return b, err
	case err != nil:
		return s.known.bucket, nil
	}
	for _, k := range s.known.bucket.Keys {
		if !slices.ContainsFunc(b.Keys, func(own bucket.Key) bool { return own.ID == k.ID }) {
			b.Keys = append(slices.Clip(b.Keys), k)
		}
	}
	s.known.bucket = b
	return b, nil
}

// SoundPoint returns the newest committed point; nil: there is none, or no point could be taken since.
func (s *Service) SoundPoint(m *metadata.Image) *bucket.Point {
	if m.Config(notes)[problemKey] != "" {
		return nil
	}
	s.known.Lock()
	defer s.known.Unlock()
	if s.known.image != m {
		s.known.image, s.known.point = m, nil
		if noted, err := readState(m); err == nil {
			s.known.point = noted.last.Point
		}
	}
	return s.known.point
}

// NoteLost makes this broker replace a chain of a partition, if it leads that.
func (s *Service) NoteLost(id wire.TopicIDPartition, chain uint64) {
	s.leader.mu.Lock()
	defer s.leader.mu.Unlock()
	if log := s.leader.logs[id]; log != nil {
		log.isLost = chain
	}
}

// noteTiers adds to a new point what its rows mean for tiered topics. The first rows are those of topics that exist.
func (a *attempt) noteTiers(p, parent *bucket.Point, rows []bucket.Row) {
	isRoot := a.isAdopted
	for i, r := range rows {
		if i < a.partitions && r.IsTiered && (r.Chain.HasPieces() || r.Next.HasPieces()) {
			p.Tiered++
		}
		before := a.rows[r.Partition]
		for _, c := range []*bucket.Chain{&r.Chain, &r.Next} {
			isRoot = isRoot || c.IsGrafted && c.ID != before.Chain.ID && c.ID != before.Next.ID
		}
	}
	// The horizon of the commit may be the parent's.
	p.Roots = slices.DeleteFunc(slices.Clone(parent.Roots), func(n bucket.PointName) bool { return n.Number <= parent.Horizon.Number })
	if isRoot {
		p.Roots = append(p.Roots, p.Name)
	}
	if p.Tiered > 0 {
		p.Keys = slices.Clone(parent.Keys)
		for _, k := range a.bucket.Keys {
			if slices.Contains(a.claimed.Keys, k.ID) && !slices.Contains(p.Keys, k.ID) {
				p.Keys = append(p.Keys, k.ID)
			}
		}
	}
}

// tieringProblem returns what the first broker with a problem has reported in the last step.
func (a *attempt) tieringProblem() string {
	for _, p := range a.brokers {
		if p.answer.Tiering != "" {
			return fmt.Sprintf("on broker %d, %s", p.Broker, p.answer.Tiering)
		}
	}
	return ""
}

// settleTiering returns the change of the note about tiering that is committed with a point.
func (a *attempt) settleTiering(m *metadata.Image, noted string) []metadata.Record {
	switch problem := a.tieringProblem(); problem {
	case noted:
		return nil
	case "":
		return removeNotes(m, tieringKey)
	default:
		return setNote(m, tieringKey, problem)
	}
}
