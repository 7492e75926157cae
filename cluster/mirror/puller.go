package mirror

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// idleWait is how long a fetch waits at the source for new records.
	idleWait = 5 * time.Second
	// A response has up to maxFetchBytes, a quarter of that for each partition. After a timeout the next one is
	// smaller, down to minFetchBytes, since the link may be too slow.
	maxFetchBytes = 8 << 20
	minFetchBytes = 64 << 10
)

// errWoken is the cause with which a waiting fetch is cancelled.
var errWoken = errors.New("the partitions of the fetch have changed")

// puller fetches the partitions that one broker of the source leads, in a fetch session.
type puller struct {
	link   *link
	broker int32
	woken  chan struct{}

	mu struct { // a leaf lock
		sync.Mutex
		added  []*partitionCopy
		cancel context.CancelCauseFunc // of a fetch that may wait at the source; nil: there is none
	}

	// Only the goroutine of the puller uses the rest.
	entries                 map[*partitionCopy]*sessionEntry
	byTopic                 map[fetchedTopic]map[wire.Partition]*sessionEntry // those in the session
	unchecked               []*partitionCopy                                  // that are new here; see checkEpochs
	sessionID, sessionEpoch int32
	maxBytes                int
	isBusy                  bool // the last response had records
}

// fetchedTopic names a topic in a response: by its id or, in older versions, by its name.
type fetchedTopic struct {
	name string
	id   wire.TopicID
}

// sessionEntry is a partition as the source's fetch session has it.
type sessionEntry struct {
	copy        *partitionCopy
	isInSession bool
	offset      wire.Offset
	version     int // of the copy
	maxBytes    int
	isAnswered  bool // a response has named the partition since it got this version
}

func newPuller(l *link, broker int32) *puller {
	return &puller{link: l, broker: broker, woken: make(chan struct{}, 1), entries: map[*partitionCopy]*sessionEntry{}, maxBytes: maxFetchBytes}
}

// wake makes the puller fetch more partitions too, and look at all of them again.
func (p *puller) wake(added ...*partitionCopy) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.added = append(p.mu.added, added...)
	if p.mu.cancel != nil {
		p.mu.cancel(errWoken)
	}
	signal(p.woken)
}

func (p *puller) run(ctx context.Context) {
	worker := p.link.follower.service.opts.Duties.Start(ctx, background.Mirrors, "mirror "+p.link.follower.name)
	for ctx.Err() == nil {
		worker.Expect(sourceTimeout)
		select {
		case <-p.woken:
		default:
		}
		p.takeAdded()
		p.checkEpochs(ctx)
		request, hasIDs, isHolding := p.nextFetch()
		if request == nil {
			pause := time.Duration(math.MaxInt64)
			if isHolding {
				pause = holdPause
			}
			worker.Rest()
			sleep(ctx, pause, p.woken)
			continue
		}
		sentAt := time.Now()
		response, err := p.send(ctx, request, hasIDs)
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, errWoken):
			p.closeSession()
			p.isBusy = true
		case err != nil:
			if time.Since(sentAt) >= sourceTimeout {
				p.maxBytes = max(p.maxBytes/4, minFetchBytes)
			}
			p.failAll(err)
		case response.ErrorCode != 0: // the source has dropped the session
			wasFull := p.sessionEpoch == 0
			if p.closeSession(); wasFull {
				p.failAll(sourceError("fetch", kerr.ErrorForCode(response.ErrorCode)))
			}
		default:
			if time.Since(sentAt) < sourceTimeout/8 {
				p.maxBytes = min(p.maxBytes*2, maxFetchBytes)
			}
			size := p.handleResponse(ctx, request, response, sentAt)
			worker.Rest() // a low rate may make the pause very long
			p.link.follower.pace(ctx, size)
		}
	}
}

// send sends a fetch. Unless records are expected, wake cancels it, which closes its connection.
func (p *puller) send(ctx context.Context, request *kmsg.FetchRequest, hasIDs bool) (*kmsg.FetchResponse, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p.mu.Lock()
	if len(p.woken) > 0 {
		request.MaxWaitMillis = 0
	} else if request.MaxWaitMillis == int32(idleWait.Milliseconds()) {
		p.mu.cancel = cancel
	}
	p.mu.Unlock()
	response, err := p.link.source.fetch(ctx, p.broker, request, hasIDs)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.cancel = nil; err != nil && context.Cause(ctx) == errWoken {
		err = errWoken
	}
	return response, err
}

// closeSession makes the next fetch name all partitions. It still has the session's id, so the source drops that.
func (p *puller) closeSession() { p.sessionEpoch = 0 }

// takeAdded gives the new partitions their entries.
func (p *puller) takeAdded() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.mu.added {
		if p.entries[c] == nil {
			p.entries[c] = &sessionEntry{copy: c}
		}
		p.isBusy = true
	}
	p.unchecked, p.mu.added = p.mu.added, nil
}

// nextFetch returns the next request, or nil if no partition can be fetched. isHolding says that one waits.
func (p *puller) nextFetch() (request *kmsg.FetchRequest, hasIDs, isHolding bool) {
	if p.sessionEpoch == 0 {
		p.byTopic = map[fetchedTopic]map[wire.Partition]*sessionEntry{}
	}
	maxBytes := p.link.limitBytes(p.maxBytes)
	changed, forgotten := map[fetchedTopic][]kmsg.FetchRequestTopicPartition{}, map[fetchedTopic][]int32{}
	var entered []*sessionEntry
	count := 0
	hasIDs = true
	for c, e := range p.entries {
		e.isInSession = e.isInSession && p.sessionEpoch != 0
		name := c.partition.Name
		c.mu.Lock()
		isOwn := c.puller == p && !c.isReleased
		_, isUnchecked := c.epochToCheck() // it has got a new route since checkEpochs
		isHeld := isOwn && (isUnchecked || c.isHeld())
		if isOwn && c.steps.holdsCopy() {
			signal(p.link.heldAtStep)
		}
		offset, epoch, version := c.fetchOffset(), c.route.epoch, c.version
		c.mu.Unlock()
		t := fetchedTopic{name.Topic, c.sourceID}
		if isHolding = isHolding || isHeld; !isOwn {
			delete(p.entries, c)
		}
		if !isOwn || isHeld {
			if e.isInSession {
				forgotten[t] = append(forgotten[t], int32(name.Partition))
				p.index(t, name.Partition, nil)
				e.isInSession = false
			}
			continue
		}
		count, hasIDs = count+1, hasIDs && !c.sourceID.IsZero()
		// The source leaves a partition out of a response if it has nothing new. One that is not verified needs an answer.
		if e.isInSession && e.version != version && e.offset == offset {
			p.closeSession()
			return p.nextFetch()
		}
		if !e.isInSession || e.offset != offset || e.version != version || e.maxBytes != maxBytes {
			changed[t] = append(changed[t], newFetchPartition(name.Partition, epoch, offset, maxBytes/4))
			if !e.isInSession {
				entered = append(entered, e)
			}
			p.isBusy = p.isBusy || e.version != version
			e.isAnswered = e.isAnswered && e.version == version
			e.isInSession, e.offset, e.version, e.maxBytes = true, offset, version, maxBytes
		}
	}
	// A partition may leave the session and enter it as another copy. One request cannot say both.
	for _, e := range entered {
		name := e.copy.partition.Name
		t := fetchedTopic{name.Topic, e.copy.sourceID}
		if slices.Contains(forgotten[t], int32(name.Partition)) {
			p.closeSession()
			return p.nextFetch()
		}
		p.index(t, name.Partition, e)
	}
	if count == 0 {
		p.closeSession()
		return nil, false, isHolding
	}
	wait := idleWait
	if isHolding {
		wait = holdPause
	} else if p.isBusy {
		wait = minRetryPause
	}
	request = newFetch(wait, maxBytes)
	request.SessionID, request.SessionEpoch = p.sessionID, p.sessionEpoch
	for t, partitions := range changed {
		// Without a session, the source fills each response in the order of the request.
		rand.Shuffle(len(partitions), func(i, j int) { partitions[i], partitions[j] = partitions[j], partitions[i] })
		request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: t.name, TopicID: t.id, Partitions: partitions})
	}
	for t, partitions := range forgotten {
		request.ForgottenTopics = append(request.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: t.name, TopicID: t.id, Partitions: partitions})
	}
	return request, hasIDs, isHolding
}

// index sets the entry that a response names, under both names of its topic. A nil entry is removed.
func (p *puller) index(t fetchedTopic, partition wire.Partition, e *sessionEntry) {
	partitions := p.byTopic[fetchedTopic{name: t.name}]
	if partitions == nil {
		partitions = map[wire.Partition]*sessionEntry{}
		p.byTopic[fetchedTopic{name: t.name}] = partitions
	}
	p.byTopic[fetchedTopic{id: t.id}] = partitions
	if partitions[partition] = e; e == nil {
		delete(partitions, partition)
	}
}

// with calls f with the lock of an entry's partition, if the last fetch still holds for it. It reports whether
// the partition has failed in f.
func (p *puller) with(e *sessionEntry, f func(c *partitionCopy)) (hasFailed bool) {
	c := e.copy
	c.mu.Lock()
	defer c.mu.Unlock()
	if !e.isInSession || c.puller != p || c.isReleased || c.version != e.version {
		return false
	}
	f(c)
	return c.puller == nil
}

// handleResponse passes a response to the partitions, and returns the size of its records.
func (p *puller) handleResponse(ctx context.Context, request *kmsg.FetchRequest, response *kmsg.FetchResponse, sentAt time.Time) (size int) {
	if p.sessionID = response.SessionID; p.sessionID != 0 && p.sessionEpoch < math.MaxInt32 {
		p.sessionEpoch++
	} else {
		p.closeSession()
	}
	outOfRange := map[wire.TopicPartition]*sessionEntry{}
	hasFailed, appended := false, 0
	for _, t := range response.Topics {
		partitions := p.byTopic[fetchedTopic{t.Topic, t.TopicID}]
		for i := range t.Partitions {
			a := &t.Partitions[i]
			size += len(a.RecordBatches)
			e := partitions[wire.Partition(a.Partition)]
			if e != nil {
				e.isAnswered = true
			}
			switch {
			case e == nil:
			case a.ErrorCode == kerr.OffsetOutOfRange.Code:
				outOfRange[e.copy.partition.Name] = e
			default:
				hasFailed = p.with(e, func(c *partitionCopy) { appended += c.handleResponse(a, sentAt) }) || hasFailed
			}
		}
	}
	p.link.follower.copiedBytes.Add(int64(appended))
	if len(outOfRange) > 0 {
		p.handleOutOfRange(ctx, outOfRange)
	}
	// A source that throttles sends nothing, also for partitions that have changed.
	lacksAnswer := false
	for _, e := range p.entries {
		hasFailed = p.with(e, func(c *partitionCopy) {
			lacksAnswer = lacksAnswer || !e.isAnswered
			if size < int(request.MaxBytes)/4 {
				c.noteSilence()
			}
			if response.ThrottleMillis == 0 {
				p.link.afterResponse(c, sentAt)
			}
		}) || hasFailed
	}
	// Only an answer verifies a partition, and this session may never name an idle one again.
	if lacksAnswer {
		p.closeSession()
	}
	if p.isBusy = size > 0 || lacksAnswer; hasFailed || len(outOfRange) > 0 {
		signal(p.link.unrouted)
	}
	if size == 0 && len(outOfRange) == 0 && time.Since(sentAt) < holdPause && request.MaxWaitMillis > 0 {
		sleep(ctx, holdPause, p.woken) // the source has not waited
	}
	return size
}

// handleOutOfRange asks the source which offsets it has of partitions.
func (p *puller) handleOutOfRange(ctx context.Context, entries map[wire.TopicPartition]*sessionEntry) {
	routes := map[wire.TopicPartition]route{}
	for name, e := range entries {
		p.with(e, func(c *partitionCopy) { routes[name] = c.route })
	}
	starts, startErr := p.link.source.offsets(ctx, routes, logStart)
	ends, endErr := p.link.source.offsets(ctx, routes, watermark)
	for name, e := range entries {
		p.with(e, func(c *partitionCopy) {
			start, hasStart := starts[name]
			if end, hasEnd := ends[name]; hasStart && hasEnd {
				c.handleOutOfRange(start, end)
			} else if err := cmp.Or(startErr, endErr); err != nil {
				c.fail(err.Error())
			}
		})
	}
}

// failAll makes all partitions look for their leaders again, since this broker has not answered.
func (p *puller) failAll(err error) {
	for _, e := range p.entries {
		p.with(e, func(c *partitionCopy) { c.fail(err.Error()) })
	}
	p.closeSession()
	signal(p.link.unrouted)
}
