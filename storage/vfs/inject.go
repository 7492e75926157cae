package vfs

import "io"

// Op is the kind of an operation on a file system, for [Inject].
type Op string

// These are the kinds of operations.
const (
	OpCreate   Op = "create"
	OpOpen     Op = "open"
	OpRename   Op = "rename"
	OpRemove   Op = "remove"
	OpMkdir    Op = "mkdir"
	OpList     Op = "list"
	OpStat     Op = "stat"
	OpSyncDir  Op = "syncdir"
	OpLock     Op = "lock"
	OpRead     Op = "read"
	OpWrite    Op = "write"
	OpSync     Op = "sync"
	OpTruncate Op = "truncate"
)

// FaultFunc is called before each operation. If it returns an error, the operation does nothing,
// and returns an error that wraps this one. There is one exception. If FaultFunc returns a *[Torn]
// before a write, the first Torn.Bytes bytes are written. The write then fails nevertheless, and
// returns 0 as the number of written bytes. A write to an os.File can also return 0 after it has
// written some bytes.
type FaultFunc func(op Op, name string) error

// Torn is an error that a [FaultFunc] can return for a write, so that only the first Bytes bytes
// are written. Err is the reason for which the write then fails.
type Torn struct {
	Bytes int
	Err   error
}

func (t *Torn) Error() string { return "torn write: " + t.Err.Error() }

// Unwrap returns Err.
func (t *Torn) Unwrap() error { return t.Err }

// Inject returns a file system that calls fault before each operation on fsys.
func Inject(fsys FS, fault FaultFunc) FS { return &injectFS{fsys, fault} }

type injectFS struct {
	fsys  FS
	fault FaultFunc
}

type injectFile struct {
	File
	name  string
	fault FaultFunc
}

// openFile calls open for name, unless fault returns an error.
func (f *injectFS) openFile(op Op, name string, open func(string) (File, error)) (File, error) {
	if err := f.fault(op, name); err != nil {
		return nil, pathError(string(op), name, err)
	}
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	return &injectFile{file, name, f.fault}, nil
}

// run calls operation, unless fault returns an error.
func (f *injectFS) run(op Op, name string, operation func() error) error {
	if err := f.fault(op, name); err != nil {
		return pathError(string(op), name, err)
	}
	return operation()
}

func (f *injectFS) Create(name string) (File, error) {
	return f.openFile(OpCreate, name, f.fsys.Create)
}
func (f *injectFS) Open(name string) (File, error) { return f.openFile(OpOpen, name, f.fsys.Open) }

func (f *injectFS) OpenDirect(name string) (File, error) {
	return f.openFile(OpOpen, name, f.fsys.OpenDirect)
}

func (f *injectFS) Rename(from, to string) error {
	return f.run(OpRename, from, func() error { return f.fsys.Rename(from, to) })
}

func (f *injectFS) Remove(name string) error {
	return f.run(OpRemove, name, func() error { return f.fsys.Remove(name) })
}

func (f *injectFS) RemoveAll(name string) error {
	return f.run(OpRemove, name, func() error { return f.fsys.RemoveAll(name) })
}

func (f *injectFS) Mkdir(name string) error {
	return f.run(OpMkdir, name, func() error { return f.fsys.Mkdir(name) })
}

func (f *injectFS) List(dir string) (names []string, err error) {
	err = f.run(OpList, dir, func() (err error) { names, err = f.fsys.List(dir); return err })
	return names, err
}

func (f *injectFS) Stat(name string) (info Info, err error) {
	err = f.run(OpStat, name, func() (err error) { info, err = f.fsys.Stat(name); return err })
	return info, err
}

func (f *injectFS) SyncDir(dir string) error {
	return f.run(OpSyncDir, dir, func() error { return f.fsys.SyncDir(dir) })
}

func (f *injectFS) Lock(name string) (lock io.Closer, err error) {
	err = f.run(OpLock, name, func() (err error) { lock, err = f.fsys.Lock(name); return err })
	return lock, err
}

func (f *injectFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.fault(OpRead, f.name); err != nil {
		return 0, pathError("read", f.name, err)
	}
	return f.File.ReadAt(p, off)
}

func (f *injectFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.fault(OpWrite, f.name); err != nil {
		if t, ok := err.(*Torn); ok {
			_, _ = f.File.WriteAt(p[:min(t.Bytes, len(p))], off) // if this fails too, fewer bytes are written
		}
		return 0, pathError("write", f.name, err)
	}
	return f.File.WriteAt(p, off)
}

func (f *injectFile) Sync() error {
	if err := f.fault(OpSync, f.name); err != nil {
		return pathError("sync", f.name, err)
	}
	return f.File.Sync()
}

func (f *injectFile) syncSpan(s span) error {
	if err := f.fault(OpSync, f.name); err != nil {
		return pathError("sync", f.name, err)
	}
	return syncSpan(f.File, s)
}

func (f *injectFile) dropCache() { DropCache(f.File) }

func (f *injectFile) Truncate(size int64) error {
	if err := f.fault(OpTruncate, f.name); err != nil {
		return pathError("truncate", f.name, err)
	}
	return f.File.Truncate(size)
}
