package segment

import "github.com/kraftgo/kraftgo/storage/vfs"

// inode is a file on the disk, with all its descriptors. It can have several: a reader keeps its
// own after the log was closed, and a removal opens another one. [FileCache.CloseRemoved] may truncate
// the file, so it must get only the last of them.
type inode struct {
	cache *FileCache
	id    vfs.FileID

	// These are guarded by FileCache.mu.
	descriptors int
	isRemoved   bool // its name is gone, or is about to be
}

// inodeOf counts a new descriptor of a file.
func (c *FileCache) inodeOf(f vfs.File) *inode {
	id, isKnown := vfs.IDOf(f)
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.mu.inodes[id]
	if n == nil {
		n = &inode{cache: c, id: id}
	}
	if isKnown {
		c.mu.inodes[id] = n
	}
	n.descriptors++
	return n
}

func (n *inode) markRemoved() {
	n.cache.mu.Lock()
	defer n.cache.mu.Unlock()
	n.isRemoved = true
}

// close closes one of the descriptors.
func (n *inode) close(f vfs.File) {
	c := n.cache
	c.mu.Lock()
	n.descriptors--
	if n.descriptors == 0 {
		// This comes before the file is closed, after which a new file may get its id.
		delete(c.mu.inodes, n.id)
	}
	mayFree := n.descriptors == 0 && n.isRemoved
	c.mu.Unlock()
	if mayFree && c.CloseRemoved != nil {
		c.CloseRemoved(f)
		return
	}
	f.Close()
}

// Free closes a file whose name the caller has removed. Its space is freed when its last reader has
// released it.
func (c *FileCache) Free(f vfs.File) {
	n := c.inodeOf(f)
	n.markRemoved()
	n.close(f)
}
