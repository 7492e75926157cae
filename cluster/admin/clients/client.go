package clients

import (
	"container/list"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Client counts for all connections with one key. Any goroutine may call its methods, and those of nil do nothing.
type Client struct {
	tracker   *Tracker
	key       clientreport.Key
	countCode func(wire.ErrorCode) // CountCode, so that no response allocates it

	// The tracker's mutex guards these.
	connections int
	leftAt      time.Time
	place       *list.Element // in Tracker.gone, while there is no connection

	mu        sync.Mutex
	totals    counters
	samples   [2]sample // at the last two ticks, the older first
	ticks     int32
	names     [3][]name // by Use
	fullAt    int32     // one more than the tick at which a name last had no room; 0: never
	codes     []code
	failed    recent // records, as the client's instances count them
	retried   recent
	instances map[wire.UUID]*instance
	isClosed  bool // the tracker has dropped it, so it must take nothing more of the budget
}

type counters struct{ requests, bytesIn, bytesOut, throttledMs int64 }

type sample struct {
	counters
	at time.Time
}

type name struct {
	text string
	tick int32 // of its last use
}

type code struct {
	wire.ErrorCode
	recent
}

// recent counts events until none has happened for keepTime.
type recent struct {
	count int64
	at    time.Time
}

func (r *recent) add(n int64, now time.Time) {
	if n > 0 {
		r.count, r.at = r.count+min(n, math.MaxInt32), now
	}
}

// Use is the way in which a client has used a name.
type Use int

// The uses: two of topics, and one of groups.
const (
	Writes Use = iota
	Reads
	Joins
)

const (
	maxNames     = 16 // for each use
	maxNameBytes = 255
	nameBytes    = 48 // besides its text
	maxCodes     = 8
	keepTicks    = int32(keepTime / tickInterval)
)

func newClient(t *Tracker, key clientreport.Key) *Client {
	c := &Client{tracker: t, key: key}
	c.countCode, c.samples[0].at = c.CountCode, t.now()
	c.samples[1] = c.samples[0]
	return c
}

func (c *Client) add(more counters) {
	if c == nil {
		return
	}
	c.mu.Lock()
	t := &c.totals
	*t = counters{t.requests + more.requests, t.bytesIn + more.bytesIn, t.bytesOut + more.bytesOut, t.throttledMs + more.throttledMs}
	c.mu.Unlock()
}

// CountRequest counts a request with a number of bytes.
func (c *Client) CountRequest(bytes int) { c.add(counters{requests: 1, bytesIn: int64(bytes)}) }

// CountDelivered counts the bytes of the records in a response.
func (c *Client) CountDelivered(bytes int) { c.add(counters{bytesOut: int64(bytes)}) }

// CountThrottle counts the time for which a response makes the client wait.
func (c *Client) CountThrottle(ms int32) { c.add(counters{throttledMs: int64(ms)}) }

// CountResponse counts the error codes of a response.
func (c *Client) CountResponse(m message.Response) {
	if c != nil {
		m.CountErrors(c.countCode)
	}
}

// routineCodes are steps of the protocol, which a healthy client gets in a healthy cluster.
var routineCodes = []wire.ErrorCode{
	wire.ErrNone, wire.ErrMemberIDRequired, wire.ErrRebalanceInProgress, wire.ErrFetchSessionIDNotFound, wire.ErrUnknownSubscriptionID, wire.ErrElectionNotNeeded,
}

// consoleID is the client id of the console, which tries requests to find out what its user may see.
const consoleID = "kraftgo-console"

// retryCodes send a client to another broker, or make it wait a moment.
var retryCodes = []wire.ErrorCode{
	wire.ErrNotLeaderOrFollower, wire.ErrLeaderNotAvailable, wire.ErrFencedLeaderEpoch, wire.ErrUnknownLeaderEpoch, wire.ErrOffsetNotAvailable, wire.ErrNotController,
	wire.ErrNotCoordinator, wire.ErrCoordinatorNotAvailable, wire.ErrCoordinatorLoadInProgress, wire.ErrConcurrentTransactions, wire.ErrUnstableOffsetCommit,
	wire.ErrInvalidFetchSessionEpoch, wire.ErrShareSessionNotFound, wire.ErrInvalidShareSessionEpoch, wire.ErrStaleMemberEpoch, wire.ErrThrottlingQuotaExceeded,
}

// CountCode counts an error code of a response. If the client has got too many different ones, the oldest gives way.
func (c *Client) CountCode(e wire.ErrorCode) {
	if c == nil || slices.Contains(routineCodes, e) || c.key.ClientID == consoleID {
		return
	}
	now := c.tracker.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	next := code{e, recent{1, now}}
	if i := slices.IndexFunc(c.codes, func(have code) bool { return have.ErrorCode == e }); i >= 0 {
		next.count += c.codes[i].count
		c.codes = slices.Delete(c.codes, i, i+1)
	} else if len(c.codes) == maxCodes {
		c.codes = slices.Delete(c.codes, 0, 1)
	}
	c.codes = append(c.codes, next)
}

func (c *Client) hasErrors() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed.count > 0 || slices.ContainsFunc(c.codes, func(e code) bool { return !slices.Contains(retryCodes, e.ErrorCode) })
}

// Note notes that the client uses a topic or a group. A name stays until a newer one needs its place, since an idle
// consumer does not repeat its topics.
func (c *Client) Note(u Use, text string) {
	if c == nil || text == "" || len(text) > maxNameBytes {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	names, oldest := c.names[u], 0
	for i := range names {
		if names[i].text == text {
			names[i].tick = c.ticks
			return
		} else if names[i].tick < names[oldest].tick {
			oldest = i
		}
	}
	if len(names) == maxNames {
		if c.fullAt = c.ticks + 1; c.ticks-names[oldest].tick < 2 {
			return
		}
		c.tracker.release(nameBytes + len(names[oldest].text))
		c.names[u] = slices.Delete(names, oldest, oldest+1)
	}
	if !c.isClosed && c.tracker.reserve(nameBytes+len(text), budgetBytes) {
		c.names[u] = append(c.names[u], name{strings.Clone(text), c.ticks})
	} else {
		c.fullAt = c.ticks + 1
	}
}

func (c *Client) tick(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ticks++
	c.samples = [2]sample{c.samples[1], {c.totals, now}}
	c.codes = slices.DeleteFunc(c.codes, func(e code) bool { return now.Sub(e.at) > keepTime })
	for _, r := range []*recent{&c.failed, &c.retried} {
		if now.Sub(r.at) > keepTime {
			r.count = 0
		}
	}
	for id, i := range c.instances {
		if now.After(i.expiresAt) {
			c.dropInstanceLocked(id)
		}
	}
}

// close returns to the budget all that the client has taken.
func (c *Client) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range slices.Concat(c.names[:]...) {
		c.tracker.release(nameBytes + len(n.text))
	}
	for id := range c.instances {
		c.dropInstanceLocked(id)
	}
	c.names, c.isClosed = [3][]name{}, true
}

// describe returns the client without the number of its connections, and about how many bytes of JSON that takes.
func (c *Client) describe(now time.Time, withAllMetrics bool) (out clientreport.Client, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	from := c.samples[0]
	rate := func(total, before int64) float64 {
		return math.Round(100*float64(total-before)/max(now.Sub(from.at).Seconds(), 1)) / 100
	}
	out = clientreport.Client{
		Key: c.key, RequestRate: rate(c.totals.requests, from.requests), ThrottledRate: rate(c.totals.throttledMs, from.throttledMs),
		BytesInRate: rate(c.totals.bytesIn, from.bytesIn), BytesOutRate: rate(c.totals.bytesOut, from.bytesOut),
		HasMoreNames: c.fullAt > 0 && c.ticks-c.fullAt < keepTicks, FailedRecords: c.failed.count, RetriedRecords: c.retried.count,
	}
	bytes = 200 + len(c.key.ClientID) + len(c.key.User) + len(c.key.Library) + len(c.key.Version) + 80*len(c.codes)
	for u, to := range []*[]string{&out.Writes, &out.Reads, &out.Groups} {
		for _, n := range c.names[u] {
			*to, bytes = append(*to, n.text), bytes+len(n.text)+3
		}
	}
	for _, e := range c.codes {
		out.Codes = append(out.Codes, clientreport.Code{Name: e.String(), Count: e.count, AgeMs: now.Sub(e.at).Milliseconds(), IsRetry: slices.Contains(retryCodes, e.ErrorCode)})
	}
	for id, i := range c.instances {
		described := clientreport.Instance{ID: id.String(), AgeMs: now.Sub(i.pushedAt).Milliseconds(), Metrics: map[string]float64{}}
		for _, m := range i.metrics {
			if _, isDefault := defaultNames[m.name]; isDefault || withAllMetrics {
				described.Metrics[m.name], bytes = m.value, bytes+len(m.name)+16
			}
		}
		out.Instances, bytes = append(out.Instances, described), bytes+70
	}
	return out, bytes
}
