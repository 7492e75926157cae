package wal

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// maxInFlight is the most groups that are written at the same time. With one, a request that arrives
// during a write waits for two. Three writes of a millisecond use all 3,000 IOPS of a basic cloud volume.
const maxInFlight = 3

// maxIdleWriters is the maximum number of writers that wait for work: one for each write in flight,
// and one that calls the durable functions of the group before.
const maxIdleWriters = maxInFlight + 1

func (l *Log) inFlightLocked() uint64 { return l.mu.writesBegun - l.mu.writesEnded }

// mayWriteLocked reports whether something is staged, and its write may begin.
func (l *Log) mayWriteLocked() bool {
	if l.mu.closed || l.mu.isBeginning || l.mu.staging.used == 0 {
		return false
	}
	n := l.inFlightLocked()
	return n == 0 || n < maxInFlight && l.mu.disk.gainsByOverlap()
}

// wakeWriterLocked makes sure that a writer writes the staged group.
func (l *Log) wakeWriterLocked() {
	switch {
	case !l.mayWriteLocked():
		// Nothing to do. A goroutine that is writing calls this function again when it is done.
	case l.mu.idleWriters > 0:
		l.mu.work.Signal()
	default:
		l.mu.idleWriters++
		l.running.Go(l.runWriter)
	}
}

// runWriter is a goroutine that writes groups. While it calls the durable functions of its group,
// that group is no longer in flight, and another goroutine can write the next one. That is
// necessary, because a durable function may wait for the lock of a log that is waiting in Void.
// The caller has counted the goroutine as idle.
func (l *Log) runWriter() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		for !l.mayWriteLocked() && !l.mu.closed {
			l.mu.work.Wait()
		}
		l.mu.idleWriters--
		if l.mu.closed {
			return
		}
		l.writeGroupLocked()
		if l.mu.idleWriters >= maxIdleWriters {
			return
		}
		l.mu.idleWriters++
	}
}

// writeGroupLocked writes the staged group, and then calls notify. The caller has asked
// mayWriteLocked. writeGroupLocked releases mu whenever it waits, and while notify runs.
func (l *Log) writeGroupLocked() {
	g, p, err := l.beginWriteLocked()
	if g == nil {
		return
	}
	turn := l.mu.writesBegun
	l.mu.writesBegun++
	l.wakeWriterLocked() // for what was staged while the group was compressed
	if err == nil {
		err = l.measureWriteLocked(g, &p)
	}
	// Replay stops at the first missing group. So this one counts only when all before it are
	// durable, and fails if one of them has failed.
	for l.mu.writesEnded < turn && !mutant.AckOutOfOrder.On() {
		l.mu.ended.Wait()
	}
	err = cmp.Or(l.mu.fault, err)
	l.finishWriteLocked(g, p.header, err)
	l.wakeWriterLocked()
	l.mu.Unlock()
	l.notify(g, err)
	l.mu.Lock()
	if len(l.mu.spareGroups) < maxIdleWriters {
		l.mu.spareGroups = append(l.mu.spareGroups, g)
	}
}

// measureWriteLocked writes a group, and lets the model of the disk learn from it. It releases mu meanwhile.
func (l *Log) measureWriteLocked(g *group, p *place) error {
	l.mu.bytesInFlight += int64(g.used)
	s := writeSample{inFlight: l.mu.bytesInFlight, backlog: l.mu.backlog}
	l.mu.Unlock()
	s.begun = time.Now()
	err := p.write(g.buf, l.options.DirectoryID)
	s.took = time.Since(s.begun)
	l.mu.Lock()
	l.mu.bytesInFlight -= int64(g.used)
	l.mu.disk = l.mu.disk.after(s)
	l.isDiskLimit.Store(l.mu.disk.isLimit(s.begun))
	return err
}

// beginWriteLocked takes the staged group, and returns it with its place. The group is nil if the
// log was closed meanwhile. After an error, it must not be written.
func (l *Log) beginWriteLocked() (g *group, p place, err error) {
	l.mu.isBeginning = true
	defer func() { l.mu.isBeginning = false }()
	l.gatherLocked()
	g = l.mu.staging
	// Writes to two files never overlap, since Replay would go on past a hole at the end of the first.
	for l.inFlightLocked() > 0 && !l.fitsLastFileLocked(g) || l.awaitsErasureLocked(g) {
		l.mu.ended.Wait()
	}
	if l.mu.closed {
		return nil, p, nil
	}
	l.mu.staging, l.mu.lastEntries = l.takeGroupLocked(), g.entries
	if l.fitsLastFileLocked(g) {
		p = l.placeLocked(g)
		l.compressLocked(g, &p)
		return g, p, nil
	}
	p, trailer := l.beginFileLocked(g)
	l.compressLocked(g, &p)
	if trailer.file != nil {
		l.mu.Unlock()
		err = trailer.write(vfs.AlignedBytes(blockSize), l.options.DirectoryID)
		l.mu.Lock()
	}
	return g, p, err
}

// takeGroupLocked returns an empty group.
func (l *Log) takeGroupLocked() *group {
	n := len(l.mu.spareGroups)
	if n == 0 {
		return &group{}
	}
	g := l.mu.spareGroups[n-1]
	l.mu.spareGroups = l.mu.spareGroups[:n-1]
	return g
}

// finishWriteLocked updates the state after the write of a group. err is the error of that write.
func (l *Log) finishWriteLocked(g *group, h format.WALHeader, err error) {
	l.mu.writesEnded++
	l.mu.ended.Broadcast()
	for i := range g.lastAdds {
		c := g.lastAdds[i].client
		c.addBacklogLocked(-g.lastAdds[i].bytes)
		if c.group == g {
			c.group = nil
		}
	}
	if err != nil {
		l.failLocked(err)
	} else if h.LowestFile > l.mu.lowestFile {
		l.mu.lowestFile = h.LowestFile
		l.mu.closedClients = slices.DeleteFunc(l.mu.closedClients, l.forgetLocked)
	}
}

// place says where a group is written, and with which header.
type place struct {
	file     *file
	position int64
	header   format.WALHeader
}

func (l *Log) fitsLastFileLocked(g *group) bool {
	if len(l.mu.files) == 0 {
		return false
	}
	last := l.mu.files[len(l.mu.files)-1]
	prefersFreeFile := g.beginsFile || last.plainBytes > maxExpansion*last.size
	if prefersFreeFile && l.freeFileLocked(g.used) >= 0 {
		return false
	}
	return last.used+int64(roundUp(g.used)) <= last.size
}

// beginFileLocked makes a free file with room for g the last one, and places g in it.
//
// If no durable group says yet that Replay can skip this file, it must not be overwritten: after a
// torn write, Replay would read its old entries without the voids behind them. beginFileLocked then
// returns the place of a trailer, an empty group that says so. The caller writes the trailer first.
func (l *Log) beginFileLocked(g *group) (p, trailer place) {
	next := l.freeFileLocked(g.used) // fitsLocked has made sure that there is one
	f := l.mu.free[next]
	if f.number >= max(l.mu.lowestFile, 1) {
		trailer = l.placeLocked(&group{used: headerSize})
	}
	var previousGroups uint32
	if n := len(l.mu.files); n > 0 {
		previousGroups = uint32(l.mu.files[n-1].groups)
	}
	l.mu.free = slices.Delete(l.mu.free, next, next+1)
	l.mu.filesBegun++
	f.noteReuse()
	f.number, f.used, f.groups, f.adds = l.mu.filesBegun, 0, 0, map[*Client]uint64{}
	f.plainBytes = 0
	l.mu.files = append(l.mu.files, f)
	l.reclaimLocked()
	l.requestFileLocked()
	p = l.placeLocked(g)
	p.header.PreviousGroups = previousGroups
	return p, trailer
}

// placeLocked assigns a group its place in the last file.
func (l *Log) placeLocked(g *group) place {
	f := l.mu.files[len(l.mu.files)-1]
	p := place{f, f.used, format.WALHeader{Length: g.used, Entries: g.entries, File: f.number, Index: f.groups, LowestFile: l.mu.files[0].number}}
	p.header.InFlight = uint32(l.inFlightLocked())
	for i := range g.lastAdds {
		c := g.lastAdds[i].client
		f.adds[c], c.lastFile = c.added, f.number
	}
	f.groups++
	f.used += int64(roundUp(g.used))
	l.noteGroupLocked(f, g)
	return p
}

// write writes the group whose entries are in buf, and makes it durable.
func (p *place) write(buf []byte, directoryID wire.UUID) error {
	buf = buf[:roundUp(p.header.Length)]
	clear(buf[p.header.Length:])
	p.header.Seal(buf, directoryID)
	if err := vfs.WriteSync(p.file.handles[p.header.Index%maxInFlight], buf, p.position); err != nil {
		return fmt.Errorf("write-ahead log: %w", err)
	}
	return nil
}

// notify passes the result of a group's write to the waiting goroutines, and calls the durable
// functions of its clients. Then it empties the group for reuse.
func (l *Log) notify(g *group, err error) {
	for _, w := range g.waiting {
		w <- err
	}
	for i := range g.lastAdds {
		if a := &g.lastAdds[i]; err == nil {
			a.client.durable(a.end, a.generation)
		}
	}
	if err != nil && l.options.OnFault != nil {
		l.options.OnFault(err)
	}
	clear(g.lastAdds)
	clear(g.waiting)
	g.used, g.entries, g.lastAdds, g.waiting = 0, 0, g.lastAdds[:0], g.waiting[:0]
	g.beginsFile = false
	g.runs = g.runs[:0]
	if len(g.buf) > maxSpareBytes {
		g.buf = nil
	}
}
