package inspect

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"strings"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/wire"
)

// errNoUUID means that the uuid of the log directory is lost. The cluster identifies the directory
// by this uuid, and would count the replicas in it as lost if the directory had another uuid.
var errNoUUID = errors.New("its first line is lost, and with it the uuid of the log directory")

// makeManifest returns the content of kraftgo.manifest, made from the valid lines of the damaged
// file and from the directories of the partitions.
func (r *Repair) makeManifest() ([]byte, error) {
	d := r.source.directory
	b, err := readWhole(r.fsys, d.path+"/"+format.ManifestFile)
	if err != nil && !isNotExist(err) {
		return nil, errorWithoutPath(err)
	}
	m := format.Manifest{Replicas: map[wire.TopicIDPartition]format.ListedReplica{}}
	isFirst := true
	// The first line always has the same length. So it is found even if the damage has put a line
	// feed into it, or has changed the line feed at its end.
	if first := len(m.Encode()); len(b) >= first {
		if text, isValid := correctLine(b[:first-1]); isValid && m.Apply(text, isFirst) {
			b, isFirst = b[first:], false
		}
	}
	for line := range bytes.Lines(b) {
		if text, isValid := correctLine(bytes.TrimSuffix(line, []byte("\n"))); isValid {
			m.Apply(text, isFirst) // a change that fits nowhere is left out
		}
		isFirst = false
	}
	if m.UUID == (wire.UUID{}) {
		if m.UUID = r.uuidInWAL(); m.UUID == (wire.UUID{}) {
			return nil, errNoUUID
		}
	}
	m.Position = format.MetadataPosition{} // a lost line may have had a later one
	if err := r.addDirectories(&m); err != nil {
		return nil, err
	}
	return m.Encode(), nil
}

// correctLine returns the text of a line without its checksum. If the checksum is wrong,
// correctLine searches for a change of one byte after which the checksum is right. Mostly there is
// one, because most damage is a single flipped bit. If there is none, isValid is false. The search
// makes some ten thousand attempts. The chance that one of them gives a wrong text whose checksum
// fits is about 1 in 400,000.
func correctLine(line []byte) (text string, isValid bool) {
	i := len(line) - len(" 00000000") // the blank before the checksum may be damaged
	if i < 0 {
		return "", false
	}
	b, sum := bytes.Clone(line[:i]), string(line[i+1:])
	if format.HasChecksum(b, sum) {
		return string(b), true
	}
	if right := fmt.Sprintf("%08x", crc32.ChecksumIEEE(b)); len(sum) == len(right) {
		differences := 0
		for j := range right {
			if right[j] != sum[j] {
				differences++
			}
		}
		if differences == 1 {
			return string(b), true
		}
	}
	for j, old := range b {
		for c := byte(' '); c < 0x7f; c++ {
			if b[j] = c; format.HasChecksum(b, sum) {
				return string(b), true
			}
		}
		b[j] = old
	}
	return "", false
}

// uuidInWAL returns the uuid that the write-ahead log has for the log directory, or the zero uuid.
func (r *Repair) uuidInWAL() wire.UUID {
	d := r.source.directory
	names, _ := r.fsys.List(d.path)
	for _, name := range names {
		if !strings.HasPrefix(name, format.WALPrefix) {
			continue
		}
		f, err := openReader(r.fsys, d.path+"/"+name, nil)
		if err != nil {
			continue
		}
		h, id, checksum, hasHeader := format.ParseWALHeader(f.read(0, format.WALHeaderSize))
		end := int64(h.Length)
		isValid := hasHeader && end <= f.size && f.checksum(castagnoli, format.WALCoveredAt, end) == checksum
		f.close()
		if isValid {
			return id
		}
	}
	return wire.UUID{}
}

// addDirectories makes the manifest fit the directories of the partitions. The file
// partition.metadata in each of them says to which replica the directory belongs. The manifest may
// lack that replica, or may still have the one of a deleted topic with the same name.
func (r *Repair) addDirectories(m *format.Manifest) error {
	d := r.source.directory
	names, err := r.fsys.List(d.path)
	if err != nil {
		return err
	}
	slots, err := readWhole(r.fsys, d.path+"/"+format.SlotsFile)
	if err != nil && !isNotExist(err) {
		return errorWithoutPath(err)
	}
	free := len(slots) / format.SlotSize
	for _, l := range m.Replicas {
		free = max(free, l.Slot+1)
	}
	for _, name := range names {
		partition, isPartition := splitDirName(name)
		b, err := readWhole(r.fsys, d.path+"/"+name+"/"+format.OwnerFile)
		if !isPartition || err != nil {
			continue
		}
		owner, err := parseOwner(b)
		if err != nil || owner.Partition >= 0 && owner.Partition != partition.Partition {
			continue
		}
		key := wire.TopicIDPartition{Topic: owner.TopicID, Partition: partition.Partition}
		maps.DeleteFunc(m.Replicas, func(other wire.TopicIDPartition, l format.ListedReplica) bool {
			return l.Topic == partition.Topic && other.Partition == key.Partition && other != key
		})
		l, isListed := m.Replicas[key]
		if !isListed {
			if l.Slot = slotOf(slots, key); l.Slot < 0 {
				l.Slot, free = free, free+1
			}
		}
		l.Topic, l.HadFiles = partition.Topic, true
		m.Replicas[key] = l
	}
	return nil
}

// slotOf returns the number of the slot in kraftgo.offsets that has the offsets of a replica; -1:
// none has.
func slotOf(slots []byte, key wire.TopicIDPartition) int {
	for i := range len(slots) / format.SlotSize {
		if s, isValid := format.ParseSlot(slots[i*format.SlotSize:][:format.SlotSize]); isValid && s.Key == key {
			return i
		}
	}
	return -1
}
