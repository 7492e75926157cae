package console

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

const (
	sampleInterval   = 10 * time.Second
	maxWatchedGroups = 10
)

// watch has what a session has seen earlier, from which pages get rates and histories. A page shows them only
// after a new request for the same data has succeeded.
type watch struct {
	mu         sync.Mutex
	ends       map[operate.TopicPartition]endSample
	groups     []*watchedGroup // the one looked at last is at the end
	hasCluster bool            // records and lag are sampled, since the brokers give this user no history
	records    []point
	lag        []point
	largest    groupLag // of the last point
	checkup    *checkup
	analyses   []*analysisRun // the latest is at the end
}

// endSample is the end of a partition at a time, and its rate before that; -1: not known.
type endSample struct {
	at     time.Time
	offset int64
	rate   float64
}

type watchedGroup struct {
	group           groups.Group
	lookedAt        time.Time
	records, behind []point
}

// addPoint appends a point, or updates the last one if that is very recent. It drops those that are an hour old.
func addPoint(list []point, value float64) []point {
	now := time.Now()
	if n := len(list); n > 0 && now.Sub(list[n-1].at) < sampleInterval/4 {
		return append(list[:n-1:n-1], point{list[n-1].at, value}) // a copy, since pages may still read the list
	}
	for len(list) > 0 && now.Sub(list[0].at) > time.Hour {
		list = list[1:]
	}
	return append(list, point{now, value})
}

// rates takes the ends of partitions, and returns the records per second of those that it has seen within the
// last two minutes.
func (w *watch) rates(ends offsets, now time.Time) map[operate.TopicPartition]float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ends == nil {
		w.ends = make(map[operate.TopicPartition]endSample, len(ends))
	}
	for at, e := range w.ends {
		if now.Sub(e.at) > 2*time.Minute {
			delete(w.ends, at)
		}
	}
	out := map[operate.TopicPartition]float64{}
	for at, offset := range ends {
		e, ok := w.ends[at]
		switch seconds := now.Sub(e.at).Seconds(); {
		case !ok || offset < e.offset && seconds >= 1:
			e = endSample{now, offset, -1}
		case seconds >= 4 || seconds >= 1 && e.rate < 0:
			e = endSample{now, offset, float64(offset-e.offset) / seconds}
		}
		if w.ends[at] = e; e.rate >= 0 {
			out[at] = e.rate
		}
	}
	return out
}

// lagOf returns the lag of a group in records and milliseconds. Each is NaN if that of a partition is not known.
func lagOf(d groups.GroupDescription) (records, millis float64) {
	lag := d.Lag()
	records, millis = float64(lag.Records), float64(lag.BehindMillis)
	if lag.IsPartial {
		records = math.NaN()
	}
	if slices.ContainsFunc(d.Offsets, func(p groups.GroupPartition) bool { return p.Committed != nil && p.BehindMillis == nil }) {
		millis = math.NaN()
	}
	return records, millis
}

// noteGroup adds a group's lag to its history, and returns that. With isLook, it begins or renews the watch.
func (w *watch) noteGroup(d groups.GroupDescription, isLook bool) (records, behind []point) {
	g := groups.Group{Group: d.Group, Type: d.Type}
	lag, millis := lagOf(d)
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.IndexFunc(w.groups, func(o *watchedGroup) bool { return o.group.Group == g.Group })
	x := &watchedGroup{}
	if i >= 0 {
		x = w.groups[i]
	}
	if isLook {
		x.group, x.lookedAt = g, time.Now()
		w.groups = append(slices.DeleteFunc(w.groups, func(o *watchedGroup) bool { return o == x }), x)
		w.groups = w.groups[max(0, len(w.groups)-maxWatchedGroups):]
	}
	x.records, x.behind = addPoint(x.records, lag), addPoint(x.behind, millis)
	return x.records, x.behind
}

// takeSamples adds a point to each history of the session. After an error, the history has a gap.
func (s *session) takeSamples() {
	defer s.console.survive(nil)
	ctx, cancel := context.WithTimeout(s.ctx, partTimeout)
	defer cancel()
	s.watch.mu.Lock()
	s.watch.groups = slices.DeleteFunc(s.watch.groups, func(g *watchedGroup) bool { return time.Since(g.lookedAt) > idleTimeout })
	var groups []groups.Group
	for _, g := range s.watch.groups {
		groups = append(groups, g.group)
	}
	hasCluster := s.watch.hasCluster
	s.watch.mu.Unlock()
	if !hasCluster && len(groups) == 0 || s.checkLogin(ctx) != nil {
		return
	}
	for _, g := range groups {
		if d, err := s.describeGroup(ctx, g); err == nil {
			s.watch.noteGroup(d, false)
		}
	}
	if hasCluster {
		_ = s.sampleCluster(ctx) // the overview shows the error
	}
}

// sampleCluster adds the rate of all topics, and the largest lag, to the session's history.
func (s *session) sampleCluster(ctx context.Context) error {
	m, err := s.metadata(ctx)
	if err != nil {
		return err
	}
	m.Topics.FilterInternal()
	groups, _ := s.listGroups(ctx, m.Brokers) // the health names brokers that do not answer
	s.addCommitted(ctx, groups, m.Topics)
	ends, _ := s.listOffsets(ctx, m.Topics, logEnd, false)
	rates, sum, largest := s.watch.rates(ends, time.Now()), 0.0, groupLag{}
	for _, rate := range rates {
		sum += rate
	}
	for _, g := range groups {
		if records := g.lag(ends, "").number; records > largest.Records {
			largest = groupLag{g.Group.Group, records}
		}
	}
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	if s.watch.hasCluster, s.watch.lag, s.watch.largest = true, addPoint(s.watch.lag, largest.Records), largest; len(rates) > 0 || len(ends) == 0 {
		s.watch.records = addPoint(s.watch.records, sum)
	}
	return nil
}
