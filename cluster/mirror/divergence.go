package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// sourceEpochs says from which leaders of the source a copy has its records. What was copied from the leader
// of an epoch is a prefix of that leader's log. So a later leader has lost some of it if the epoch ends there
// before the copy does. That shows also after compaction has removed the batches that could be compared.
type sourceEpochs struct {
	last wire.LeaderEpoch // in which the copy was last verified or extended; NoLeaderEpoch: not by this leader
	// noted is in the metadata, for the next leaders here. If isNoting is set, nothing of a later epoch is appended.
	noted, wanted wire.LeaderEpoch
	isNoting      bool

	checked    wire.LeaderEpoch // of the leader that was last asked, plus 1
	divergence string           // that this leader has reported; "": none
}

func (e *sourceEpochs) holdsCopy() bool { return e.isNoting && e.wanted > e.noted }

// mayAppend reports whether records from the leader of an epoch may be appended. If not, the copy waits for the note.
func (e *sourceEpochs) mayAppend(epoch wire.LeaderEpoch) bool {
	e.wanted = epoch
	return !e.holdsCopy()
}

// epochToCheck returns the epoch whose end the leader of the route must be asked for, if there is one.
func (c *partitionCopy) epochToCheck() (_ wire.LeaderEpoch, ok bool) {
	e := &c.epochs
	if c.isVerified || e.checked == c.route.epoch+1 || mutant.ForgetDivergence.On() {
		return 0, false
	}
	epoch := e.last
	if epoch == wire.NoLeaderEpoch {
		epoch = e.noted
	}
	e.divergence = ""
	return epoch, c.end > 0 && epoch >= 0 && epoch < c.route.epoch
}

// endsWith reports whether a batch of the source is the last one of the copy, bit for bit.
func (c *partitionCopy) endsWith(theirs batch.Header) bool {
	own, _ := readBatches(c.partition.Log(), c.end-1, c.end, 1) // none after an error
	return len(own) > 0 && own[0].BaseOffset() == theirs.BaseOffset() && own[0].CRC() == theirs.CRC()
}

// diverge stops the partition for good. The controller stores that, since compaction can remove the evidence.
func (c *partitionCopy) diverge(format string, args ...any) {
	c.stop(true, format, args...)
	c.isDiverged = !mutant.ForgetDivergence.On()
}

// stopKey returns the key of the note that has the reason for which a partition has diverged.
func stopKey(p wire.Partition) string { return fmt.Sprint(stoppedKey, ".", p) }

// stopOf returns the stored reason for which a partition has diverged, or "".
func (t topic) stopOf(p wire.Partition) string { return t.note[stopKey(p)] }

// checkEpochs asks the source, for each partition with a new leader there, where the epoch of the copy ends.
func (p *puller) checkEpochs(ctx context.Context) {
	asked := map[wire.TopicPartition]*partitionCopy{}
	byTopic := map[string][]kmsg.OffsetForLeaderEpochRequestTopicPartition{}
	for _, c := range p.unchecked {
		c.mu.Lock()
		if epoch, ok := c.epochToCheck(); ok && c.puller == p {
			name := c.partition.Name
			asked[name] = c
			byTopic[name.Topic] = append(byTopic[name.Topic], kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: int32(name.Partition), CurrentLeaderEpoch: int32(c.route.epoch), LeaderEpoch: int32(epoch)})
		}
		c.mu.Unlock()
	}
	if p.unchecked = nil; len(asked) == 0 {
		return
	}
	ends, err := p.link.source.epochEnds(ctx, p.broker, byTopic)
	for name, c := range asked {
		c.mu.Lock()
		switch a, ok := ends[name]; {
		case c.puller != p:
		case errors.Is(err, errors.ErrUnsupported): // the batches and the keys are still compared
			c.epochs.checked = c.route.epoch + 1
		case !ok || a.ErrorCode != 0:
			c.fail(sourceError("ask for the end of a leader epoch", cmp.Or(err, kerr.ErrorForCode(a.ErrorCode), error(kerr.UnknownTopicOrPartition))).Error())
			signal(p.link.unrouted)
		default:
			if c.epochs.checked = c.route.epoch + 1; a.EndOffset >= 0 && wire.Offset(a.EndOffset) < c.end {
				c.epochs.divergence = fmt.Sprintf("the source has other records: an election there has dropped those from offset %d on, and the copy ends at %d", a.EndOffset, c.end)
			}
		}
		c.mu.Unlock()
	}
}

// epochEnds sends OffsetForLeaderEpoch to a broker. The error is errors.ErrUnsupported if that does not know it.
func (s *source) epochEnds(ctx context.Context, broker int32, byTopic map[string][]kmsg.OffsetForLeaderEpochRequestTopicPartition) (map[wire.TopicPartition]kmsg.OffsetForLeaderEpochResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout+time.Second)
	defer cancel()
	b := s.client.Broker(int(broker))
	question := kmsg.NewPtrApiVersionsRequest()
	question.ClientSoftwareName, question.ClientSoftwareVersion = "kraftgo", "mirror"
	versions, err := question.RequestWith(ctx, b)
	if err == nil {
		err = kerr.ErrorForCode(versions.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	request, isKnown := kmsg.NewPtrOffsetForLeaderEpochRequest(), false
	for _, k := range versions.ApiKeys {
		isKnown = isKnown || k.ApiKey == request.Key() && k.MaxVersion >= 3 // earlier versions are only for brokers
	}
	if !isKnown {
		return nil, errors.ErrUnsupported
	}
	request.ReplicaID = -1
	for topic, partitions := range byTopic {
		request.Topics = append(request.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: topic, Partitions: partitions})
	}
	response, err := request.RequestWith(ctx, b)
	if err != nil {
		return nil, err
	}
	ends := map[wire.TopicPartition]kmsg.OffsetForLeaderEpochResponseTopicPartition{}
	for _, t := range response.Topics {
		for _, a := range t.Partitions {
			ends[wire.TopicPartition{Topic: t.Topic, Partition: wire.Partition(a.Partition)}] = a
		}
	}
	return ends, nil
}

// divergenceNotes returns the values that the note of a topic needs for the stops and epochs that its leaders report.
func divergenceNotes(t topic, statuses leaderStatuses) map[string]string {
	values, epochs, isRaised := map[string]string{}, readList[wire.LeaderEpoch](t, sourceEpochsKey), false
	for i := range t.Partitions {
		p := statuses.of(t.Name, i)
		if p != nil && p.IsDiverged {
			values[stopKey(p.Partition)] = p.Problem
		}
		if p != nil && p.SourceEpoch != nil {
			for len(epochs) <= i {
				epochs = append(epochs, wire.NoLeaderEpoch)
			}
			epochs[i], isRaised = max(epochs[i], *p.SourceEpoch), true
		}
	}
	if isRaised {
		addList(values, sourceEpochsKey, epochs)
	}
	return values
}
