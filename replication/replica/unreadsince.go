package replica

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// UnreadSince returns the timestamp for [backlog.Age], for a consumer that continues at an offset.
// It returns wire.NoTimestamp if the log cannot be read. The consumer's fetch reports that error.
func (p *Partition) UnreadSince(from wire.Offset) wire.Timestamp {
	since, _ := p.FindUnread(from)
	return since
}

// FindUnread is [Partition.UnreadSince], and also reports whether the result is final. It is not if a read has
// failed, or if the result is an estimate until a search in the bucket has ended.
func (p *Partition) FindUnread(from wire.Offset) (since wire.Timestamp, isFinal bool) {
	end := p.HighWatermark()
	search := backlog.Search{Next: from}
	if tierEnd := p.log.LocalStart(); from < tierEnd {
		if end-from > maxTierSearchLag {
			return p.estimateSince(from)
		}
		var isReady bool
		if search, isReady = p.searchTier(from, tierEnd); !isReady {
			since, _ = p.estimateSince(from)
			return since, false
		}
	}
	if !p.searchUnread(&search, end, p.log.Tiers().ReadAny) {
		return wire.NoTimestamp, false
	}
	return search.Since(end), true
}

// estimateSince needs only the indexes of tiered records.
func (p *Partition) estimateSince(from wire.Offset) (_ wire.Timestamp, ok bool) {
	since, err := p.log.TimestampAt(from)
	if err != nil {
		return wire.NoTimestamp, false
	}
	return since, true
}

// searchUnread continues a search up to an offset. It returns false if a read has failed.
func (p *Partition) searchUnread(s *backlog.Search, end wire.Offset, read func(storage.Request) (storage.Part, wire.ErrorCode, error)) bool {
	header := make(batch.Header, batch.HeaderSize)
	// The lookup of aborted transactions visits all later segments, so it begins only with the first
	// transactional record.
	hasTransactions := false
	for !s.IsFound && s.Next < end {
		request := storage.Request{From: s.Next, UpTo: end, MaxBytes: 1, MinOneBatch: true}
		if hasTransactions {
			if stable := p.LastStableOffset(); s.Next < stable {
				request.UpTo, request.IsCommitted = min(end, stable), true
			}
		}
		part, code, err := read(request)
		if code != wire.ErrNone || err != nil || part.Pending != nil {
			return false
		}
		if part.Slice.Len() == 0 { // compaction has removed the batches
			s.Next = request.UpTo
			continue
		}
		_, err = part.Slice.ReadAt(header, 0)
		part.Slice.Release()
		if err != nil {
			return false
		}
		if header.Transactional() && !header.Control() && !hasTransactions {
			hasTransactions = true
			continue
		}
		aborted := make([]backlog.Aborted, len(part.Aborted))
		for i, a := range part.Aborted {
			aborted[i] = backlog.Aborted(a)
		}
		s.Read(header, aborted)
		if !s.IsFound && s.Next == request.From { // the header is corrupt
			return false
		}
	}
	return true
}

const (
	// maxTierSearchLag is the largest lag for which tiered records are downloaded. A consumer that
	// is further behind has hardly only markers and aborted records left.
	maxTierSearchLag = 1000
	// maxTierSearches limits the results that a partition caches.
	maxTierSearches   = 16
	tierSearchTimeout = 20 * time.Second
)

// tierSearches caches searches in the bucket. Otherwise each scrape would download the last records
// of all idle partitions again.
type tierSearches struct {
	sync.Mutex
	tierEnd  wire.Offset
	byOffset map[wire.Offset]*backlog.Search // a nil value: the search runs
}

// searchTier returns a search that has ended within the tier, or has reached its end. If there is
// none yet, it begins one in the background, and returns false.
func (p *Partition) searchTier(from, tierEnd wire.Offset) (_ backlog.Search, isReady bool) {
	cache := &p.tierSearches
	cache.Lock()
	defer cache.Unlock()
	if cache.tierEnd != tierEnd {
		cache.tierEnd = tierEnd
		cache.byOffset = map[wire.Offset]*backlog.Search{}
	}
	results := cache.byOffset
	result, hasBegun := results[from]
	if result != nil {
		return *result, true
	}
	if hasBegun {
		return backlog.Search{}, false
	}
	if len(results) >= maxTierSearches {
		// Consumers that have caught up have the highest offsets.
		lowest := slices.Min(slices.Collect(maps.Keys(results)))
		if from < lowest || results[lowest] == nil {
			return backlog.Search{}, false
		}
		delete(results, lowest)
	}
	results[from] = nil
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), tierSearchTimeout)
		defer cancel()
		search := &backlog.Search{Next: from}
		ok := p.searchUnread(search, tierEnd, func(r storage.Request) (storage.Part, wire.ErrorCode, error) {
			return p.log.Tiers().AwaitAny(ctx, r)
		})
		cache.Lock()
		defer cache.Unlock()
		if ok {
			results[from] = search
		} else {
			delete(results, from)
		}
	}()
	return backlog.Search{}, false
}
