package disk

import (
	"errors"
	"io/fs"
	"strings"
	"sync"
)

// quarantinedDirs has the size in bytes of each directory that was set aside, by its path. With this list,
// a report needs no access to a disk that has none, and which may hang.
type quarantinedDirs struct{ sync.Map }

// Aside returns the number and the size of the directories that were set aside. Only an operator
// removes them.
func (d *Disk) Aside() (count int, bytes int64) {
	for path, size := range d.aside.Range {
		if _, err := d.options.FS.Stat(path.(string)); errors.Is(err, fs.ErrNotExist) {
			d.aside.Delete(path)
			continue
		}
		count++
		bytes += size.(int64)
	}
	return count, bytes
}

// findAside records what earlier processes have set aside.
func (d *Disk) findAside() error {
	names, err := d.options.FS.List(d.options.Dir)
	for _, name := range names {
		if strings.HasSuffix(name, asideSuffix) {
			d.recordAside(d.options.Dir + "/" + name)
		}
	}
	return err
}

func (d *Disk) recordAside(path string) {
	var bytes int64
	names, _ := d.options.FS.List(path) // the size is only for reports
	for _, name := range names {
		if info, err := d.options.FS.Stat(path + "/" + name); err == nil {
			bytes += info.Size
		}
	}
	d.aside.Store(path, bytes)
}
