package quorum

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

const (
	snapshotsFolder = "snapshots"
	keptSnapshots   = 2

	// raft has a checksum for the state of a snapshot, but none for this file with its index and its voters.
	snapshotMetaName = "meta.json"
	metaChecksumName = "meta.crc"
)

// snapshotFiles is raft's store of snapshots, with a checksum for each meta.json.
type snapshotFiles struct {
	*raft.FileSnapshotStore
	dir string
}

// storedSnapshot is the folder of a snapshot, with what its name says.
type storedSnapshot struct {
	id          string
	term, index uint64
}

func openSnapshotFiles(metadataDir string, log hclog.Logger) (*snapshotFiles, error) {
	store, err := raft.NewFileSnapshotStoreWithLogger(metadataDir, keptSnapshots, log)
	if err != nil {
		return nil, fmt.Errorf("open metadata snapshots in %s: %w", metadataDir, err)
	}
	return &snapshotFiles{store, filepath.Join(metadataDir, snapshotsFolder)}, nil
}

// stored returns the complete snapshots, the newest first. Unlike List, it skips none that is damaged.
func (s *snapshotFiles) stored() (list []storedSnapshot, err error) {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		found := storedSnapshot{id: e.Name()}
		var createdMs int64
		_, _ = fmt.Sscanf(found.id, "%d-%d-%d", &found.term, &found.index, &createdMs) // the next line checks the result
		if found.id == fmt.Sprintf("%d-%d-%d", found.term, found.index, createdMs) {
			list = append(list, found)
		}
	}
	slices.SortFunc(list, func(a, b storedSnapshot) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.id, a.id))
	})
	return list, err
}

// metaChecksum returns the content that metaChecksumName should have.
func (s *snapshotFiles) metaChecksum(id string) ([]byte, error) {
	meta, err := os.ReadFile(filepath.Join(s.dir, id, snapshotMetaName))
	return fmt.Appendf(nil, "%08x\n", checksum([]byte(id), meta)), err
}

// addChecksum gives a snapshot its checksum, unless it has one. If that fails, the next start tries again.
func (s *snapshotFiles) addChecksum(id string) {
	name := filepath.Join(s.dir, id, metaChecksumName)
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		return
	}
	if sum, err := s.metaChecksum(id); err == nil {
		_ = vfs.WritePrivateFile(name, sum)
	}
}

// Open implements raft.SnapshotStore.
func (s *snapshotFiles) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	want, err := s.metaChecksum(id)
	if err != nil {
		return nil, nil, err
	}
	stored, err := os.ReadFile(filepath.Join(s.dir, id, metaChecksumName))
	if err == nil && !bytes.Equal(stored, want) {
		return nil, nil, fmt.Errorf("%s does not match its checksum in %s", snapshotMetaName, metaChecksumName)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	return s.FileSnapshotStore.Open(id)
}

// Create implements raft.SnapshotStore.
func (s *snapshotFiles) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, configurationIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, c, configurationIndex, t)
	if err != nil {
		return nil, err
	}
	return checkedSink{sink, s}, nil
}

type checkedSink struct {
	raft.SnapshotSink
	files *snapshotFiles
}

// Close implements raft.SnapshotSink.
func (s checkedSink) Close() error {
	err := s.SnapshotSink.Close()
	s.files.addChecksum(s.ID())
	return err
}
