package feed

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	snapshotFile = "feed.snapshot"
	logFile      = "feed.log"
	// damagedSuffix ends the names under which damaged files are kept.
	damagedSuffix = ".damaged"
	// maxStoreLogBytes is the length of the log above which a new snapshot replaces it.
	maxStoreLogBytes = 8 << 20
	// maxStoreEntryBytes is the maximum length of one entry. If the file has a greater length for
	// an entry, the file is damaged.
	maxStoreEntryBytes = 64 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Store keeps on disk the metadata that a broker has fetched. Only one goroutine may use it.
type Store struct {
	dir       string
	log       *os.File
	logBytes  int64      // length of the log
	lastIndex wire.Index // the files have all commands up to this index
}

// OpenStore opens the files in a directory, and creates the log if it is missing. It restores the
// snapshot into the given LocalCopy, and applies the commands in the log to it. Damaged parts of
// the files are not used, since they can be fetched again. They are kept under other names, for an
// operator. The result damage says what was damaged. It is nil if nothing was damaged.
//
// If a newer kraftgo wrote the files, OpenStore returns [metadata.ErrUnknownRecord] and changes no
// file.
func OpenStore(dir string, into *LocalCopy) (s *Store, damage error, err error) {
	found, err := readStore(dir, into)
	if err != nil {
		return nil, nil, err
	}
	damage = errors.Join(found.snapshotDamage, found.logDamage)
	if err := found.setAsideDamage(dir); err != nil {
		return nil, damage, fmt.Errorf("quarantine corrupt metadata: %w", err)
	}
	s = &Store{dir: dir}
	if s.log, err = os.OpenFile(filepath.Join(dir, logFile), os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		return nil, damage, fmt.Errorf("open the fetched metadata: %w", err)
	}
	// Truncate only if the length changes, since truncating changes the modification time of the
	// file. When a quorum is lost, an operator compares these times to find the node with the
	// newest metadata.
	if size, err := s.log.Seek(0, io.SeekEnd); err != nil || size != found.validLogBytes {
		if err := errors.Join(err, s.log.Truncate(found.validLogBytes)); err != nil {
			return nil, damage, errors.Join(fmt.Errorf("cut the fetched metadata: %w", err), s.log.Close())
		}
	}
	if _, err := s.log.Seek(found.validLogBytes, io.SeekStart); err != nil {
		return nil, damage, errors.Join(fmt.Errorf("seek in the fetched metadata: %w", err), s.log.Close())
	}
	s.logBytes, s.lastIndex = found.validLogBytes, into.Image().Index()
	return s, damage, nil
}

// ReadStore applies the files in a directory to a LocalCopy as OpenStore does, and changes no file.
func ReadStore(dir string, into *LocalCopy) (damage, err error) {
	found, err := readStore(dir, into)
	return errors.Join(found.snapshotDamage, found.logDamage), err
}

// storedFiles is what readStore found in the files of a Store.
type storedFiles struct {
	snapshotDamage error // not nil: neither file was used
	logDamage      error // says what is damaged after validLogBytes
	validLogBytes  int64 // length of the part of the log that was applied
}

// readStore applies the undamaged parts of the files in a directory to a LocalCopy.
func readStore(dir string, into *LocalCopy) (found storedFiles, err error) {
	snapshot, err := os.Open(filepath.Join(dir, snapshotFile))
	if err == nil {
		err = errors.Join(into.Restore(snapshot), snapshot.Close())
		if into.FatalError() != nil { // the snapshot is of a newer version
			return found, fmt.Errorf("%s: %w", filepath.Join(dir, snapshotFile), into.FatalError())
		}
		if err != nil { // the commands in the log follow the snapshot, and cannot be applied without it
			found.snapshotDamage = fmt.Errorf("%s: %w", snapshotFile, err)
			return found, nil
		}
	} else if !errors.Is(err, os.ErrNotExist) {
		return found, fmt.Errorf("open the fetched metadata: %w", err)
	}
	log, err := os.Open(filepath.Join(dir, logFile))
	if errors.Is(err, os.ErrNotExist) {
		return found, nil
	}
	if err != nil {
		return found, fmt.Errorf("open the fetched metadata: %w", err)
	}
	defer log.Close()
	found.validLogBytes, found.logDamage = replayLog(log, into)
	if errors.Is(found.logDamage, metadata.ErrUnknownRecord) {
		return found, fmt.Errorf("%s: %w", filepath.Join(dir, logFile), found.logDamage)
	}
	return found, nil
}

// setAsideDamage keeps damaged files under names that end in damagedSuffix. A damaged snapshot must
// not stay in its place. Commands that are fetched after this start are written to the log. The
// next start would ignore them, because readStore ignores the log if the snapshot is damaged.
func (f *storedFiles) setAsideDamage(dir string) error {
	snapshot, log := filepath.Join(dir, snapshotFile), filepath.Join(dir, logFile)
	switch {
	case f.snapshotDamage != nil:
		// The log is moved first. If only the snapshot were moved before a crash, the next start
		// would apply the log without it.
		if err := os.Rename(log, log+damagedSuffix); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return os.Rename(snapshot, snapshot+damagedSuffix)
	case f.logDamage != nil:
		// The log is copied, since its undamaged part stays in use.
		b, err := os.ReadFile(log)
		if err != nil {
			return err
		}
		return os.WriteFile(log+damagedSuffix, b, 0o600)
	}
	return nil
}

// replayLog applies the entries of the log. It returns the length of the undamaged part. The result
// damage says what is damaged after this part. It is nil if nothing is damaged.
func replayLog(f *os.File, into *LocalCopy) (validBytes int64, damage error) {
	var head [8]byte
	for {
		n, err := io.ReadFull(f, head[:])
		if n == 0 && errors.Is(err, io.EOF) {
			return validBytes, nil
		}
		if err != nil {
			return validBytes, fmt.Errorf("%s: the head of an entry at %d is cut", logFile, validBytes)
		}
		r := wire.NewReader(head[:])
		size, sum := r.Uint32(), r.Uint32()
		if size > maxStoreEntryBytes {
			return validBytes, fmt.Errorf("%s: the entry at %d has a length of %d bytes, and may have at most %d", logFile, validBytes, size, maxStoreEntryBytes)
		}
		var body bytes.Buffer
		if _, err := io.CopyN(&body, f, int64(size)); err != nil {
			return validBytes, fmt.Errorf("%s: the entry at %d is cut", logFile, validBytes)
		}
		if crc32.Checksum(body.Bytes(), castagnoli) != sum {
			return validBytes, fmt.Errorf("%s: the entry at %d does not match its checksum", logFile, validBytes)
		}
		br := wire.NewReader(body.Bytes())
		e := readEntry(&br)
		if err := checkEnd(&br); err != nil {
			return validBytes, fmt.Errorf("%s: the entry at %d: %w", logFile, validBytes, err)
		}
		if err := into.Apply(e); err != nil && into.FatalError() != nil {
			return validBytes, err
		}
		validBytes += int64(len(head)) + int64(size)
	}
}

// Append adds entries to the log. The caller has already applied them to the given LocalCopy, and
// passes as the first parameter the index that the LocalCopy had before that. The files may lack
// earlier commands, for example those that the LocalCopy got from raft. Then Append replaces both
// files by a snapshot of the LocalCopy. It does the same if the log has become longer than
// maxStoreLogBytes.
func (s *Store) Append(before wire.Index, entries []Entry, local *LocalCopy) error {
	if s.lastIndex < before {
		return s.WriteSnapshot(local)
	}
	var b []byte
	for i := range entries {
		at := len(b)
		b = append(b, make([]byte, 8)...)
		b = appendEntry(b, &entries[i])
		body := b[at+8:]
		copy(b[at:], wire.AppendUint32(wire.AppendUint32(nil, uint32(len(body))), crc32.Checksum(body, castagnoli)))
	}
	if _, err := s.log.Write(b); err != nil {
		return fmt.Errorf("write the fetched metadata: %w", err)
	}
	s.lastIndex = entries[len(entries)-1].Index
	if s.logBytes += int64(len(b)); s.logBytes > maxStoreLogBytes {
		return s.WriteSnapshot(local)
	}
	return nil
}

// WriteSnapshot writes a snapshot of the LocalCopy in place of the old snapshot, and empties the
// log.
func (s *Store) WriteSnapshot(local *LocalCopy) (err error) {
	name := filepath.Join(s.dir, snapshotFile)
	f, err := os.OpenFile(name+".new", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("write the fetched metadata: %w", err)
	}
	snapshot := local.Snapshot()
	_, err = snapshot.WriteTo(f)
	err = errors.Join(err, local.FatalError()) // the state may have a part of a command
	// A crash before the truncation does no harm: entries that the snapshot includes are skipped.
	if err = errors.Join(err, f.Close()); err == nil {
		err = errors.Join(os.Rename(name+".new", name), s.log.Truncate(0))
	}
	if err != nil {
		return fmt.Errorf("write the fetched metadata: %w", err)
	}
	s.logBytes, s.lastIndex = 0, snapshot.Index()
	_, err = s.log.Seek(0, io.SeekStart)
	return err
}

// Close closes the files.
func (s *Store) Close() error { return s.log.Close() }
