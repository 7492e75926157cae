package wal

import (
	"time"

	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// While the disk is the limit, the second write of each byte costs throughput, and CPU time is to
// spare. So the writer then compresses a group before it writes it. It does that in runs: entries
// that follow each other, and are expected to shrink. All other entries stay as they are.
const (
	// minRunBytes is the size below which a run has too few repetitions, and seldom saves a block.
	minRunBytes = 2 * blockSize
	// A run is stored compressed if that saves at least 1/minSavingDivisor of it.
	minSavingDivisor = 8
	// retryAfterBytes is how many bytes the directory writes until the entries of a log are tried
	// again, after a run with one of them did not shrink.
	retryAfterBytes = 128 << 20
	// A file ends early when its groups had maxExpansion times its size before compression. A file
	// is retired only as a whole, so a recovery might otherwise have gigabytes to compare.
	maxExpansion = 8
)

// compression is the state of the compression of groups. Log.mu guards it.
type compression struct {
	// ratio is the recent size of groups as a share of their size before compression. Only groups
	// that were written while the disk was the limit count. The bypass rule uses it.
	ratio      float64
	plainBytes int64 // of all groups so far, before compression
	// isRunning says that a group is being compressed, so that file.used of the last file may fall.
	isRunning bool
	scratch   []byte // belongs to the writer that has set isRunning
}

// run is a range of a group's buffer that has only entries of the kind entryWrite.
type run struct {
	from, to     int
	entries      int
	hasNotShrunk bool // though it was tried
}

// isCompressedBatch reports whether the bytes of a segment begin with a batch that is compressed.
func isCompressedBatch(b []byte) bool {
	h := batch.Header(b)
	return len(b) >= batch.HeaderSize && h.Magic() == batch.Magic && h.Codec() != compress.None
}

// addToRunLocked is called when the last n bytes of g have become an entry of c with these bytes
// of a segment. It makes the entry part of a run, if it is expected to shrink.
func (c *Client) addToRunLocked(g *group, n int, bytes []byte) {
	if n > maxRunBytes || c.log.mu.compression.plainBytes < c.retryCompressionAt || isCompressedBatch(bytes) {
		return
	}
	from, last := g.used-n, len(g.runs)-1
	if last >= 0 && g.runs[last].to == from && g.used-g.runs[last].from <= maxRunBytes {
		g.runs[last].to = g.used
		g.runs[last].entries++
	} else {
		g.runs = append(g.runs, run{from: from, to: g.used, entries: 1})
	}
	g.lastAdds[c.addIndex].runNumber = len(g.runs)
}

// compressLocked compresses a group that has its place, if that is due, and gives the rest of that
// place back. No later group has a place yet, since the caller has set mu.isBeginning.
// compressLocked releases mu meanwhile.
func (l *Log) compressLocked(g *group, p *place) {
	state, plainBytes := &l.mu.compression, g.used
	state.plainBytes += int64(plainBytes)
	p.file.plainBytes += int64(plainBytes)
	minBytes, retryAfter := minRunBytes, int64(retryAfterBytes)
	if l.options.CompressesAlways {
		minBytes, retryAfter = 0, 0
	} else if plainBytes < minRunBytes || !l.mu.disk.isLimit(time.Now()) {
		return
	}
	if len(g.runs) > 0 {
		state.isRunning = true
		l.mu.Unlock()
		if l.options.MayCompress != nil && l.options.MayCompress() {
			state.scratch = g.compressRuns(minBytes, state.scratch)
		}
		l.mu.Lock()
		state.isRunning = false
		l.mu.ended.Broadcast() // for the eraser
	}
	p.header.Length, p.header.Entries = g.used, g.entries
	p.file.used = p.position + int64(roundUp(g.used))
	state.ratio += (float64(g.used)/float64(plainBytes) - state.ratio) / smoothing
	for _, a := range g.lastAdds {
		if a.runNumber > 0 && g.runs[a.runNumber-1].hasNotShrunk {
			a.client.retryCompressionAt = state.plainBytes + retryAfter
		}
	}
}

// compressRuns replaces each run of at least minBytes with one compressed entry, if that is small
// enough. It returns scratch, which may have grown.
func (g *group) compressRuns(minBytes int, scratch []byte) []byte {
	// The bytes of the new group end at `written`, and the old ones from `read` on are yet to follow.
	read, written := headerSize, headerSize
	for i := range g.runs {
		r := &g.runs[i]
		plain := g.buf[r.from:r.to]
		if len(plain) < minBytes {
			continue
		}
		scratch = appendCompressed(scratch[:0], plain)
		if len(scratch) > len(plain)-len(plain)/minSavingDivisor {
			r.hasNotShrunk = true
			continue
		}
		written += copy(g.buf[written:], g.buf[read:r.from])
		written += copy(g.buf[written:], scratch)
		read = r.to
		g.entries -= r.entries - 1
	}
	if read > written {
		g.used = written + copy(g.buf[written:], g.buf[read:g.used])
	}
	return scratch
}
