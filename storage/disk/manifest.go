package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Replica names a replica that a directory holds.
type Replica struct {
	TopicID   wire.TopicID
	Topic     string
	Partition wire.Partition
}

// Key returns the replica's topic id and partition.
func (r Replica) Key() wire.TopicIDPartition {
	return wire.TopicIDPartition{Topic: r.TopicID, Partition: r.Partition}
}

// DirName returns the name of the replica's directory.
func (r Replica) DirName() string {
	return wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}.String()
}

// entry is a replica in the manifest.
type entry struct {
	Replica
	slot     int  // the index of its slot in the offsets file
	hadFiles bool // files of its log were created at some time
}

// listed returns the entry as the file has it.
func (e *entry) listed() format.ListedReplica {
	return format.ListedReplica{Topic: e.Topic, Slot: e.slot, HadFiles: e.hadFiles}
}

// manifest is the list of the directory's replicas; see [format.Manifest].
type manifest struct {
	uuid    wire.UUID
	entries map[wire.TopicIDPartition]*entry
	size    int64 // of the valid lines, in bytes: the next line is written there

	position format.MetadataPosition
}

const maxManifestBytes = 1 << 30

// loadManifest reads the manifest. It returns nil if there is none. If the last line is incomplete
// or has a wrong checksum, it is ignored. Any other malformed line means that the file is damaged.
func loadManifest(fsys vfs.FS, dir string) (*manifest, error) {
	name := dir + "/" + format.ManifestFile
	b, err := vfs.ReadFile(fsys, name, maxManifestBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	stored, size, err := format.ParseManifest(b)
	if errors.Is(err, format.ErrManifest) {
		return nil, fmt.Errorf("%w: %s: line %d", storage.ErrCorrupt, name, bytes.Count(b[:size], []byte("\n"))+1)
	}
	m := &manifest{uuid: stored.UUID, entries: make(map[wire.TopicIDPartition]*entry, len(stored.Replicas)), size: int64(size), position: stored.Position}
	for key, r := range stored.Replicas {
		m.entries[key] = &entry{Replica{key.Topic, r.Topic, key.Partition}, r.Slot, r.HadFiles}
	}
	return m, nil
}

// entriesBySlot returns the entries, sorted by slot.
func (m *manifest) entriesBySlot() []*entry {
	all := make([]*entry, 0, len(m.entries))
	for _, e := range m.entries {
		all = append(all, e)
	}
	slices.SortFunc(all, func(a, b *entry) int { return a.slot - b.slot })
	return all
}

// rewrite replaces the file by one that has the header, and a line for each replica in entries.
func (m *manifest) rewrite(fsys vfs.FS, dir string) error {
	stored := format.Manifest{UUID: m.uuid, Position: m.position, Replicas: make(map[wire.TopicIDPartition]format.ListedReplica, len(m.entries))}
	for key, e := range m.entries {
		stored.Replicas[key] = e.listed()
	}
	b := stored.Encode()
	m.size = int64(len(b))
	return vfs.WriteFile(fsys, dir+"/"+format.ManifestFile, b)
}

// IsOfFirstOpen reports whether a file of this name may be left in a log directory without a
// manifest: the first Open has failed, or the process has died, before the manifest was complete.
func IsOfFirstOpen(name string) bool {
	return slices.Contains([]string{lockFile, faultFile, format.ManifestFile + ".tmp"}, name) // .tmp: see vfs.WriteFile
}

// Manifest says which replicas a log directory has.
type Manifest struct {
	UUID     wire.UUID
	Replicas []Replica
}

// ReadManifest reads the manifest of a log directory, which may be in use. The error wraps
// [fs.ErrNotExist] if there is none.
func ReadManifest(fsys vfs.FS, dir string) (Manifest, error) {
	m, err := loadManifest(fsys, dir)
	if err != nil {
		return Manifest{}, err
	}
	if m == nil {
		return Manifest{}, fmt.Errorf("%s: %w", dir+"/"+format.ManifestFile, fs.ErrNotExist)
	}
	found := Manifest{UUID: m.uuid}
	for _, e := range m.entriesBySlot() {
		found.Replicas = append(found.Replicas, e.Replica)
	}
	return found, nil
}
