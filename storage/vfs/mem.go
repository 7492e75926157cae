package vfs

import (
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Mem is a file system in memory. It records which content Sync has made durable, and which names
// SyncDir has made durable, so that Crash can discard the rest.
type Mem struct {
	mu struct {
		sync.Mutex
		names   map[string]*memNode // as the running process sees them
		durable map[string]*memNode // as SyncDir has made them durable
		pending []nameChange        // changes of names that are not yet durable, oldest first
		locked  map[string]bool
	}
}

// nameChange is the creation of a name, or its removal if node is nil. It is durable after a
// SyncDir of dir.
type nameChange struct {
	name string
	node *memNode
	dir  string
}

// memNode is a file or directory.
type memNode struct {
	isDir bool

	mu struct {
		sync.RWMutex
		data   []byte // as reads return it
		synced []byte // as the last Sync has made it durable
		// dirty are the parts of data that may differ from synced.
		dirty    []span
		modified time.Time
	}
}

// span is the range of the bytes from <= position < to.
type span struct{ from, to int64 }

// crashBlockBytes is the number of bytes that a power cut keeps or loses together.
const crashBlockBytes = 512

// NewMem returns an empty file system whose root directory "/" is durable.
func NewMem() *Mem {
	m := &Mem{}
	root := &memNode{isDir: true}
	m.mu.names = map[string]*memNode{"/": root, ".": root}
	m.mu.durable = map[string]*memNode{"/": root, ".": root}
	m.mu.locked = map[string]bool{}
	return m
}

func pathError(op, name string, err error) error { return &fs.PathError{Op: op, Path: name, Err: err} }

// setNameLocked makes name refer to node. If node is nil, it removes the name.
func (m *Mem) setNameLocked(name string, node *memNode) {
	if node == nil {
		delete(m.mu.names, name)
	} else {
		m.mu.names[name] = node
	}
	m.mu.pending = append(m.mu.pending, nameChange{name, node, path.Dir(name)})
}

// checkParentLocked returns an error unless the directory that is to contain name exists.
func (m *Mem) checkParentLocked(op, name string) error {
	if p := m.mu.names[path.Dir(name)]; p == nil || !p.isDir {
		return pathError(op, name, fs.ErrNotExist)
	}
	return nil
}

// UsedBytes returns the size of all files below a directory.
func (m *Mem) UsedBytes(dir string) (sum int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	prefix := path.Clean(dir) + "/"
	for name, n := range m.mu.names {
		if strings.HasPrefix(name, prefix) {
			n.mu.RLock()
			sum += int64(len(n.mu.data))
			n.mu.RUnlock()
		}
	}
	return sum
}

// Create implements [FS].
func (m *Mem) Create(name string) (File, error) {
	name = path.Clean(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.checkParentLocked("create", name); err != nil {
		return nil, err
	}
	if n := m.mu.names[name]; n != nil {
		if n.isDir {
			return nil, pathError("create", name, fs.ErrExist)
		}
		f := &memFile{n}
		return f, f.Truncate(0)
	}
	n := &memNode{}
	m.setNameLocked(name, n)
	return &memFile{n}, nil
}

// Open implements [FS].
func (m *Mem) Open(name string) (File, error) {
	name = path.Clean(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.mu.names[name]
	if n == nil || n.isDir {
		return nil, pathError("open", name, fs.ErrNotExist)
	}
	return &memFile{n}, nil
}

// OpenDirect implements [FS]. It is Open.
func (m *Mem) OpenDirect(name string) (File, error) { return m.Open(name) }

// Rename implements [FS]. If `from` is a directory, all names below it are renamed too.
func (m *Mem) Rename(from, to string) error {
	from, to = path.Clean(from), path.Clean(to)
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.mu.names[from]
	if n == nil {
		return pathError("rename", from, fs.ErrNotExist)
	}
	if err := m.checkParentLocked("rename", to); err != nil {
		return err
	}
	below := m.belowLocked(from)
	unsynced := map[string]bool{}
	m.mu.pending = slices.DeleteFunc(m.mu.pending, func(c nameChange) bool {
		unsynced[c.name] = true
		// The loop below adds the names in the renamed directory again, with their new paths. So
		// the pending creations with the old paths are dropped here. Otherwise, if another
		// directory is later created as `from`, the old names could be in that directory after a
		// crash.
		return c.node != nil && strings.HasPrefix(c.name, from+"/")
	})
	m.setNameLocked(to, n)
	for _, name := range below {
		m.setNameLocked(to+name[len(from):], m.mu.names[name])
		if !unsynced[name] {
			// The old name was durable. So the new one needs no SyncDir of its own directory: it is
			// durable as soon as the new name of the renamed directory is.
			m.mu.pending[len(m.mu.pending)-1].dir = path.Dir(to)
		}
		delete(m.mu.names, name)
	}
	m.setNameLocked(from, nil)
	return nil
}

// belowLocked returns all names below dir, sorted.
func (m *Mem) belowLocked(dir string) []string {
	var names []string
	prefix := strings.TrimSuffix(dir, "/") + "/"
	for name := range m.mu.names {
		if strings.HasPrefix(name, prefix) && name != "/" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Remove implements [FS].
func (m *Mem) Remove(name string) error {
	name = path.Clean(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.mu.names[name]
	if n == nil {
		return pathError("remove", name, fs.ErrNotExist)
	}
	if n.isDir && len(m.belowLocked(name)) > 0 {
		return pathError("remove", name, fmt.Errorf("directory not empty"))
	}
	m.setNameLocked(name, nil)
	return nil
}

// RemoveAll implements [FS].
func (m *Mem) RemoveAll(name string) error {
	name = path.Clean(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	below := m.belowLocked(name)
	for i := len(below) - 1; i >= 0; i-- {
		m.setNameLocked(below[i], nil)
	}
	if m.mu.names[name] != nil {
		m.setNameLocked(name, nil)
	}
	return nil
}

// Mkdir implements [FS].
func (m *Mem) Mkdir(name string) error {
	name = path.Clean(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := m.mu.names[name]; n != nil {
		if n.isDir {
			return nil
		}
		return pathError("mkdir", name, fs.ErrExist)
	}
	if err := m.checkParentLocked("mkdir", name); err != nil {
		return err
	}
	m.setNameLocked(name, &memNode{isDir: true})
	return nil
}

// List implements [FS].
func (m *Mem) List(dir string) ([]string, error) {
	dir = path.Clean(dir)
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := m.mu.names[dir]; n == nil || !n.isDir {
		return nil, pathError("list", dir, fs.ErrNotExist)
	}
	var names []string
	for _, name := range m.belowLocked(dir) {
		if path.Dir(name) == dir {
			names = append(names, path.Base(name))
		}
	}
	return names, nil
}

// Stat implements [FS].
func (m *Mem) Stat(name string) (Info, error) {
	name = path.Clean(name)
	m.mu.Lock()
	n := m.mu.names[name]
	m.mu.Unlock()
	if n == nil {
		return Info{}, pathError("stat", name, fs.ErrNotExist)
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	return Info{Size: int64(len(n.mu.data)), Modified: n.mu.modified, IsDir: n.isDir}, nil
}

// SyncDir implements [FS].
func (m *Mem) SyncDir(dir string) error {
	dir = path.Clean(dir)
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := m.mu.names[dir]; n == nil || !n.isDir {
		return pathError("syncdir", dir, fs.ErrNotExist)
	}
	// The removal of an earlier directory with this name becomes durable too. If it were applied
	// later, it would remove the names that are made durable now.
	lastRemoval := -1
	for i, c := range m.mu.pending {
		if c.name == dir && c.node == nil {
			lastRemoval = i
		}
	}
	rest := m.mu.pending[:0]
	for i, c := range m.mu.pending {
		if c.dir == dir || c.name == dir && i <= lastRemoval {
			applyNameChange(m.mu.durable, c)
		} else {
			rest = append(rest, c)
		}
	}
	m.mu.pending = rest
	return nil
}

// applyNameChange applies one change of a name to names.
func applyNameChange(names map[string]*memNode, c nameChange) {
	if c.node != nil {
		names[c.name] = c.node
		return
	}
	// If the name was a directory, the names in it are removed too. Otherwise they would be in the
	// next directory that gets the same name.
	if n := names[c.name]; n != nil && n.isDir {
		for name := range names {
			if strings.HasPrefix(name, c.name+"/") {
				delete(names, name)
			}
		}
	}
	delete(names, c.name)
}

type memLock struct {
	m    *Mem
	name string
}

func (l *memLock) Close() error {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	delete(l.m.mu.locked, l.name)
	return nil
}

// Lock implements [FS].
func (m *Mem) Lock(name string) (io.Closer, error) {
	name = path.Clean(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.locked[name] {
		return nil, fmt.Errorf("lock %s: %w", name, ErrLocked)
	}
	m.mu.locked[name] = true
	return &memLock{m, name}, nil
}

// Copy returns a copy of the file system as it is at this moment, which is what a killed process
// leaves. All content of the copy is durable, and no file in it is locked.
func (m *Mem) Copy() *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer readLockAll(m.mu.names)()
	copied := NewMem()
	for name, n := range m.mu.names {
		c := &memNode{isDir: n.isDir}
		c.mu.data, c.mu.synced, c.mu.modified = slices.Clone(n.mu.data), slices.Clone(n.mu.data), n.mu.modified
		copied.mu.names[name], copied.mu.durable[name] = c, c
	}
	return copied
}

// readLockAll locks all files for reading, so that a copy of them shows one moment. Otherwise the
// program could sync file A after A was copied, and then write to file B before B is copied. The
// copy would have the new data of B without that of A, which no crash can cause.
func readLockAll(names map[string]*memNode) (unlock func()) {
	locked := map[*memNode]bool{}
	for _, n := range names {
		if !locked[n] {
			locked[n] = true
			n.mu.RLock()
		}
	}
	return func() {
		for n := range locked {
			n.mu.RUnlock()
		}
	}
}

// Crash returns a copy of the file system as a power cut at this moment could have left it. The
// parameter random determines which parts are lost. The original file system is unchanged, and
// shares nothing with the copy.
func (m *Mem) Crash(random *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	names := make(map[string]*memNode, len(m.mu.durable))
	for name, n := range m.mu.durable {
		names[name] = n
	}
	// The journal of a file system keeps the order of changes. So if only some of the pending
	// changes survive, they are the oldest ones. In more than half of all calls of Crash, none
	// survives.
	if random.IntN(2) == 0 {
		for _, c := range m.mu.pending[:random.IntN(len(m.mu.pending)+1)] {
			applyNameChange(names, c)
		}
	}
	sorted := make([]string, 0, len(names))
	for name := range names {
		sorted = append(sorted, name)
	}
	slices.Sort(sorted)
	defer readLockAll(names)()
	crashed := NewMem()
	for _, name := range sorted {
		if name == "/" || name == "." {
			continue
		}
		if p := crashed.mu.names[path.Dir(name)]; p == nil {
			continue // the name of its directory was lost
		}
		n := names[name].crashLocked(random)
		crashed.mu.names[name], crashed.mu.durable[name] = n, n
	}
	return crashed
}

// crashLocked returns a copy of n as it may be after a power cut: with all synced content, and some
// of the blocks that were written after the last Sync. Its size is between the synced one and the
// current one.
func (n *memNode) crashLocked(random *rand.Rand) *memNode {
	c := &memNode{isDir: n.isDir}
	c.mu.modified = n.mu.modified
	data := slices.Clone(n.mu.synced)
	if len(n.mu.dirty) > 0 {
		low, high := min(len(data), len(n.mu.data)), max(len(data), len(n.mu.data))
		size := low + random.IntN(high-low+1)
		if size <= len(data) {
			data = data[:size]
		} else {
			data = append(data, make([]byte, size-len(data))...)
		}
		keep := random.IntN(5) // how many of four blocks are kept, on average
		for _, s := range n.mu.dirty {
			for at := s.from; at < s.to; at = (at/crashBlockBytes + 1) * crashBlockBytes {
				if random.IntN(4) < keep && at < int64(len(data)) && at < int64(len(n.mu.data)) {
					to := min(s.to, (at/crashBlockBytes+1)*crashBlockBytes, int64(len(n.mu.data)))
					copy(data[at:], n.mu.data[at:to])
				}
			}
		}
	}
	c.mu.data, c.mu.synced = data, slices.Clone(data)
	return c
}

type memFile struct{ n *memNode }

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	f.n.mu.RLock()
	defer f.n.mu.RUnlock()
	if off < 0 { // from a damaged index
		return 0, syscall.EINVAL
	}
	if off >= int64(len(f.n.mu.data)) {
		return 0, io.EOF
	}
	n := copy(p, f.n.mu.data[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	if need := off + int64(len(p)); need > int64(len(f.n.mu.data)) {
		f.n.resizeLocked(need)
	}
	copy(f.n.mu.data[off:], p)
	f.n.markDirtyLocked(off, off+int64(len(p)))
	f.n.mu.modified = time.Now()
	return len(p), nil
}

// resizeLocked changes the length. Added bytes are zero.
func (n *memNode) resizeLocked(size int64) {
	oldSize := int64(len(n.mu.data))
	if size <= oldSize {
		clear(n.mu.data[size:])
		n.mu.data = n.mu.data[:size]
		return
	}
	n.mu.data = slices.Grow(n.mu.data, int(size-oldSize))[:size]
	clear(n.mu.data[oldSize:])
}

func (n *memNode) markDirtyLocked(from, to int64) {
	if k := len(n.mu.dirty); k > 0 && n.mu.dirty[k-1].to == from {
		n.mu.dirty[k-1].to = to
		return
	}
	n.mu.dirty = append(n.mu.dirty, span{from, to})
}

func (f *memFile) Sync() error {
	n := f.n
	n.mu.Lock()
	defer n.mu.Unlock()
	size := len(n.mu.data)
	if len(n.mu.synced) > size {
		n.mu.synced = n.mu.synced[:size]
	} else {
		n.mu.synced = append(n.mu.synced, n.mu.data[len(n.mu.synced):]...)
	}
	for _, s := range n.mu.dirty {
		if s.from < int64(size) {
			copy(n.mu.synced[s.from:], n.mu.data[s.from:min(s.to, int64(size))])
		}
	}
	n.mu.dirty = n.mu.dirty[:0]
	return nil
}

// syncSpan leaves other writes unsynced, as RWF_DSYNC does. So a power cut can keep a later write,
// and tear an earlier one.
func (f *memFile) syncSpan(s span) error {
	n := f.n
	n.mu.Lock()
	if len(n.mu.synced) != len(n.mu.data) || s.to > int64(len(n.mu.data)) {
		n.mu.Unlock()
		return f.Sync() // the length must become durable too
	}
	defer n.mu.Unlock()
	var rest []span
	for _, d := range n.mu.dirty {
		if from, to := max(d.from, s.from), min(d.to, s.to); from < to {
			copy(n.mu.synced[from:], n.mu.data[from:to])
		}
		rest = append(rest, span{d.from, min(d.to, s.from)}, span{max(d.from, s.to), d.to})
	}
	n.mu.dirty = slices.DeleteFunc(rest, func(d span) bool { return d.from >= d.to })
	return nil
}

// LoseWrites simulates that the disk lost all data that was written and not synced. Reads still
// return it, and no later Sync writes it.
func (m *Mem) LoseWrites() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range m.mu.names {
		n.mu.Lock()
		// The length is not lost, since the file system writes it with its journal.
		if len(n.mu.synced) < len(n.mu.data) {
			n.mu.synced = append(n.mu.synced, make([]byte, len(n.mu.data)-len(n.mu.synced))...)
		}
		n.mu.dirty = nil
		n.mu.Unlock()
	}
}

// dropCache is called by [DropCache]. Later reads return what is on the simulated disk, together
// with the data that was written since the last Sync. They no longer return data that LoseWrites
// has discarded.
func (f *memFile) dropCache() {
	n := f.n
	n.mu.Lock()
	defer n.mu.Unlock()
	data := make([]byte, len(n.mu.data))
	copy(data, n.mu.synced)
	for _, s := range n.mu.dirty {
		if s.from < int64(len(data)) {
			copy(data[s.from:], n.mu.data[s.from:min(s.to, int64(len(data)))])
		}
	}
	n.mu.data = data
}

func (f *memFile) Truncate(size int64) error {
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	oldSize := int64(len(f.n.mu.data))
	f.n.resizeLocked(size)
	f.n.markDirtyLocked(min(oldSize, size), max(oldSize, size))
	f.n.mu.modified = time.Now()
	return nil
}

func (f *memFile) Size() (int64, error) {
	f.n.mu.RLock()
	defer f.n.mu.RUnlock()
	return int64(len(f.n.mu.data)), nil
}

func (f *memFile) Close() error { return nil }
