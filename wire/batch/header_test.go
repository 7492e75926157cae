package batch

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// sample returns a batch for tests of the header, whose fields all differ. It has the offsets 100
// to 104 of producer 3. Within it, the sequence numbers reach their maximum and continue at 0. Its
// records do not match the header, and cannot be read.
func sample(t testing.TB) []byte {
	t.Helper()
	record := []byte{0x16, 0, 0, 0, 1, 10, 'h', 'e', 'l', 'l', 'o', 0}
	b := make([]byte, HeaderSize, HeaderSize+len(record))
	binary.BigEndian.PutUint64(b[0:], 100)
	binary.BigEndian.PutUint32(b[8:], uint32(HeaderSize-Overhead+len(record)))
	binary.BigEndian.PutUint32(b[12:], 9)
	b[16] = 2
	binary.BigEndian.PutUint16(b[21:], timestampTypeBit|transactionalBit|uint16(compress.Zstd))
	binary.BigEndian.PutUint32(b[23:], 4)
	binary.BigEndian.PutUint64(b[27:], 1000)
	binary.BigEndian.PutUint64(b[35:], 2000)
	binary.BigEndian.PutUint64(b[43:], 3)
	binary.BigEndian.PutUint16(b[51:], 1)
	binary.BigEndian.PutUint32(b[53:], 0x7ffffffe)
	binary.BigEndian.PutUint32(b[57:], 5)
	b = append(b, record...)
	Header(b).SetCRC()
	return b
}

func TestHeaderFields(t *testing.T) {
	b := sample(t)
	h, rest, err := Next(append(b, 0xff))
	if err != nil || len(rest) != 1 || h.Size() != len(b) {
		t.Fatalf("Next returned a batch of %d bytes and %d bytes after it, %v; want %d and 1", len(h), len(rest), err, len(b))
	}
	if h.BaseOffset() != 100 || h.LastOffset() != 104 || h.NextOffset() != 105 || h.LeaderEpoch() != 9 || h.Magic() != 2 {
		t.Errorf("got offsets %d to %d, next offset %d, leader epoch %d, format %d; want offsets 100 to 104, next offset 105, leader epoch 9, format 2",
			h.BaseOffset(), h.LastOffset(), h.NextOffset(), h.LeaderEpoch(), h.Magic())
	}
	if h.Codec() != compress.Zstd || h.TimestampType() != LogAppendTime || !h.Transactional() || h.Control() || h.HasDeleteHorizon() {
		t.Errorf("attributes %x are decoded wrongly; want zstd, log append time, and transactional", h.Attributes())
	}
	if h.BaseTimestamp() != 1000 || h.MaxTimestamp() != 2000 || h.ProducerID() != 3 || h.ProducerEpoch() != 1 || h.Count() != 5 {
		t.Errorf("got base time %d, largest time %d, producer %d, producer epoch %d, count %d; want base time 1000, largest time 2000, producer 3, producer epoch 1, count 5", h.BaseTimestamp(), h.MaxTimestamp(), h.ProducerID(), h.ProducerEpoch(), h.Count())
	}
	if h.BaseSequence() != 0x7ffffffe || h.LastSequence() != 2 {
		t.Errorf("sequences are %d to %d, want 2147483646 to 2", h.BaseSequence(), h.LastSequence())
	}
	if len(h.Records()) != len(b)-HeaderSize {
		t.Errorf("Records returned %d bytes, want all %d after the header", len(h.Records()), len(b)-HeaderSize)
	}
}

// The checksum does not cover the base offset and the leader epoch, but it covers the timestamps.
func TestChecksumAfterChangesOfTheHeader(t *testing.T) {
	h := Header(sample(t))
	h.SetBaseOffset(1 << 40)
	h.SetLeaderEpoch(77)
	if err := h.CheckCRC(); err != nil || h.BaseOffset() != 1<<40 || h.LeaderEpoch() != 77 {
		t.Fatalf("after two changes, CheckCRC returned %v, the base offset is %d and the leader epoch %d; want no error, base offset 1<<40 and leader epoch 77", err, h.BaseOffset(), h.LeaderEpoch())
	}
	h.SetLogAppendTime(5)
	if err := h.CheckCRC(); !errors.Is(err, ErrCRC) {
		t.Fatalf("after a change of the largest timestamp, CheckCRC returned %v, want ErrCRC", err)
	}
	h.SetCRC()
	if err := h.CheckCRC(); err != nil || h.MaxTimestamp() != 5 {
		t.Fatalf("after SetCRC, CheckCRC returned %v, and the largest timestamp is %d; want no error, and the timestamp 5", err, h.MaxTimestamp())
	}
}

// TestChecksumIsCastagnoli checks the polynomial: "123456789" has a known checksum.
func TestChecksumIsCastagnoli(t *testing.T) {
	b := append(make([]byte, crcCoversFromByte), "123456789"...)
	Header(b).SetCRC()
	if got := hex.EncodeToString(b[crcAt : crcAt+4]); got != "e3069283" {
		t.Fatalf("checksum is %s, want e3069283", got)
	}
}

func TestChecksumDetectsEveryFlippedBit(t *testing.T) {
	good := sample(t)
	for bit := range 8 * len(good) {
		if bit/8 < lengthAt || bit/8 >= leaderEpochAt && bit/8 < magicAt {
			continue // the checksum does not cover the base offset and the leader epoch
		}
		b := append([]byte(nil), good...)
		b[bit/8] ^= 1 << (bit % 8)
		h, err := Parse(b)
		if err == nil && len(h) == len(b) {
			err = h.CheckCRC()
		} else if err == nil {
			continue // the length field is too low; the broker refuses the bytes that are left over
		}
		if err == nil {
			t.Errorf("bit %d was flipped, and no error was returned", bit)
		}
	}
}

func TestParseRefusals(t *testing.T) {
	b := sample(t)
	for n := range len(b) {
		if _, err := Parse(b[:n]); !errors.Is(err, ErrShort) {
			t.Fatalf("Parse of the first %d bytes: %v, want ErrShort", n, err)
		}
	}
	format1 := append([]byte(nil), b...)
	format1[magicAt] = 1
	if _, err := Parse(format1); !errors.Is(err, ErrMagic) {
		t.Errorf("Parse of a batch of format 1: %v, want ErrMagic", err)
	}
	for _, n := range []uint32{0, minLength - 1, 0xffffffff, 0x80000000} {
		bad := append([]byte(nil), b...)
		binary.BigEndian.PutUint32(bad[lengthAt:], n)
		if _, err := Parse(bad); !errors.Is(err, ErrLength) {
			t.Errorf("Parse of a batch with length %d: %v, want ErrLength", int32(n), err)
		}
	}
}

func TestAddSequenceContinuesAtZero(t *testing.T) {
	for _, c := range []struct {
		from wire.Sequence
		add  int32
		want wire.Sequence
	}{{0, 0, 0}, {5, 3, 8}, {1<<31 - 1, 1, 0}, {1<<31 - 2, 3, 1}, {1<<31 - 1, 1<<31 - 1, 1<<31 - 2}} {
		if got := AddSequence(c.from, c.add); got != c.want {
			t.Errorf("%d + %d = %d, want %d", c.from, c.add, got, c.want)
		}
	}
}
