package analysis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire/batch"
)

const (
	// DefaultTopKeys is how many of the heaviest keys a report has by default.
	DefaultTopKeys = 10

	spansPerRound = 32
	roundBytes    = 4 << 20 // small enough for a slow link within the timeout of a fetch
	// readPatience is how long failed fetches are repeated. Kafka needs ten seconds for a failover.
	readPatience = 20 * time.Second
	retryPause   = 500 * time.Millisecond
)

// Options say what to analyze.
type Options struct {
	Topic   string
	From    *operate.Position // nil: the most recent part before Until
	Until   *operate.Position // the first record that is left out; nil: the end
	TopKeys int               // 0: DefaultTopKeys
	// Progress is called after each round of fetches, with numbers of offsets. Without From, they may begin anew. It may be nil.
	Progress func(done, total int64)
}

// analyzer is one run of [Analyze].
type analyzer struct {
	Options
	cluster *operate.Client
	scanner *scan.Scanner
}

// Analyze reads a range of a topic, and returns its report.
func Analyze(ctx context.Context, client *kgo.Client, o Options) (*Report, error) {
	if o.From != nil && o.Until != nil && o.From.Kind == o.Until.Kind && o.From.Value > o.Until.Value {
		return nil, errors.New("the range begins after its end; swap from and until")
	}
	a := &analyzer{Options: o, cluster: operate.NewClient(client)}
	topic, err := a.lookUpTopic(ctx)
	if err != nil {
		return nil, err
	}
	a.scanner = &scan.Scanner{Client: client, Topic: topic, Timeout: operate.RequestTimeout, IsCommitted: true}
	t, err := a.count(ctx, maxRecentOffsets)
	for large := (tooLarge{}); errors.As(err, &large); {
		t, err = a.count(ctx, large.offsets)
	}
	if err != nil {
		return nil, err
	}
	topKeys := cmp.Or(o.TopKeys, DefaultTopKeys)
	if err := t.finish(max(topKeys, DefaultTopKeys)); err != nil { // the advice must not depend on TopKeys
		return nil, err
	}
	report := t.report
	// Without the permission to describe the settings, there is less advice.
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	report.Advice = advise(report, settings{a.cluster.TopicSetting(ctx, o.Topic, "max.message.bytes"), a.cluster.TopicSetting(ctx, o.Topic, "cleanup.policy")})
	report.Keys.Heaviest = report.Keys.Heaviest[:min(len(report.Keys.Heaviest), topKeys)]
	return report, nil
}

// count chooses the ranges, and reads them.
func (a *analyzer) count(ctx context.Context, recentOffsets int64) (*tally, error) {
	report := &Report{Topic: a.Topic, TopicID: a.scanner.Topic.ID}
	if err := a.chooseRanges(ctx, report, recentOffsets); err != nil {
		return nil, err
	}
	t, err := newTally(report)
	if err != nil {
		return nil, err
	}
	// Producers stamp records, so a range of offsets may have some from other times.
	if a.endsAtTime() {
		t.untilMillis = a.Until.Value
		if a.From != nil && a.From.Kind == operate.AtTime {
			t.fromMillis = a.From.Value
		}
	}
	return t, a.read(ctx, t)
}

func (a *analyzer) lookUpTopic(ctx context.Context) (kadm.TopicDetail, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	return a.cluster.Topic(ctx, a.Topic)
}

// read gives the tally all records in the ranges of its report, and notes there what it cannot read.
func (a *analyzer) read(ctx context.Context, t *tally) error {
	var spans []*scan.Span
	for i := range t.report.Partitions {
		p := &t.report.Partitions[i]
		s := &scan.Span{Partition: p.Partition, Next: p.Start, Floor: p.Start, End: p.End}
		s.VisitBatch = func(h batch.Header) { t.addBatch(p, h, s.Floor, a.scanner.Outcome == scan.Aborted) }
		s.Visit = func(r *kgo.Record) bool {
			t.addRecord(p, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, 0)
			return true
		}
		spans = append(spans, s)
	}
	done := int64(0)
	// The patience begins after a failure, since a broker that hangs makes the failure itself take long.
	var failingSince time.Time
	onProgress := func(offsets int64) error {
		done += offsets
		failingSince = time.Time{}
		if a.Progress != nil {
			a.Progress(done, t.report.Offsets)
		}
		if a.From != nil {
			return nil
		}
		return checkSize(t.report, done, t.readBytes)
	}
	if err := onProgress(0); err != nil { // under a quota, the first fetch may take long
		return err
	}
	for topic := a.scanner.Topic; ; {
		if err := a.readSpans(ctx, topic, spans, onProgress); err != nil {
			return err
		}
		spans = slices.DeleteFunc(spans, func(s *scan.Span) bool { return s.Next >= s.End })
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if len(spans) == 0 || time.Since(failingSince) > readPatience {
			break
		}
		if !backoff.Sleep(ctx, retryPause) {
			return ctx.Err()
		}
		current, err := a.lookUpTopic(ctx)
		if errors.Is(err, kerr.UnknownTopicOrPartition) || err == nil && current.ID != topic.ID {
			return fmt.Errorf("topic %s was deleted during the analysis", a.Topic)
		}
		if err == nil {
			topic = current
		}
	}
	for _, s := range spans {
		t.leaveOut(&t.report.Partitions[s.Partition], s.End-s.Next, fmt.Sprintf("it was read only up to offset %d: %v", s.Next, s.Err))
	}
	return nil
}

// readSpans reads each span from its leader in topic, until it ends or fails.
func (a *analyzer) readSpans(ctx context.Context, topic kadm.TopicDetail, spans []*scan.Span, onProgress func(offsets int64) error) error {
	var waiting []*scan.Span
	for _, s := range spans {
		s.Leader = topic.Partitions[s.Partition].Leader
		s.Err = nil
		if s.Leader < 0 {
			s.Err = errors.New("it has no leader")
		} else if s.Next < s.End {
			waiting = append(waiting, s)
		}
	}
	for len(waiting) > 0 {
		round := waiting[:min(len(waiting), spansPerRound)]
		advance := int64(0)
		for _, s := range round {
			s.Limit = max(s.Limit, roundBytes/len(round))
			advance -= s.Next
		}
		a.scanner.Fetch(ctx, round)
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, s := range round {
			if errors.Is(s.Err, kerr.TopicAuthorizationFailed) {
				return s.Err
			}
			advance += s.Next
		}
		if advance > 0 {
			if err := onProgress(advance); err != nil {
				return err
			}
		}
		waiting = slices.DeleteFunc(waiting, func(s *scan.Span) bool { return s.Next >= s.End || s.Err != nil })
	}
	return nil
}
