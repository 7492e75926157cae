package recordcmd

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
)

// replaceFile replaces a file, or creates it, and returns when the new content is on disk. After a
// crash there is either the old file or the new one.
func replaceFile(name string, content []byte) error {
	temporary := name + ".tmp"
	err := writeSynced(temporary, content)
	if err == nil {
		err = os.Rename(temporary, name)
	}
	if err != nil {
		_ = os.Remove(temporary) // fails if the temporary file could not be created
		return err
	}
	if runtime.GOOS == "windows" {
		return nil // it cannot sync a directory
	}
	directory, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	return errors.Join(directory.Sync(), directory.Close())
}

// writeSynced writes a file, and returns when it is on disk.
func writeSynced(name string, content []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
