package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// checkRecall returns an error unless slow brokers could rejoin their ISRs in the shutdown of another
// broker. Otherwise that shutdown would leave partitions below their minimum.
func (r *readiness) checkRecall(ctx context.Context, m *metadata.Image, slow ...wire.BrokerID) error {
	for _, id := range slow {
		vitals, err := r.calls.Vitals(ctx, m.Broker(id), 0, false)
		if err != nil || !vitals.CanBeRecalled() {
			return fmt.Errorf("brokers %v are demoted for being slow: see 'kraftgo cluster health'", slow)
		}
	}
	return nil
}

// checkAside returns nil if this broker is set aside, and nothing else is wrong. It may be stopped
// then, although checkRestart fails.
func (r *readiness) checkAside() error {
	ctx, cancel := context.WithTimeout(context.Background(), quorumCheckTimeout)
	defer cancel()
	c, err := r.askController(ctx, r.awaitImage)
	if err != nil {
		return err
	}
	slow := slowBrokersOf(c.image)
	isFull := len(slow) == 0 && control.ConditionsOf(c.image, c.image.Broker(r.self)).Has(condition.OutOfSpace|condition.DirectoryFull)
	if !isFull && !slices.Equal(slow, []wire.BrokerID{r.self}) {
		return fmt.Errorf("broker %d is not the one broker that is demoted", r.self)
	}
	others := slices.DeleteFunc(c.image.Live(), func(b *metadata.BrokerInfo) bool { return b.Broker == r.self })
	if err := cmp.Or(checkReached(c.image, others...), checkReplicas(c.image, r.self)); err != nil {
		return err
	}
	for _, b := range others {
		if !slices.Contains(c.voters, b.Directory) {
			continue
		}
		if err := r.checkVoter(ctx, c, b); err != nil {
			return err
		}
	}
	if why := control.MissingVoter(c.image, c.voters, c.MaxVoters); why != "" {
		return errors.New(why)
	}
	return nil
}

// onlyWaitsForRoom reports whether a partition stays as it is if one more broker stops: it can be read,
// and takes no records. Its full replicas cannot catch up, and a restart may bring the remedy.
func onlyWaitsForRoom(m *metadata.Image, t *metadata.Topic, i wire.Partition) bool {
	p, full := &t.Partitions[i], control.FullReplicas(m, t, i)
	isFull := func(id wire.BrokerID) bool { return slices.Contains(full, id) }
	isBehind := func(id wire.BrokerID) bool { return !isFull(id) && !slices.Contains(p.ISR, id) }
	return len(p.ISR) == 2 && slices.ContainsFunc(p.ISR, isFull) && !slices.ContainsFunc(p.Replicas, isBehind)
}

// awaitImage waits until this node knows the metadata up to an index. On a slow disk, that metadata
// takes effect only much later.
func (r *readiness) awaitImage(ctx context.Context, index wire.Index) error {
	for r.metadata.Image().Index() < index {
		if !backoff.Sleep(ctx, 20*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}
