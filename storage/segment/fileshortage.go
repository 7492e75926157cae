package segment

import (
	"runtime"
	"weak"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

// minExcessFiles is by how many files even a small cache may exceed its capacity.
const minExcessFiles = 64

// filesPerShortage is how many files are closed for one failed attempt to open another.
const filesPerShortage = 16

// IsCrowded reports whether so many files are in use that the cache exceeds its capacity by a
// quarter. A reader that holds files should then take no more. It could use up the descriptors of
// the process, and would wait for those that it holds itself.
func (c *FileCache) IsCrowded() bool {
	if !c.isCrowded.Load() {
		return false
	}
	// The files may have been released since they were added.
	c.closeIdle(filesPerShortage, maxSteps)
	return c.isCrowded.Load()
}

func (c *FileCache) updateCrowdedLocked() {
	c.isCrowded.Store(len(c.mu.ring)-c.capacity > max(c.capacity/4, minExcessFiles))
}

// closeIdle closes up to count files that are not in use. The hand moves by at most steps.
func (c *FileCache) closeIdle(count, steps int) {
	var idle []*File
	c.mu.Lock()
	for ; steps > 0 && len(idle) < count && len(c.mu.ring) > 0; steps-- {
		c.mu.hand %= len(c.mu.ring)
		if f := c.mu.ring[c.mu.hand]; f.users.Load() == 1 {
			c.removeLocked(f)
			idle = append(idle, f)
		} else {
			c.mu.hand++
		}
	}
	c.mu.Unlock()
	for _, f := range idle {
		f.Release()
	}
}

// CloseIdleOnShortage makes the cache close files that are not in use whenever the process lacks
// descriptors. That does not keep the cache from being collected.
func (c *FileCache) CloseIdleOnShortage() {
	cache := weak.Make(c)
	stop := vfs.OnDescriptorShortage(func() {
		if c := cache.Value(); c != nil {
			c.closeIdle(filesPerShortage, c.Len())
		}
	})
	runtime.AddCleanup(c, func(stop func()) { stop() }, stop)
}

// MaxHeldSegments returns of how many segments one task may hold the files. See [Segment.Hold].
func (c *FileCache) MaxHeldSegments() int { return max(c.capacity/32, 32) }
