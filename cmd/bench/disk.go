//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

// disk is a file system in an image file. Writes to it can be made to hang. Only root can mount it.
type disk struct {
	image, mount string // the file, and the directory at which it is mounted
}

// makeDisk creates a disk, and mounts it at dir.
func makeDisk(dir string) (*disk, error) {
	d := &disk{image: dir + ".disk", mount: dir}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	for _, command := range [][]string{
		{"truncate", "-s", "1G", d.image}, {"mkfs.ext4", "-q", "-F", d.image}, {"mount", "-o", "loop", d.image, d.mount},
	} {
		if err := run(command...); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// run runs a command. If the command fails, the error contains its output.
func run(words ...string) error {
	if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w: %s", words, err, out)
	}
	return nil
}

// freeze makes every write to the disk wait until thaw is called.
func (d *disk) freeze() error { return run("fsfreeze", "-f", d.mount) }

// thaw lets writes go on after freeze.
func (d *disk) thaw() error { return run("fsfreeze", "-u", d.mount) }

// removeDisks unmounts disks, and removes their image files. The processes that used the disks must
// have ended.
func removeDisks(disks []*disk) error {
	var errs []error
	for _, d := range disks {
		errs = append(errs, run("umount", d.mount), os.Remove(d.image))
	}
	return errors.Join(errs...)
}
