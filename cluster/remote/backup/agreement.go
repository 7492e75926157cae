package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// Any node can become the controller, and its flags may be wrong. So they alone neither end the backup, nor
// move it, nor shorten its window, nor keep it from beginning unnoticed.

// serveBucket returns the address of this broker's bucket, or [config.NoBucket], or "" if it was given none.
func (s *Service) serveBucket() (response, error) {
	b, err := s.openBucket()
	if err == errNoBucket {
		return response{Address: s.address()}, nil
	} else if err != nil {
		return response{}, err
	}
	return response{Address: b.Address}, nil
}

// checkBrokersLeave returns an error unless the cluster is meant to leave its backup.
func (s *Service) checkBrokersLeave(ctx context.Context, m *metadata.Image, last committed) error {
	addresses := map[wire.BrokerID]string{}
	answers := s.askAll(ctx, m, stepBucket)
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		addresses[b.Broker] = answers[b.Broker].Address
		return true
	})
	if err := checkLeaving(last.Address, addresses); err != nil {
		return fmt.Errorf("the controller is broker %d, which has --bucket %s, and the backup is at %s. It stays there, since %w: give all nodes the same address",
			s.Settings.Broker, s.address(), last.Address, err)
	}
	return nil
}

// checkLeaving returns an error unless brokers with these addresses have left the present one on purpose. The address
// is "" for a broker that is silent or has omitted it. Such a broker agrees to nothing, but cannot object for ever.
func checkLeaving(present string, addresses map[wire.BrokerID]string) error {
	leaving := 0
	for _, id := range slices.Sorted(maps.Keys(addresses)) {
		switch addresses[id] {
		case "":
		case present:
			return fmt.Errorf("broker %d still has that bucket", id)
		default:
			leaving++
		}
	}
	if 2*leaving <= len(addresses) {
		return errors.New("at least half of the brokers are silent or have no --bucket")
	}
	return nil
}

// watchFirstPoint is called on a node that is not the controller. While this node has a bucket and the cluster has no
// point, it finds out whether the controller knows of the backup at all.
func (s *Service) watchFirstPoint(ctx context.Context, m *metadata.Image, controller wire.UUID) {
	b := m.BrokerByDirectory(controller)
	if b == nil || !s.hasBucket() || m.Config(notes)[pointKey] != "" {
		s.startProblem.Store(nil)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	switch a, err := s.call(ctx, b, request{Step: stepBucket}); {
	case err != nil: // the last answer stays
	case a.Address == "" || a.Address == config.NoBucket:
		s.startProblem.Store(new(fmt.Sprintf("the controller is broker %d, and %v", b.Broker, errNoBucket)))
	default:
		s.startProblem.Store(nil)
	}
}

// windowOf returns for how long the cluster keeps its points. A controller whose start omits the setting goes on with the
// window of the last point.
func (s *Service) windowOf(m *metadata.Image, noted state) time.Duration {
	window := max(s.window, config.Milliseconds(s.Settings.SharedBucketWindow(m)))
	if _, isGiven := s.Settings.AtStart().Given[config.BucketWindow]; isGiven {
		return window
	}
	return max(window, noted.last.Window, noted.takeOver.Window)
}
