package format

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
)

// Manifest is the content of [ManifestFile]: the replicas of a log directory. The file has a header
// line, and then lines of changes, oldest first. Each change adds, changes or removes one replica,
// and each line ends with its checksum.
//
// All changes that are made durable by one sync share a line. If they had several lines, a power
// cut during the sync could leave a later line on disk without an earlier one. The file would then
// seem to be damaged.
type Manifest struct {
	UUID     wire.UUID
	Replicas map[wire.TopicIDPartition]ListedReplica
	Position MetadataPosition // zero: not known
}

// MetadataPosition identifies metadata of the cluster that includes the assignments of all replicas
// in a manifest. Package metadata gives the fields their meaning.
type MetadataPosition struct {
	Branch wire.UUID
	Index  wire.Index
}

// ListedReplica is a replica in the manifest.
type ListedReplica struct {
	Topic    string
	Slot     int  // the index of its slot in SlotsFile
	HadFiles bool // files of its log were created at some time
}

const (
	manifestHead    = "kraftgo-manifest 1 "
	changeSeparator = "\t"
)

var (
	// ErrManifest means that the manifest is damaged.
	ErrManifest = errors.New("a line is corrupt, so the node cannot start")
	// ErrLastLine means that the last line of the manifest is incomplete or has a wrong checksum. A
	// killed node may have left it so.
	ErrLastLine = errors.New("the last line is corrupt, and the next start ignores it")
)

// ParseManifest parses a manifest up to its first damaged line. It also returns the number of bytes
// before that line. The error is ErrManifest or ErrLastLine.
func ParseManifest(b []byte) (m Manifest, validBytes int, _ error) {
	m.Replicas = map[wire.TopicIDPartition]ListedReplica{}
	for line := range bytes.Lines(b) {
		text, isWhole := bytes.CutSuffix(line, []byte("\n"))
		i := bytes.LastIndexByte(text, ' ')
		isValid := isWhole && i >= 0 && HasChecksum(text[:i], string(text[i+1:]))
		if !isValid && validBytes > 0 && validBytes+len(line) == len(b) {
			return m, validBytes, ErrLastLine
		}
		if !isValid || !m.Apply(string(text[:i]), validBytes == 0) {
			return m, validBytes, ErrManifest
		}
		validBytes += len(line)
	}
	if validBytes == 0 {
		return m, 0, ErrManifest
	}
	return m, validBytes, nil
}

// HasChecksum reports whether sum is the checksum of the text of a line.
func HasChecksum(text []byte, sum string) bool {
	n, err := strconv.ParseUint(sum, 16, 32)
	return err == nil && uint32(n) == crc32.ChecksumIEEE(text)
}

// Apply makes the valid changes in the text of a line, and reports whether all were valid.
func (m *Manifest) Apply(text string, isFirstLine bool) (isValid bool) {
	if isFirstLine {
		id, hasHead := strings.CutPrefix(text, manifestHead)
		uuid, err := wire.ParseUUID(id)
		if isValid = hasHead && err == nil; isValid {
			m.UUID = uuid
		}
		return isValid
	}
	isValid = true
	for change := range strings.SplitSeq(text, changeSeparator) {
		isValid = m.applyChange(strings.Fields(change)) && isValid
	}
	return isValid
}

func (m *Manifest) applyChange(f []string) bool {
	if len(f) < 3 {
		return false
	}
	id, idErr := wire.ParseUUID(f[1])
	if f[0] == "position" {
		index, err := strconv.ParseInt(f[2], 10, 64)
		m.Position = MetadataPosition{id, wire.Index(index)}
		return idErr == nil && err == nil
	}
	partition, err := strconv.ParseInt(f[2], 10, 32)
	if idErr != nil || err != nil {
		return false
	}
	key := wire.TopicIDPartition{Topic: id, Partition: wire.Partition(partition)}
	switch r, isListed := m.Replicas[key]; {
	case f[0] == "add" && len(f) == 6:
		slot, err := strconv.ParseUint(f[3], 10, 31)
		if err != nil {
			return false
		}
		m.Replicas[key] = ListedReplica{f[5], int(slot), f[4] == "1"}
	case f[0] == "started" && isListed:
		r.HadFiles = true
		m.Replicas[key] = r
	case f[0] == "remove":
		delete(m.Replicas, key)
	default:
		return false
	}
	return true
}

// Encode returns a file with the header, and a line for each replica, in the order of the slots.
func (m *Manifest) Encode() []byte {
	b := ManifestLine(manifestHead + m.UUID.String())
	if m.Position != (MetadataPosition{}) {
		b = append(b, ManifestLine(PositionText(m.Position))...)
	}
	bySlot := func(x, y wire.TopicIDPartition) int { return m.Replicas[x].Slot - m.Replicas[y].Slot }
	for _, key := range slices.SortedFunc(maps.Keys(m.Replicas), bySlot) {
		b = append(b, ManifestLine(AdditionText(key, m.Replicas[key]))...)
	}
	return b
}

// ManifestLine returns a line of changes with its checksum.
func ManifestLine(changes ...string) []byte {
	text := strings.Join(changes, changeSeparator)
	return fmt.Appendf(nil, "%s %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

// AdditionText returns the text of the change that adds a replica to the manifest.
func AdditionText(k wire.TopicIDPartition, r ListedReplica) string {
	started := 0
	if r.HadFiles {
		started = 1
	}
	return fmt.Sprintf("add %s %d %d %d %s", k.Topic, k.Partition, r.Slot, started, r.Topic)
}

// StartedText returns the text of the change that says that the replica's log has files.
func StartedText(k wire.TopicIDPartition) string {
	return fmt.Sprintf("started %s %d", k.Topic, k.Partition)
}

// RemovalText returns the text of the change that removes a replica from the manifest.
func RemovalText(k wire.TopicIDPartition) string {
	return fmt.Sprintf("remove %s %d", k.Topic, k.Partition)
}

// PositionText returns the text of the change that sets [Manifest.Position].
func PositionText(p MetadataPosition) string {
	return fmt.Sprintf("position %s %d", p.Branch, p.Index)
}
