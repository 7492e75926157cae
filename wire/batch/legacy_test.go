package batch

import (
	"errors"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

func TestToLegacyStartsAtTheOffset(t *testing.T) {
	for _, codec := range legacyCodecs {
		for magic := range int8(2) {
			h := build(t, Template{Codec: codec, BaseOffset: 100}, kafkaRecords(2, compress.None, 100))
			for start := wire.Offset(99); start < 105; start++ {
				set, err := ToLegacy([]byte("before"), h, magic, start, plainLimit)
				if err != nil || string(set[:6]) != "before" {
					t.Fatalf("%s, format %d, from %d: ToLegacy returned %q, %v; want \"before\" with the converted messages after it", codec, magic, start, set, err)
				}
				want := kafkaRecords(int(magic), compress.None, 100)
				for len(want) > 0 && want[0].Offset < start {
					want = want[1:]
				}
				if err := compareRecords(want, legacyRecords(t, set[6:])); err != nil {
					t.Errorf("%s, format %d, from %d: %v", codec, magic, start, err)
				}
			}
		}
	}
}

// The result of a fetch may end within a batch. It may also have transaction markers, which old
// consumers must not get.
func TestToLegacySkipsMarkersAndACutEnd(t *testing.T) {
	var b Builder
	marker, err := BuildMarker(&b, Marker{ProducerID: 1}, kafkaTime, 0)
	if err != nil {
		t.Fatal(err)
	}
	data := build(t, Template{}, kafkaRecords(2, compress.None, 0))
	fetched := append(append(append([]byte{}, marker...), data...), data[:70]...)
	set, err := ToLegacy(nil, fetched, 1, 0, plainLimit)
	if err != nil {
		t.Fatal(err)
	}
	if err := compareRecords(kafkaRecords(1, compress.None, 0), legacyRecords(t, set)); err != nil {
		t.Error(err)
	}
}

// The old formats do not have zstd. Consumers that know only an old format must still be able to
// read a topic with zstd batches.
func TestToLegacyMakesGzipOfZstd(t *testing.T) {
	zstd := build(t, Template{Codec: compress.Zstd}, kafkaRecords(2, compress.None, 0))
	for _, magic := range []int8{0, 1} {
		set, err := ToLegacy(nil, zstd, magic, 0, plainLimit)
		if err != nil {
			t.Fatal(err)
		}
		if codec := compress.Codec(set[messageAttrsAt] & codecMask); codec != compress.Gzip {
			t.Errorf("format %d is compressed by %s, want gzip", magic, codec)
		}
		if err := compareRecords(kafkaRecords(int(magic), compress.None, 0), legacyRecords(t, set)); err != nil {
			t.Errorf("format %d: %v", magic, err)
		}
	}
}

func TestConversionRefusesRecordsOverTheLimit(t *testing.T) {
	bomb := build(t, Template{Codec: compress.Gzip}, []decodedRecord{{0, 0, nil, make([]byte, 1<<20), nil}})
	if _, err := ToLegacy(nil, bomb, 1, 0, 1000); !errors.Is(err, compress.ErrTooLarge) {
		t.Errorf("ToLegacy returned %v, want ErrTooLarge", err)
	}
	set, err := ToLegacy(nil, bomb, 1, 0, plainLimit)
	if err != nil {
		t.Fatal(err)
	}
	var b Builder
	if _, err := FromLegacy(&b, set, 1000); !errors.Is(err, compress.ErrTooLarge) {
		t.Errorf("FromLegacy returned %v, want ErrTooLarge", err)
	}
	o := clientOptions()
	o.ProduceVersion, o.MaxPlainBytes = 2, 1000
	if _, r := Validate(set, &o); r == nil || r.Code != wire.ErrMessageTooLarge {
		t.Errorf("Validate returned %+v, want MESSAGE_TOO_LARGE", r)
	}
}

// In format 1, a compressed message has the offset of its last record, and the offsets of the
// messages within it are relative. But librdkafka writes 0 as the offset of the compressed message.
// The inner offsets are then the offsets of the records.
func TestCompressedMessageWithOffsetZero(t *testing.T) {
	set := golden(t, "v1-gzip.bin")
	for i := range 8 {
		set[i] = 0
	}
	if err := compareRecords(kafkaRecords(1, compress.Gzip, 0), legacyRecords(t, set)); err != nil {
		t.Error(err)
	}
}

func TestMalformedMessagesAreErrors(t *testing.T) {
	nested := func(magic int8, codec compress.Codec, set []byte) []byte {
		w := legacyWriter{magic: magic}
		out, err := w.wrap(nil, set, codec)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	null := (&legacyWriter{magic: 1}).appendHead(nil, 0, byte(compress.Gzip), 0)
	null = wire.AppendNullableBytes(wire.AppendNullableBytes(null, nil, false), nil, false)
	finishMessage(null)
	corrupt := golden(t, "v1-none.bin")
	corrupt[40] ^= 1
	for name, c := range map[string]struct {
		set  []byte
		want error
	}{
		"null value":        {null, ErrRecords},
		"nothing within":    {nested(1, compress.Gzip, nil), ErrRecords},
		"compressed twice":  {nested(1, compress.Gzip, golden(t, "v1-gzip.bin")), ErrRecords},
		"formats mixed":     {nested(1, compress.Gzip, golden(t, "v0-none.bin")), ErrRecords},
		"inner checksum":    {nested(1, compress.Gzip, corrupt), ErrCRC},
		"outer checksum":    {corrupt, ErrCRC},
		"zstd":              {nested(1, compress.Zstd, golden(t, "v1-none.bin")), compress.ErrCodec},
		"cut":               {golden(t, "v1-none.bin")[:60], ErrShort},
		"batch of format 2": {golden(t, "v2-none.bin"), ErrMagic},
	} {
		var b Builder
		if _, err := FromLegacy(&b, c.set, plainLimit); !errors.Is(err, c.want) {
			t.Errorf("%s: FromLegacy returned %v, want %v", name, err, c.want)
		}
	}
}
