package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
)

// bbolt trusts its pages: a wrong bit in one can make it panic, loop for ever, or skip keys. So the file
// is read with the code below before bbolt gets it. This is version 2 of bbolt's format.

const (
	pageHeaderBytes = 16 // id u64, flags u16, number of elements u16, number of overflow pages u32
	elementBytes    = 16
	metaBytes       = 64 // ends with the checksum of the bytes before it
	bucketHeadBytes = 16 // root page u64, sequence u64; a bucket without a root has its page behind them

	branchPage    = 0x01
	leafPage      = 0x02
	bucketElement = 0x01

	minPageBytes = 512
	maxPageBytes = 1 << 20
	maxTreeDepth = 32
)

var native = binary.NativeEndian

// boltMeta is one of the two meta pages, which transactions write in turn.
type boltMeta struct {
	pageBytes   int64
	root, pages uint64 // the page with the buckets; the number of pages in use
	transaction uint64
}

func readBoltMeta(f io.ReaderAt, at int64) (m boltMeta, isValid bool) {
	var b [metaBytes]byte
	if _, err := f.ReadAt(b[:], at+pageHeaderBytes); err != nil {
		return m, false
	}
	sum := fnv.New64a()
	sum.Write(b[:56])
	m = boltMeta{pageBytes: int64(native.Uint32(b[8:])), root: native.Uint64(b[16:]), pages: native.Uint64(b[40:]), transaction: native.Uint64(b[48:])}
	return m, sum.Sum64() == native.Uint64(b[56:]) && m.pageBytes >= minPageBytes && m.pageBytes <= maxPageBytes
}

// errBoltMeta is damage, although bbolt would use the other meta page: that may undo an acknowledged write.
// A power loss cannot tear a meta page, since all its content is in one sector.
var errBoltMeta = errors.New("a meta page does not match its checksum")

// walkBolt calls visit for each key of each bucket, in order, up to the first damaged page. Before the keys of
// a bucket, it calls visit without a key. It returns the number of the last transaction.
func walkBolt(f io.ReaderAt, size int64, visit func(bucket string, key, value []byte)) (transaction uint64, err error) {
	var metas []boltMeta
	// The second meta page is found without the first one, which may be the damaged one.
	for at := int64(0); at <= maxPageBytes && len(metas) < 2; at = max(2*at, minPageBytes) {
		if m, isValid := readBoltMeta(f, at); isValid && (at == 0 || at == m.pageBytes) {
			metas = append(metas, m)
		}
	}
	if len(metas) == 0 {
		return 0, errBoltMeta
	}
	w := boltWalk{file: f, meta: metas[0], isSeen: map[uint64]bool{}}
	if other := metas[len(metas)-1]; other.transaction > w.meta.transaction {
		w.meta = other
	}
	if w.meta.pages > uint64(size/w.meta.pageBytes) {
		return 0, fmt.Errorf("it has %d bytes, too few for its %d pages", size, w.meta.pages)
	}
	buckets := boltTree{walk: &w, elementFlags: bucketElement}
	buckets.visit = func(name, head []byte) error {
		visit(string(name), nil, nil)
		keys := boltTree{walk: &w, visit: func(key, value []byte) error {
			visit(string(name), key, value)
			return nil
		}}
		return keys.walkBucket(head)
	}
	err = buckets.walkPage(w.meta.root, nil, 0)
	if err == nil && len(metas) < 2 {
		err = errBoltMeta
	}
	return w.meta.transaction, err
}

// boltWalk is one reading of a file.
type boltWalk struct {
	file   io.ReaderAt
	meta   boltMeta
	isSeen map[uint64]bool // by page
}

// readPage returns a page with its overflow pages. No page can be read twice.
func (w *boltWalk) readPage(id uint64) ([]byte, error) {
	const firstDataPage = 2
	if id < firstDataPage || id >= w.meta.pages {
		return nil, fmt.Errorf("it refers to page %d, and has %d", id, w.meta.pages)
	}
	var head [pageHeaderBytes]byte
	if _, err := w.file.ReadAt(head[:], int64(id)*w.meta.pageBytes); err != nil {
		return nil, err
	}
	count := 1 + uint64(native.Uint32(head[12:]))
	if native.Uint64(head[:]) != id || id+count > w.meta.pages {
		return nil, fmt.Errorf("page %d has a wrong header", id)
	}
	for i := range count {
		if w.isSeen[id+i] {
			return nil, fmt.Errorf("page %d is used twice", id+i)
		}
		w.isSeen[id+i] = true
	}
	page := make([]byte, int64(count)*w.meta.pageBytes)
	_, err := w.file.ReadAt(page, int64(id)*w.meta.pageBytes)
	return page, err
}

// boltTree is the walk through one B+tree: that of the buckets, or that of a bucket's keys.
type boltTree struct {
	walk         *boltWalk
	elementFlags uint32 // that each element of a leaf has
	visit        func(key, value []byte) error
	lastKey      []byte
}

var errBoltElement = errors.New("an element of a page is invalid")

func (t *boltTree) walkBucket(head []byte) error {
	if len(head) < bucketHeadBytes {
		return errBoltElement
	}
	if root := native.Uint64(head); root != 0 {
		return t.walkPage(root, nil, 0)
	}
	inline := head[bucketHeadBytes:]
	if len(inline) < pageHeaderBytes || native.Uint16(inline[8:]) != leafPage {
		return errBoltElement
	}
	return t.walkElements(inline, nil, 0)
}

// walkPage visits the keys below a page. firstKey is the key that its parent has for it; nil: it is a root.
func (t *boltTree) walkPage(id uint64, firstKey []byte, depth int) error {
	page, err := t.walk.readPage(id)
	if err != nil {
		return err
	}
	return t.walkElements(page, firstKey, depth)
}

func (t *boltTree) walkElements(page, firstKey []byte, depth int) error {
	kind := native.Uint16(page[8:])
	count := int(native.Uint16(page[10:]))
	switch {
	case kind != branchPage && kind != leafPage, depth > maxTreeDepth, pageHeaderBytes+count*elementBytes > len(page):
		return errBoltElement
	case count == 0 && (firstKey != nil || kind == branchPage): // only the root of an empty tree is empty
		return errBoltElement
	}
	for i := range count {
		element := page[pageHeaderBytes+i*elementBytes:]
		key, value, isValid := t.parseElement(element, kind)
		// bbolt finds the place of a page in its parent by the page's first key.
		if !isValid || i == 0 && firstKey != nil && !bytes.Equal(key, firstKey) {
			return errBoltElement
		}
		var err error
		if kind == branchPage {
			err = t.walkPage(native.Uint64(element[8:]), key, depth+1)
		} else if bytes.Compare(key, t.lastKey) <= 0 {
			err = errors.New("its keys are out of order")
		} else {
			t.lastKey = key
			err = t.visit(key, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// parseElement returns the key of an element, and in a leaf also its value. b is the page from the element on.
func (t *boltTree) parseElement(b []byte, kind uint16) (key, value []byte, isValid bool) {
	field := func(i int) int64 { return int64(native.Uint32(b[4*i:])) }
	at, keyBytes, valueBytes := field(0), field(1), int64(0)
	if kind == leafPage {
		if field(0) != int64(t.elementFlags) {
			return nil, nil, false
		}
		at, keyBytes, valueBytes = field(1), field(2), field(3)
	}
	if keyBytes == 0 || at+keyBytes+valueBytes > int64(len(b)) {
		return nil, nil, false
	}
	return b[at:][:keyBytes], b[at+keyBytes:][:valueBytes], true
}
