package mirror

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// comparisonIdleTime is the time after which a comparison ends if no request has asked for its results.
const comparisonIdleTime = 30 * time.Second

// comparison is the state of comparing a partition with its source.
type comparison struct {
	Batches    int64  `json:"Batches,omitempty"`
	Bytes      int64  `json:"Bytes,omitempty"`
	IsDone     bool   `json:"IsDone,omitempty"`
	Difference string `json:"Difference,omitempty"`
	Failure    string `json:"Failure,omitempty"` // why it could not be completed
}

// comparisons has the runs of 'mirror verify' on this broker, by their id.
type comparisons struct {
	mu   sync.Mutex // a leaf lock; it also guards the runs
	runs map[string]*comparisonRun
}

type comparisonRun struct {
	ctx     context.Context
	idle    *time.Timer
	results map[wire.TopicIDPartition]*comparison
}

// compare returns the state of a partition's comparison in a run, and begins it if this is the first call. It
// compares the records below upTo.
func (f *follower) compare(id string, d *definition, t topic, p *replica.Partition, upTo wire.Offset) comparison {
	all := &f.comparisons
	all.mu.Lock()
	defer all.mu.Unlock()
	run := all.runs[id]
	if run == nil {
		ctx, cancel := context.WithCancel(f.service.ctx)
		run = &comparisonRun{ctx: ctx, results: map[wire.TopicIDPartition]*comparison{}, idle: time.AfterFunc(comparisonIdleTime, func() {
			cancel()
			all.mu.Lock()
			defer all.mu.Unlock()
			delete(all.runs, id)
		})}
		all.runs[id] = run
	}
	run.idle.Reset(comparisonIdleTime)
	if result := run.results[p.ID]; result != nil {
		return *result
	}
	result := &comparison{}
	run.results[p.ID] = result
	f.service.running.Go(func() {
		var text string
		err := f.service.withScanClient(run.ctx, d, func(s *source) (err error) {
			scan := sourceScan{source: s, pace: f.pace, name: p.Name, id: t.sourceID()}
			text, err = compareBatches(run.ctx, p, scan, upTo, func(size int) {
				all.mu.Lock()
				defer all.mu.Unlock()
				result.Batches, result.Bytes = result.Batches+1, result.Bytes+int64(size)
			})
			// While a copy is behind, a key may lack its tombstone only because that has not been copied yet. The source
			// then still has the tombstone. After a cut-over, clients may have deleted keys at the source.
			if scan.committed = true; text == "" && err == nil && (p.Settings().Compact || p.Log().CleanedTo() > p.Log().Start()) && !t.isWritable() {
				text, err = compareKeys(run.ctx, p, scan, f.service.auditKeys())
			}
			return err
		})
		all.mu.Lock()
		defer all.mu.Unlock()
		if result.IsDone, result.Difference = true, text; err != nil {
			result.Failure = err.Error()
		}
	})
	return *result
}

// batchReader returns the batches of a scan one by one.
type batchReader struct {
	scanner
	rest []batch.Header
}

// peek returns the next batch, or nil at the end.
func (r *batchReader) peek(ctx context.Context) (batch.Header, error) {
	if len(r.rest) == 0 {
		p, err := r.next(ctx)
		if r.rest = p.batches; err != nil || len(r.rest) == 0 {
			return nil, err
		}
	}
	return r.rest[0], nil
}

// compareBatches returns the first difference between a partition and its source below upTo, or "". Each side
// may have deleted old records, and may have compacted others: [compareKeys] shows whether a batch that only one
// side has was replaced. It calls count for each pair of equal batches.
func compareBatches(ctx context.Context, p *replica.Partition, scan sourceScan, upTo wire.Offset, count func(size int)) (string, error) {
	log, isCompacted := p.Log(), p.Settings().Compact
	scan.from = log.Start()
	own, theirs := batchReader{scanner: &localScan{log: log, upTo: upTo}}, batchReader{scanner: &scan}
	for {
		a, err := own.peek(ctx)
		if err != nil || a == nil && upTo <= log.Start() {
			return "", err
		}
		b, err := theirs.peek(ctx)
		if err != nil {
			return "", err
		}
		if b != nil && b.BaseOffset() >= upTo {
			b = nil
		}
		switch {
		case a == nil && b == nil:
			return "", nil
		case b == nil && a.NextOffset() > scan.end:
			return fmt.Sprintf("the source has lost records: its log ends at offset %d, and the copy at %d", scan.end, upTo), nil
		case b == nil || a != nil && a.NextOffset() <= b.BaseOffset():
			if own.rest = own.rest[1:]; !isCompacted && a.Count() > 0 && a.NextOffset() > scan.start {
				return fmt.Sprintf("the source lacks the batch at offset %d", a.BaseOffset()), nil
			}
		case a == nil || b.NextOffset() <= a.BaseOffset() || isPlaceholder(a) && b.Count() > 0:
			// A cleaning here removes only what a later record has replaced.
			if theirs.rest = theirs.rest[1:]; b.BaseOffset() >= log.CleanedTo() && b.Count() > 0 && b.NextOffset() > log.Start() {
				return fmt.Sprintf("the copy lacks the batch at offset %d", b.BaseOffset()), nil
			}
		default:
			if text := difference(a, b); text != "" {
				return text, nil
			}
			count(len(a))
			if a.NextOffset() <= b.NextOffset() {
				own.rest = own.rest[1:]
			}
			if b.NextOffset() <= a.NextOffset() {
				theirs.rest = theirs.rest[1:]
			}
		}
	}
}
