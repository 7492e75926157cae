package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Directory is a store in a directory, which must exist: a disk that is not mounted must not be taken
// for an empty store.
type Directory string

// partialMark is in the name of a file that is still being written, after the name of its object.
const partialMark = ".partial-"

// WholeName returns the name of the object of which a listed name is an incomplete upload, or else the name itself.
func WholeName(name string) string {
	whole, _, _ := strings.Cut(name, partialMark)
	return whole
}

func (d Directory) path(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

// explain returns err, unless the reason for it is that the directory itself is missing.
func (d Directory) explain(err error) error {
	if _, statErr := os.Stat(string(d)); errors.Is(err, fs.ErrNotExist) && statErr != nil {
		return fmt.Errorf("the directory %s does not exist: mount its disk or put it back, or make it for a new backup", d)
	}
	return err
}

func syncFolder(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// makeFolder makes a folder below the directory, with those between, durably.
func (d Directory) makeFolder(path string) error {
	if _, err := os.Stat(path); err == nil || path == filepath.Clean(string(d)) {
		return err
	}
	if err := d.makeFolder(filepath.Dir(path)); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncFolder(filepath.Dir(path))
}

// Put implements [Store].
func (d Directory) Put(ctx context.Context, name string, content []byte) error {
	ctx, dog := watch(ctx, directoryStallLimit)
	defer dog.stop()
	loan := &loan{bytes: content, dog: dog}
	defer loan.end()
	return unlessHung(ctx, func() error { return d.put(name, loan) })
}

func (d Directory) put(name string, content *loan) error {
	path := d.path(name)
	if err := d.makeFolder(filepath.Dir(path)); err != nil {
		return d.explain(err)
	}
	f, err := os.OpenFile(path+partialMark+rand.Text()[:8], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return d.explain(err)
	}
	err = content.writeTo(f)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return syncFolder(filepath.Dir(path))
}

// Get implements [Store].
func (d Directory) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	ctx, dog := watch(ctx, directoryStallLimit)
	defer dog.stop()
	loan := &loan{bytes: buffer, dog: dog}
	err := unlessHung(ctx, func() error { return d.get(name, limit, loan) })
	if buffer = loan.end(); err != nil {
		return nil, err
	}
	return buffer, nil
}

func (d Directory) get(name string, limit int, buffer *loan) error {
	f, err := os.Open(d.path(name))
	if err != nil {
		return d.explain(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return buffer.appendFrom(f, int(min(info.Size(), int64(limit))))
}

// List implements [Store].
func (d Directory) List(ctx context.Context, folder, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) { d.list(ctx, folder, after, yield) }
}

func (d Directory) list(ctx context.Context, folder, after string, yield func(string, error) bool) (goOn bool) {
	var entries []os.DirEntry
	err := unlessHung(ctx, func() (err error) {
		entries, err = os.ReadDir(d.path(folder))
		return d.explain(err)
	})
	if errors.Is(err, fs.ErrNotExist) {
		return true
	}
	if err != nil {
		yield("", err)
		return false
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		// No object is hidden. macOS adds files such as .DS_Store, and folders that cannot be read.
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		if e.IsDir() && e.Name() != "lost+found" {
			names = append(names, folder+e.Name()+"/")
		} else if name := folder + e.Name(); !e.IsDir() && name > after {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		if strings.HasSuffix(name, "/") {
			goOn = d.list(ctx, name, after, yield)
		} else {
			goOn = yield(name, nil)
		}
		if !goOn {
			return false
		}
	}
	return true
}

// Delete implements [Store].
func (d Directory) Delete(ctx context.Context, name string) error {
	ctx, dog := watch(ctx, directoryStallLimit)
	defer dog.stop()
	if err := unlessHung(ctx, func() error { return d.explain(os.Remove(d.path(name))) }); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
