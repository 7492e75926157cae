package groups

import (
	"encoding/binary"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// The store has the records of __consumer_offsets by their keys in the log. Such a key begins with
// the type of the record. Then follows the name of the group, and for an offset the name of the
// topic and the number of the partition. A name is written as its length and its bytes. So the
// offsets of a group are a range of keys.
//
// The key of a pending offset begins with a type that no record has. Then follow the id of the
// producer that committed the offset, and the key of the offset's record in the log.
const (
	offsetType  = 1 // of records with a committed offset
	groupType   = 2 // of records with a group
	pendingType = 0xffff
	typeSize    = 2
)

func groupKey(group string) []byte {
	return record.AppendKey(nil, &record.GroupMetadataKey{Group: group})
}

func offsetKey(group, topic string, partition wire.Partition) []byte {
	return record.AppendKey(nil, &record.OffsetCommitKey{Group: group, Topic: topic, Partition: partition})
}

// offsetsPrefix returns the beginning of the keys of a group's offsets.
func offsetsPrefix(group string) []byte {
	k := groupKey(group)
	binary.BigEndian.PutUint16(k, offsetType)
	return k
}

// topicOffsetsPrefix returns the beginning of the keys of a group's offsets in a topic.
func topicOffsetsPrefix(group, topic string) []byte {
	const partitionSize = 4
	k := offsetKey(group, topic, 0)
	return k[:len(k)-partitionSize]
}

// prefixOf returns the beginning of the keys of all records of a type.
func prefixOf(recordType uint16) []byte { return binary.BigEndian.AppendUint16(nil, recordType) }

func pendingKey(producer wire.ProducerID, key []byte) []byte {
	k := make([]byte, 0, typeSize+8+len(key))
	k = binary.BigEndian.AppendUint16(k, pendingType)
	return append(binary.BigEndian.AppendUint64(k, uint64(producer)), key...)
}

// splitPendingKey returns the parts of the key of a pending offset.
func splitPendingKey(key []byte) (producer wire.ProducerID, logKey []byte) {
	return wire.ProducerID(binary.BigEndian.Uint64(key[typeSize:])), key[typeSize+8:]
}

// cutName splits a name off the beginning of a key. The result ok is false if the key is too short.
func cutName(key []byte) (name, rest []byte, ok bool) {
	if len(key) < 2 {
		return nil, nil, false
	}
	n := int(int16(binary.BigEndian.Uint16(key)))
	if n < 0 || len(key) < 2+n {
		return nil, nil, false
	}
	return key[2 : 2+n], key[2+n:], true
}

// splitOffsetKey returns the parts of the key of an offset; ok is false if it is no such key.
func splitOffsetKey(key []byte) (group, topic []byte, partition wire.Partition, ok bool) {
	if len(key) < typeSize || binary.BigEndian.Uint16(key) != offsetType {
		return nil, nil, 0, false
	}
	if group, key, ok = cutName(key[typeSize:]); !ok {
		return nil, nil, 0, false
	}
	if topic, key, ok = cutName(key); !ok || len(key) != 4 {
		return nil, nil, 0, false
	}
	return group, topic, wire.Partition(binary.BigEndian.Uint32(key)), true
}

func isOffsetKey(key []byte) bool {
	_, _, _, ok := splitOffsetKey(key)
	return ok
}

// isStoredAsItIs reports whether a key is that of a record about a group other than an offset. The
// negative types are those of the store's own keys.
func isStoredAsItIs(key []byte) bool {
	if len(key) < typeSize || int16(binary.BigEndian.Uint16(key)) < groupType {
		return false
	}
	_, rest, ok := cutName(key[typeSize:])
	return ok && (len(rest) == 0 || binary.BigEndian.Uint16(key) != groupType)
}

// groupOf returns the name in the key of a group.
func groupOf(key []byte) string {
	name, _, _ := cutName(key[typeSize:])
	return string(name)
}
