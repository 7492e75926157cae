package wal

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// maxIdleWriters is the maximum number of writers that wait for work. Usually one writer writes a
// group while the other one calls the durable functions of the group before.
const maxIdleWriters = 2

// wakeWriterLocked makes sure that a writer writes the staged group.
func (l *Log) wakeWriterLocked() {
	switch {
	case l.mu.writing || l.mu.closed || l.mu.staging.used == 0:
		// Nothing to do. A goroutine that is writing calls this function again when it is done.
	case l.mu.idleWriters > 0:
		l.mu.work.Signal()
	default:
		l.mu.idleWriters++
		l.running.Go(l.runWriter)
	}
}

// runWriter is a goroutine that writes groups. Only one such goroutine writes at a time. While it
// calls the durable functions of its group, another one can write the next group. That is
// necessary, because a durable function may wait for the lock of a log that is waiting in Void.
// The caller has counted the goroutine as idle.
func (l *Log) runWriter() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		for (l.mu.staging.used == 0 || l.mu.writing) && !l.mu.closed {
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

// writeGroupLocked writes the staged group, and then calls notify. No other goroutine may be
// writing. writeGroupLocked releases mu while it gathers, while it writes and while notify runs.
func (l *Log) writeGroupLocked() {
	l.mu.writing = true
	if l.gatherLocked(); l.mu.closed {
		l.mu.writing = false
		return
	}
	g := l.mu.staging
	l.mu.staging, l.mu.lastEntries = l.takeGroupLocked(), g.entries
	var err error
	var trailer place
	if !l.fitsLastFileLocked(g) {
		trailer = l.beginFileLocked(g)
	}
	p := l.placeLocked(g)
	l.mu.Unlock()
	if trailer.file != nil {
		err = trailer.write(vfs.AlignedBytes(blockSize), l.options.DirectoryID)
	}
	if err == nil {
		err = p.write(g.buf, l.options.DirectoryID)
	}
	l.mu.Lock()
	l.mu.writing = false
	l.finishWriteLocked(g, p.header, err)
	l.wakeWriterLocked()
	l.mu.Unlock()
	l.notify(g, err)
	l.mu.Lock()
	if len(l.mu.spareGroups) < maxIdleWriters {
		l.mu.spareGroups = append(l.mu.spareGroups, g)
	}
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
	for i := range g.lastAdds {
		if c := g.lastAdds[i].client; c.group == g {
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
	i := len(l.mu.files) - 1
	return i >= 0 && l.mu.files[i].used+int64(roundUp(g.used)) <= l.mu.files[i].size
}

// beginFileLocked makes a free file with room for g the last one.
//
// If no durable group says yet that Replay can skip this file, it must not be overwritten: after a
// torn write, Replay would read its old entries without the voids behind them. beginFileLocked then
// returns the place of a trailer, an empty group that says so. The caller writes the trailer first.
func (l *Log) beginFileLocked(g *group) (trailer place) {
	next := l.freeFileLocked(g.used) // fitsLocked has made sure that there is one
	f := l.mu.free[next]
	if f.number >= max(l.mu.lowestFile, 1) {
		trailer = l.placeLocked(&group{used: headerSize})
	}
	l.mu.free = slices.Delete(l.mu.free, next, next+1)
	l.mu.filesBegun++
	f.number, f.used, f.groups, f.adds = l.mu.filesBegun, 0, 0, map[*Client]uint64{}
	l.mu.files = append(l.mu.files, f)
	l.reclaimLocked()
	l.requestFileLocked()
	return trailer
}

// placeLocked assigns a group its place in the last file.
func (l *Log) placeLocked(g *group) place {
	f := l.mu.files[len(l.mu.files)-1]
	p := place{f, f.used, format.WALHeader{Length: g.used, Entries: g.entries, File: f.number, Index: f.groups, LowestFile: l.mu.files[0].number}}
	for i := range g.lastAdds {
		c := g.lastAdds[i].client
		f.adds[c], c.lastFile = c.added, f.number
	}
	f.groups++
	f.used += int64(roundUp(g.used))
	return p
}

// write writes the group whose entries are in buf, and makes it durable.
func (p *place) write(buf []byte, directoryID wire.UUID) error {
	buf = buf[:roundUp(p.header.Length)]
	clear(buf[p.header.Length:])
	p.header.Seal(buf, directoryID)
	if err := vfs.WriteSync(p.file.disk, buf, p.position); err != nil {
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
	if len(g.buf) > maxSpareBytes {
		g.buf = nil
	}
}
