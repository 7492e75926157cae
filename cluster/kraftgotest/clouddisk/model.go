//go:build linux

package clouddisk

import (
	"math/rand/v2"
	"slices"
	"sort"
	"time"
)

const (
	// burstLatencies is how long an idle disk saves up throughput and IOPS, in units of its latency.
	burstLatencies  = 20
	maxCachedWrites = 1024
)

type ioKind int

const (
	read ioKind = iota
	write
	flush
)

// operation is one I/O.
type operation struct {
	kind       ioKind
	id         uint64 // rises in the order of submission
	firstBlock int
	bytes      int
	content    []packedBlock // of a write

	due          time.Duration
	writesBefore int64 // how many writes had completed at its submission; a flush covers only these
}

// model decides when I/Os complete, and what is durable. It has no clock: times are parameters.
type model struct {
	Config
	Counters
	image       *image
	random      *rand.Rand
	isThrottled bool

	bytesPaidAt, iosPaidAt time.Duration // when each token bucket has paid for all I/Os so far
	inFlight               []operation   // sorted by due
	cache                  []operation   // the last completed writes, which are not durable yet
	latestWriteID          uint64        // the highest among the completed writes
}

func newModel(c Config) (*model, error) {
	image, err := newImage()
	return &model{Config: c, image: image, random: rand.New(rand.NewPCG(c.Seed, 0))}, err
}

// submit starts an I/O. Only a write has data.
func (m *model) submit(now time.Duration, op operation, data []byte) {
	op.content = make([]packedBlock, len(data)/BlockBytes)
	for i := range op.content {
		op.content[i] = m.image.pack(data[i*BlockBytes:])
	}
	op.writesBefore = m.Writes
	op.due = m.schedule(now, op.bytes)
	at := sort.Search(len(m.inFlight), func(i int) bool { return m.inFlight[i].due > op.due })
	m.inFlight = slices.Insert(m.inFlight, at, op)
}

// schedule returns when an I/O completes. It waits for both token buckets, and then for the latency
// with a spread of 10 % and a part for its size. Any number of I/Os wait at the same time.
func (m *model) schedule(now time.Duration, bytes int) time.Duration {
	if !m.isThrottled {
		return now
	}
	earliest := now - burstLatencies*m.Latency
	m.bytesPaidAt = max(m.bytesPaidAt, earliest) + scale(time.Second, float64(bytes)/1e6/m.MBPerSecond)
	m.iosPaidAt = max(m.iosPaidAt, earliest) + scale(time.Second, 1/m.IOPS)
	latency := scale(m.Latency, 0.9+0.2*m.random.Float64()+0.5*float64(bytes)/MaxIOBytes)
	return max(now, m.bytesPaidAt, m.iosPaidAt) + latency + scale(m.Jitter, m.random.ExpFloat64())
}

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }

// completeNext completes the I/O that is due first. A read fills data.
func (m *model) completeNext(data []byte) operation {
	op := m.inFlight[0]
	m.inFlight = slices.Delete(m.inFlight, 0, 1)
	switch op.kind {
	case read:
		m.completeRead(op, data)
	case write:
		m.completeWrite(op)
	case flush:
		m.Flushes++
		m.shrinkCache(int(m.Writes - op.writesBefore))
	}
	return op
}

func (m *model) completeRead(op operation, data []byte) {
	m.Reads++
	m.ReadBytes += int64(op.bytes)
	end := op.firstBlock + op.bytes/BlockBytes
	for i, b := range m.image.index[op.firstBlock:end] {
		m.image.unpack(b, data[i*BlockBytes:])
	}
	for _, w := range m.cache {
		for n := max(op.firstBlock, w.firstBlock); n < min(end, w.firstBlock+len(w.content)); n++ {
			m.image.unpack(w.content[n-w.firstBlock], data[(n-op.firstBlock)*BlockBytes:])
		}
	}
}

func (m *model) completeWrite(op operation) {
	m.Writes++
	m.WrittenBytes += int64(op.bytes)
	if op.id < m.latestWriteID {
		m.Reordered++
	}
	m.latestWriteID = max(m.latestWriteID, op.id)
	m.cache = append(m.cache, op)
	if m.HasWriteCache {
		m.shrinkCache(maxCachedWrites)
	} else {
		m.shrinkCache(0)
	}
}

// shrinkCache makes the oldest writes durable, until at most limit are left.
func (m *model) shrinkCache(limit int) {
	excess := max(0, len(m.cache)-limit)
	for _, w := range m.cache[:excess] {
		m.persist(w, 1)
	}
	m.cache = slices.Delete(m.cache, 0, excess)
}

// persist makes each block of a write durable with a probability, and returns how many these were.
func (m *model) persist(w operation, probability float64) (kept int) {
	for i, b := range w.content {
		if m.random.Float64() < probability {
			m.image.commit(w.firstBlock+i, b)
			kept++
		} else {
			m.image.release(b)
		}
	}
	return kept
}

// losePower decides on each write that is not durable. It returns the ids of the I/Os in flight.
func (m *model) losePower() (ids []uint64) {
	for _, op := range slices.Concat(m.cache, m.inFlight) {
		if op.kind != write {
			continue
		}
		probabilities := []float64{0, 1, m.random.Float64()}
		switch m.persist(op, probabilities[m.random.IntN(len(probabilities))]) {
		case 0:
			m.Lost++
		case len(op.content):
			m.Kept++
		default:
			m.Torn++
		}
	}
	for _, op := range m.inFlight {
		ids = append(ids, op.id)
	}
	m.cache, m.inFlight = nil, nil
	m.bytesPaidAt, m.iosPaidAt = 0, 0
	return ids
}
