package protobuf

import (
	"encoding/binary"
	"math"
	"slices"
)

const (
	// maxPathLength limits the path of a message. Data with a longer one is in another format.
	maxPathLength = 100
	// sharedIndexes is the first index that is not in sharedPaths.
	sharedIndexes = 64
)

// sharedPaths has all paths of two small indexes. Their first halves are the paths of one index.
var sharedPaths = func() (paths [sharedIndexes][sharedIndexes][2]int) {
	for outer := range paths {
		for inner := range paths[outer] {
			paths[outer][inner] = [2]int{outer, inner}
		}
	}
	return paths
}()

// CutMessagePath returns the path that says which message of a schema data is, and the data after
// it. The path has an index for each message in which the message is nested, and one for itself.
//
// The caller must not change the path. Paths of one or two indexes below 64 are shared, and cost
// no allocation.
func CutMessagePath(data []byte) (path []int, rest []byte, ok bool) {
	if len(data) == 0 {
		return nil, nil, false
	}
	if data[0] == 0 {
		return sharedPaths[0][0][:1:1], data[1:], true
	}
	// An odd first byte would be a negative length. With use.deprecated.format, the serializer for
	// Python wrote the numbers without a sign.
	isSigned := data[0]&1 == 0
	length, size := int64(data[0]), 1
	if isSigned {
		length, size = binary.Varint(data)
	}
	if size <= 0 || length < 1 || length > maxPathLength {
		return nil, nil, false
	}
	rest = data[size:]
	var buffer [8]int
	indexes := buffer[:0]
	for range length {
		index, size := binary.Varint(rest)
		if !isSigned {
			unsigned, _ := binary.Uvarint(rest)
			index = int64(min(unsigned, math.MaxInt64))
		}
		if size <= 0 || index > math.MaxInt32 || index < math.MinInt32 {
			return nil, nil, false
		}
		indexes, rest = append(indexes, int(index)), rest[size:]
	}
	if length <= 2 && slices.Min(indexes) >= 0 && slices.Max(indexes) < sharedIndexes {
		return sharedPaths[indexes[0]][indexes[length-1]][:length:length], rest, true
	}
	path = make([]int, length)
	copy(path, indexes)
	return path, rest, true
}

// AppendMessagePath appends a path as [CutMessagePath] reads it. An empty path stands for the first
// message of the file.
func AppendMessagePath(data []byte, path []int) []byte {
	if len(path) == 0 || len(path) == 1 && path[0] == 0 {
		return append(data, 0)
	}
	data = binary.AppendVarint(data, int64(len(path)))
	for _, index := range path {
		data = binary.AppendVarint(data, int64(index))
	}
	return data
}
