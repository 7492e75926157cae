package disks

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/storage/room"
)

// temporaryReserve is the largest reserve of a node whose data is thrown away. It must also work on a
// laptop that has little room.
const temporaryReserve = 4 << 20

// Rooms has the guards of a node's disks. It exists before the log directories are open, since the
// metadata needs the reserve of the first one.
type Rooms struct {
	maxReserve int64
	setReserve atomic.Int64
	measure    func(dir string) (room.Space, error)
	byDir      sync.Map // of *watchedRoom
	set        atomic.Pointer[logdirs.Set]
}

type watchedRoom struct {
	*room.Guard
	older, newer atomic.Pointer[usage]
}

// NewRooms returns guards that use measure, or the real disks if that is nil.
func NewRooms(isTemporary bool, measure func(dir string) (room.Space, error)) *Rooms {
	r := &Rooms{maxReserve: room.MaxReserve, measure: room.Measure}
	if isTemporary {
		r.maxReserve = temporaryReserve
	}
	if measure != nil {
		r.measure = measure
	}
	return r
}

// SetReserve overrides the reserve of each disk. With 0, it follows from the records again.
func (r *Rooms) SetReserve(bytes int64) { r.setReserve.Store(bytes) }

// Guard returns the guard of a log directory.
func (r *Rooms) Guard(dir string) *room.Guard { return r.at(dir).Guard }

func (r *Rooms) at(dir string) *watchedRoom {
	w, ok := r.byDir.Load(dir)
	if !ok {
		w, _ = r.byDir.LoadOrStore(dir, &watchedRoom{Guard: room.NewGuard(dir, r.maxReserve, r.measure)})
	}
	return w.(*watchedRoom)
}

func (r *Rooms) working() []*disk.Disk {
	if set := r.set.Load(); set != nil {
		return set.Disks()
	}
	return nil
}

// Fullness returns that of the fullest log directory which works and is needed.
func (r *Rooms) Fullness() (worst control.Fullness) {
	for _, d := range r.working() {
		switch {
		case !d.Room().IsFull(), d.Dir() != r.set.Load().Dir() && len(d.Replicas()) == 0:
		case d.Room().IsExhausted():
			return control.Exhausted
		default:
			worst = control.Full
		}
	}
	return worst
}

// Tend looks after the disk of one log directory until ctx ends.
func (r *Rooms) Tend(ctx context.Context, dir string, log *slog.Logger, duties *background.TaskStatuses) {
	w, wasFull := r.at(dir), false
	work := duties.Start(ctx, background.Reserve, dir)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		all := r.working()
		if i := slices.IndexFunc(all, func(d *disk.Disk) bool { return d.Dir() == dir }); i >= 0 {
			w.Resize(all[i].RecordBytes(), r.setReserve.Load())
			work.Report("", w.Tend())
			w.keepSamples(all[i])
			if w.IsFull() {
				all[i].Relieve()
			}
		} else {
			work.Forget("") // the directory has a problem of its own
		}
		switch isFull := w.IsFull(); {
		case isFull && !wasFull:
			wasFull = true
			log.Warn("the disk is full, so it takes no records of producers; deleting topics or records frees space", "directory", dir, "reserve", w.Status().Reserve)
		case wasFull && !isFull:
			wasFull = false
			log.Info("the disk has free space again", "directory", dir)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// keepSamples renews the samples. Those of a full disk stay, since they show what has filled it.
func (w *watchedRoom) keepSamples(d *disk.Disk) {
	last := w.newer.Load()
	if last != nil && (w.IsFull() || time.Since(last.at) < samplePeriod) {
		return
	}
	now := sample(d)
	if last == nil || now.at.Sub(last.at) > 2*samplePeriod {
		last = now
	}
	w.older.Store(last)
	w.newer.Store(now)
}

func sample(d *disk.Disk) *usage {
	u := &usage{at: time.Now(), spare: d.Room().Status().Spare, topics: map[string]int64{}}
	for _, r := range d.Replicas() {
		if log := d.Log(r.Key()); log != nil {
			u.topics[r.Topic] += log.Size()
		}
	}
	return u
}

// Status describes the log directories that work. It does not touch their disks.
func (r *Rooms) Status() (list []measure.Room) {
	for _, d := range r.working() {
		list = append(list, r.at(d.Dir()).describe(d))
	}
	return list
}

func (w *watchedRoom) describe(d *disk.Disk) measure.Room {
	s := w.Status()
	out := measure.Room{
		Dir: d.Dir(), IsFull: w.IsFull(), IsExhausted: w.IsExhausted(), LacksInodes: s.LacksFiles,
		ReserveBytes: s.Reserve, HeldBytes: s.Held, SpareBytes: s.Spare,
	}
	out.AsideCount, out.AsideBytes = d.Aside()
	// A disk that is half empty gets no forecast, since topics grow until their retention begins.
	before := w.older.Load()
	if before == nil || !out.IsFull && s.Spare >= s.Capacity/2 {
		return out
	}
	now := sample(d)
	if !out.IsFull {
		out.SecondsLeft = secondsLeft(before, now)
	}
	if out.IsFull || out.SecondsLeft > 0 {
		out.Topics = topTopics(before, now)
		out.OtherBytes = max(s.Capacity-s.Spare-s.Reserve-now.recordBytes(), 0)
	}
	return out
}
