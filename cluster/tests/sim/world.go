package sim

import (
	"bytes"
	"container/heap"
	"fmt"
	"hash"
	"hash/fnv"
	"math/rand/v2"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// Result is the outcome of a run.
type Result struct {
	Broken      string // the first rule that was broken, and how; empty if none was
	Trace       []byte // lines that describe the events; empty unless Run was called with trace
	Hash        uint64 // of the trace
	Events      int
	Faults      map[string]int // number of times that each fault happened, by its name
	Acked       int            // records for which producers got an acknowledgement
	Elections   int            // number of elections of partition leaders
	Truncations int            // number of times that a follower truncated its log
	Simulated   time.Duration  // the time that has passed in the simulation
}

// Run simulates a cluster with the faults that the seed decides. If trace is true, the result
// includes the trace.
func Run(seed uint64, trace bool) Result {
	w := newWorld(seed, trace)
	w.run()
	w.close()
	w.result.Trace, w.result.Hash, w.result.Simulated = w.trace.Bytes(), w.hash.Sum64(), w.now
	return w.result
}

// world is one run. Its parts call each other directly within an event, and schedule events for
// later.
type world struct {
	// comparesLogs is false if the controller elects eligible replicas at once, as when it cannot call
	// them. That must be safe too, and makes logs diverge far more often.
	comparesLogs bool

	random    *rand.Rand
	now       time.Duration
	queue     queue
	scheduled int // number of events scheduled so far; events at the same time happen in the order of their scheduling
	traced    bool
	trace     bytes.Buffer
	hash      hash.Hash64
	result    Result

	options            options
	network            network
	controller         *controller
	brokers            []*broker // the broker with id n has index n-1
	producers          []*producer
	consumers          []*consumer
	partitions         []*partitionFacts // all partitions that ever existed
	touched            []*localReplica   // replicas to check after the present event
	acks               []ack             // acknowledgements of the present event
	isolateOnISRGrowth bool              // the next leader whose ISR grows is cut off before it learns of the change: see handleISRChange
	fillNextSuspect    bool              // fill the disk of the next suspect replica that joins an ISR: see fillSuspectDisk
	lateSender         wire.BrokerID     // this broker sends records late: see fetchResponse.lateRecords
	missMetadata       bool              // brokers miss metadata records, and then adopt whole images: see adoptImage
	faultsOver         bool              // there are no more faults, and producers send no new batches
	lastNumber         uint64            // each record has a unique number in its value; this is the one of the newest record
	duplicatesAllowed  map[uint64]bool   // by unique number: these records may be written more than once
}

// options are the properties of a run that its seed decides at the start.
type options struct {
	brokers          int
	partitions       int
	replicas         int16
	minInSync        int
	replicated       bool          // the topic has durability=replicated, not fsync
	faultTime        time.Duration // how long faults can happen
	dropShare        float64       // share of the messages that are lost
	repeatShare      float64       // share of the messages that arrive twice
	latency          time.Duration
	syncTime         time.Duration // average time until a log is synced
	repeatOldFetches bool          // a new leader may get old fetches again
	lateShare        float64       // share of the fetch responses that the leader sends late
	withAcksOne      bool          // each partition also has a producer with acks=1
	faultInterval    time.Duration // average time between two faults
	faults           []fault       // the faults of this run
}

func newWorld(seed uint64, traced bool) *world {
	w := &world{comparesLogs: seed%3 == 2, random: rand.New(rand.NewPCG(seed, 0x5eed)), traced: traced, hash: fnv.New64a(), duplicatesAllowed: map[uint64]bool{}}
	w.result.Faults = map[string]int{}
	o := &w.options
	o.brokers = 3 + w.random.IntN(2)
	o.partitions = 1 + w.random.IntN(3)
	o.replicas = int16(2 + w.random.IntN(2))
	o.minInSync = min(int(o.replicas), 1+w.random.IntN(3))
	if w.random.IntN(3) > 0 {
		o.replicas, o.minInSync = 3, 2
	}
	o.replicated = w.random.IntN(3) == 0
	o.faultTime = time.Duration(4+w.random.IntN(8)) * time.Second
	o.latency = time.Duration(1+w.random.IntN(10)) * time.Millisecond
	o.syncTime = time.Duration(1+w.random.IntN(30)) * time.Millisecond
	o.withAcksOne = w.random.IntN(2) == 0
	if w.random.IntN(2) == 0 {
		o.dropShare, o.repeatShare = 0.05*w.random.Float64(), 0.05*w.random.Float64()
	}
	o.repeatOldFetches = w.random.IntN(2) == 0
	if seed%2 == 1 {
		o.lateShare = 0.05
	}
	o.faultInterval = time.Duration(100+w.random.IntN(900)) * time.Millisecond
	o.faults = w.drawFaults(seed)
	w.network = network{world: w, cut: map[link]bool{}}
	w.controller = newController(w)
	for i := range o.brokers {
		w.brokers = append(w.brokers, newBroker(w, wire.BrokerID(i+1)))
	}
	return w
}

func (w *world) run() {
	w.log("%+v", w.options)
	for _, b := range w.brokers {
		b.start()
	}
	w.controller.tick()
	w.schedule(300*time.Millisecond, w.createFirstTopic)
	w.schedule(w.options.faultTime, w.heal)
	for w.result.Broken == "" && w.queue.Len() > 0 && w.now < w.options.faultTime+healTime {
		e := heap.Pop(&w.queue).(event)
		w.now = e.at
		w.result.Events++
		e.act()
		w.check()
	}
	if w.result.Broken == "" {
		w.checkEnd()
	}
}

// healTime is the time that the cluster has after the last fault to bring all replicas in sync.
const healTime = 12 * time.Second

// close ends all processes, and with them their waiting requests. The timeouts of these requests
// run on the real clock, and would keep the requests in memory long after the run.
func (w *world) close() {
	for _, b := range w.brokers {
		b.endProcess()
	}
}

// fail records that a rule was broken. The message begins with the name of the rule, which the
// package doc explains. Only the first call counts.
func (w *world) fail(format string, args ...any) {
	if w.result.Broken == "" {
		w.result.Broken = fmt.Sprintf(format, args...)
		w.log("BROKEN: %s", w.result.Broken)
	}
}

// log adds a line to the trace.
func (w *world) log(format string, args ...any) {
	line := fmt.Appendf(nil, "%10.4f ", w.now.Seconds())
	line = fmt.Appendf(line, format, args...)
	line = append(line, '\n')
	_, _ = w.hash.Write(line) // never fails
	if w.traced {
		w.trace.Write(line)
	}
}

// schedule makes act run after the simulated time d.
func (w *world) schedule(d time.Duration, act func()) {
	w.scheduled++
	heap.Push(&w.queue, event{w.now + max(d, 0), w.scheduled, act})
}

// randomAround returns a random duration between d/2 and 3*d/2.
func (w *world) randomAround(d time.Duration) time.Duration {
	return d/2 + time.Duration(w.random.Int64N(int64(d)+1))
}

// chance returns true with the given probability.
func (w *world) chance(probability float64) bool {
	return probability > 0 && w.random.Float64() < probability
}

// fillRandom fills b with bytes from the random generator of this run.
func (w *world) fillRandom(b []byte) {
	for i := range b {
		b[i] = byte(w.random.Uint32())
	}
}

// Read makes fillRandom available as an io.Reader, which the options of package disk need.
func (w *world) Read(b []byte) (int, error) {
	w.fillRandom(b)
	return len(b), nil
}

// event is an action at a simulated time. Of two events at the same time, the one with the lower
// order happens first.
type event struct {
	at    time.Duration
	order int
	act   func()
}

// queue is a heap of events, the earliest first.
type queue []event

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].order < q[j].order
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)   { *q = append(*q, x.(event)) }
func (q *queue) Pop() any {
	old := *q
	e := old[len(old)-1]
	old[len(old)-1] = event{}
	*q = old[:len(old)-1]
	return e
}
