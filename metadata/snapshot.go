package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/kraftgo/kraftgo/wire"
)

// ErrCorruptSnapshot is the error of a snapshot that has changed since [Snapshot.WriteTo] wrote it.
var ErrCorruptSnapshot = errors.New("corrupt metadata snapshot")

var (
	snapshotMagic = []byte("kraftgoM")
	castagnoli    = crc32.MakeTable(crc32.Castagnoli)
)

const (
	snapshotVersion  = 1
	maxSnapshotBytes = 4 << 30 // if a snapshot has a greater length, it is damaged
)

// snapshotHeadBytes is the length of the magic, the version and the length of the body.
var snapshotHeadBytes = len(snapshotMagic) + 1 + 8

// Snapshot is a copy of a [State]. Besides the image, it has the remembered requests and the parts
// of a change that is not complete yet, since the effect of further commands depends on them.
type Snapshot struct {
	image    *Image
	requests []request // oldest first
	pending  pendingChange
}

// Snapshot returns the present state for [Snapshot.WriteTo]. The call is cheap: it copies only the
// list of remembered requests.
func (s *State) Snapshot() *Snapshot {
	return &Snapshot{image: s.Image(), requests: s.requests.list(), pending: s.pending}
}

// appendBroker appends the epoch of a broker, whether it is fenced, whether it is shutting down,
// and the record with which it was registered. The record alone is not enough, since it does not
// have the other three.
func appendBroker(b []byte, i *BrokerInfo) []byte {
	b = wire.AppendInt64(b, int64(i.Epoch))
	b = wire.AppendBool(b, i.Fenced)
	b = wire.AppendBool(b, i.ShuttingDown)
	return AppendRecord(b, &i.RegisterBroker)
}

// WriteTo writes the snapshot: magic, version, length, body, and the CRC-32C of the body. FORMAT.md
// describes the body.
func (p *Snapshot) WriteTo(w io.Writer) (int64, error) {
	m := p.image
	// The finalised level and its release come first. So a program that is too old for the level
	// can name the release to install, before it comes to a record that it cannot read.
	body := wire.AppendString(wire.AppendInt16(nil, m.Level()), m.release, true)
	body = wire.AppendInt64(body, int64(m.index))
	body = wire.AppendInt64(body, int64(m.term))
	body = wire.AppendUUID(wire.AppendInt32(body, m.historyID.Generation), m.historyID.ID)
	body = AppendHash(body, m.hash)
	body = appendRequests(body, p.requests)
	body = appendPending(body, &p.pending)
	body = wire.AppendArrayLength(body, btreeOf(m.brokers).Len(), true)
	btreeOf(m.brokers).Ascend(func(i *BrokerInfo) bool { body = appendBroker(body, i); return true })
	records := m.Records()
	body = wire.AppendArrayLength(body, len(records), true)
	for _, r := range records {
		body = AppendRecord(body, r)
	}
	head := append(bytes.Clone(snapshotMagic), snapshotVersion)
	head = wire.AppendInt64(head, int64(len(body)))
	tail := wire.AppendUint32(nil, crc32.Checksum(body, castagnoli))
	var written int64
	for _, part := range [][]byte{head, body, tail} {
		n, err := w.Write(part)
		written += int64(n)
		if err != nil {
			return written, fmt.Errorf("write metadata snapshot: %w", err)
		}
	}
	return written, nil
}

// SnapshotLevel returns the finalized level in the first bytes of a snapshot, or 0 if they are too few.
func SnapshotLevel(beginning []byte) int16 {
	r := wire.NewReader(beginning[min(snapshotHeadBytes, len(beginning)):])
	return r.Int16()
}

// ReadSnapshot returns the state in a snapshot. It returns [ErrCorruptSnapshot] if any part of the
// snapshot is damaged, and [ErrUnknownRecord] if a newer kraftgo wrote it.
func ReadSnapshot(r io.Reader) (*State, error) {
	head := make([]byte, snapshotHeadBytes)
	if _, err := io.ReadFull(r, head); err != nil {
		return nil, fmt.Errorf("%w: head: %w", ErrCorruptSnapshot, err)
	}
	if !bytes.Equal(head[:len(snapshotMagic)], snapshotMagic) {
		return nil, fmt.Errorf("%w: it begins with %q", ErrCorruptSnapshot, head[:len(snapshotMagic)])
	}
	if v := head[len(snapshotMagic)]; v != snapshotVersion {
		return nil, fmt.Errorf("%w: snapshot version %d, this kraftgo knows %d: install a newer kraftgo on this node", ErrUnknownRecord, v, snapshotVersion)
	}
	hr := wire.NewReader(head[len(snapshotMagic)+1:])
	size := hr.Int64()
	if size < 0 || size > maxSnapshotBytes {
		return nil, fmt.Errorf("%w: the head says that the body has %d bytes; want 0 to %d", ErrCorruptSnapshot, size, int64(maxSnapshotBytes))
	}
	// The buffer grows with the bytes that are read. If it were allocated at once with the length
	// in the head, a damaged head could make it gigabytes long.
	var body bytes.Buffer
	if _, err := io.CopyN(&body, r, size); err != nil {
		return nil, fmt.Errorf("%w: body: %w", ErrCorruptSnapshot, err)
	}
	var tail [4]byte
	if _, err := io.ReadFull(r, tail[:]); err != nil {
		return nil, fmt.Errorf("%w: checksum: %w", ErrCorruptSnapshot, err)
	}
	tr := wire.NewReader(tail[:])
	if sum := crc32.Checksum(body.Bytes(), castagnoli); sum != tr.Uint32() {
		return nil, fmt.Errorf("%w: checksum does not match", ErrCorruptSnapshot)
	}
	return decodeSnapshot(body.Bytes())
}

// decodeSnapshot returns the state in the body of a snapshot.
func decodeSnapshot(body []byte) (*State, error) {
	s := NewState()
	r := wire.NewReader(body)
	level, release := r.Int16(), r.String(true)
	if r.Err() == nil {
		if err := checkLevelIsKnown(level, release); err != nil {
			return nil, err
		}
	}
	index, term := wire.Index(r.Int64()), wire.Term(r.Int64())
	s.image.historyID = HistoryID{r.Int32(), r.UUID()}
	s.image.hash = s.image.hash.plus(s.hasher.history(s.image.historyID))
	hash := ReadHash(&r)
	s.readRequests(&r)
	if err := s.readPending(&r); err != nil {
		return nil, fmt.Errorf("metadata snapshot: %w", err)
	}
	for n := r.ArrayLength(true, false, 12); n > 0; n-- {
		info := BrokerInfo{Epoch: wire.BrokerEpoch(r.Int64()), Fenced: r.Bool(), ShuttingDown: r.Bool()}
		rec, err := ReadRecord(&r)
		if err != nil {
			return nil, fmt.Errorf("metadata snapshot: broker: %w", err)
		}
		registration, ok := rec.(*RegisterBroker)
		if !ok {
			return nil, fmt.Errorf("%w: %T where a broker must be", ErrCorruptSnapshot, rec)
		}
		info.RegisterBroker = *registration
		btreeOf(s.image.brokers).ReplaceOrInsert(&info)
		s.image.hash = s.image.hash.plus(s.hasher.broker(&info))
	}
	for n := r.ArrayLength(true, false, 4); n > 0; n-- {
		rec, err := ReadRecord(&r)
		if err != nil {
			return nil, fmt.Errorf("metadata snapshot: %w", err)
		}
		s.applyAndHash(index, rec)
	}
	if r.Err() == nil && r.Remaining() > 0 {
		r.Fail("%d bytes left over", r.Remaining())
	}
	if err := r.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorruptSnapshot, err)
	}
	if s.image.hash != hash {
		return nil, fmt.Errorf("%w: its state has the hash %s, but the hash stored in it is %s", ErrCorruptSnapshot, s.image.hash, hash)
	}
	s.image.index, s.image.term = index, term
	return s, nil
}

// Index returns the index of the last command in the snapshot.
func (p *Snapshot) Index() wire.Index { return p.image.index }
