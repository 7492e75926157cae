package compress

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/pierrec/lz4/v4"
)

var everyCodec = []Codec{None, Gzip, Snappy, LZ4, Zstd}

// samples returns texts, which can be compressed, and noise, which cannot. Most of their lengths
// are equal or next to the block sizes of snappy (32 KiB) and LZ4 (64 KiB).
func samples() map[string][]byte {
	random := rand.New(rand.NewPCG(1, 2))
	out := map[string][]byte{"empty": {}}
	for name, n := range map[string]int{
		"1": 1, "32K-1": 32<<10 - 1, "32K": 32 << 10, "32K+1": 32<<10 + 1, "64K": 64 << 10, "64K+1": 64<<10 + 1, "1M": 1 << 20,
	} {
		noise := make([]byte, n)
		for i := range noise {
			noise[i] = byte(random.Uint32())
		}
		out["noise "+name] = noise
		out["text "+name] = []byte(strings.Repeat("a line of text, ", n/16+1))[:n]
	}
	return out
}

// Decompress returns the data that Compress was given. Both functions append to a slice, and must
// keep the bytes that this slice has already. In this test, these bytes are "before" for Compress,
// and "too" for Decompress.
func TestRoundTrip(t *testing.T) {
	for name, want := range samples() {
		for _, codec := range everyCodec {
			packed, err := Compress([]byte("before"), want, codec, DefaultLevel)
			if err != nil || !bytes.HasPrefix(packed, []byte("before")) {
				t.Fatalf("%s, %s: Compress returned %d bytes, %v; want that it appends to \"before\"", codec, name, len(packed), err)
			}
			got, err := Decompress([]byte("too"), packed[6:], codec, len(want))
			if err != nil || string(got[:3]) != "too" || !bytes.Equal(got[3:], want) {
				t.Errorf("%s, %s: Decompress returned the error %v, and %d bytes; want the original data", codec, name, err, len(got))
			}
			if len(want) > 0 {
				got, err = Decompress(nil, packed[6:], codec, len(want)-1)
				if !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), fmt.Sprint(len(want)-1)) || len(got) != 0 {
					t.Errorf("%s, %s: with a limit one byte too low: %v, want ErrTooLarge with the limit %d", codec, name, err, len(want)-1)
				}
			}
		}
	}
}

func TestReaderDecompresses(t *testing.T) {
	for name, want := range samples() {
		for _, codec := range everyCodec {
			packed, err := Compress(nil, want, codec, DefaultLevel)
			if err != nil {
				t.Fatal(err)
			}
			r, err := NewReader(packed, codec)
			if err != nil {
				t.Fatalf("%s, %s: %v", codec, name, err)
			}
			got, err := io.ReadAll(r)
			if err = errors.Join(err, r.Close()); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s, %s: the reader returned %d bytes, %v; want the original %d bytes", codec, name, len(got), err, len(want))
			}
			if codec == None || len(want) == 0 {
				continue
			}
			if r, err = NewReader(packed[:len(packed)/2], codec); err == nil {
				_, err = io.ReadAll(r)
				err = errors.Join(err, r.Close())
			}
			if err == nil && codec != Snappy { // the framing of snappy has no end mark
				t.Errorf("%s, %s: the first half of the input is read without an error, want one", codec, name)
			}
		}
	}
	if _, err := NewReader(nil, codecCount); !errors.Is(err, ErrCodec) {
		t.Errorf("NewReader with an unknown codec returned %v, want ErrCodec", err)
	}
}

func TestLevels(t *testing.T) {
	want := samples()["text 64K+1"]
	for codec, levels := range map[Codec][]int{
		Gzip: {-1, 1, 5, 9}, LZ4: {1, 8, 9, 10, 17}, Zstd: {-131072, -1, 0, 1, 3, 9, 19, 22},
	} {
		for _, level := range levels {
			packed, err := Compress(nil, want, codec, level)
			if err != nil {
				t.Fatal(codec, level, err)
			}
			if got, err := Decompress(nil, packed, codec, len(want)); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s, level %d: Decompress returned %d bytes, %v; want the original data", codec, level, len(got), err)
			}
		}
	}
	for codec, levels := range map[Codec][]int{Gzip: {-2, 0, 10}, LZ4: {0, 18, -1}, Zstd: {-131073, 23}} {
		for _, level := range levels {
			if _, err := Compress(nil, want, codec, level); !errors.Is(err, ErrLevel) {
				t.Errorf("%s, level %d: Compress returned %v, want ErrLevel", codec, level, err)
			}
		}
	}
	if _, err := Compress(nil, want, 5, 1); !errors.Is(err, ErrCodec) {
		t.Errorf("Compress with codec 5 returned %v, want ErrCodec", err)
	}
	if _, err := Decompress(nil, want, 7, 1); !errors.Is(err, ErrCodec) {
		t.Errorf("Decompress with codec 7 returned %v, want ErrCodec", err)
	}
}

func TestNames(t *testing.T) {
	for _, codec := range everyCodec {
		if got, ok := ParseCodec(codec.String()); !ok || got != codec {
			t.Errorf("ParseCodec(%q) returned %s, %v; want the same codec", codec.String(), got, ok)
		}
	}
	if _, ok := ParseCodec("producer"); ok {
		t.Error("ParseCodec accepted \"producer\", which is no codec")
	}
}

// Decompress reads LZ4 frames of other writers. The writer of the LZ4 library adds checksums of the
// blocks and of the content, and also writes larger blocks.
func TestReadsLZ4OfOtherWriters(t *testing.T) {
	for name, want := range samples() {
		for _, size := range []lz4.BlockSize{lz4.Block64Kb, lz4.Block256Kb, lz4.Block4Mb} {
			var out bytes.Buffer
			w := lz4.NewWriter(&out)
			if err := w.Apply(lz4.BlockSizeOption(size), lz4.BlockChecksumOption(true), lz4.SizeOption(uint64(len(want)))); err != nil {
				t.Fatal(err)
			}
			if _, err := w.Write(want); err != nil {
				t.Fatal(err)
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
			got, err := Decompress(nil, out.Bytes(), LZ4, len(want))
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s, %v: Decompress returned %d bytes, %v; want the original data", name, size, len(got), err)
			}
			if len(want) == 0 {
				continue
			}
			for _, at := range []int{6, out.Len() / 2, out.Len() - 1} { // in the header, in a block, and in the content's checksum
				broken := bytes.Clone(out.Bytes())
				broken[at] ^= 1
				if _, err := Decompress(nil, broken, LZ4, 8<<20); err == nil {
					t.Errorf("%s: a flipped bit in byte %d of %d was not detected", name, at, out.Len())
				}
			}
		}
	}
}

// The LZ4 library reads the frames that this package writes. So Kafka can read them too, since its
// reader makes the same checks as the library.
func TestOtherReadersReadOurLZ4(t *testing.T) {
	for name, want := range samples() {
		packed, err := Compress(nil, want, LZ4, DefaultLevel)
		if err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		if _, err := got.ReadFrom(lz4.NewReader(bytes.NewReader(packed))); err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s: the library read %d bytes, %v; want the original data", name, got.Len(), err)
		}
		legacy, err := CompressLegacyLZ4(nil, want, DefaultLevel)
		if err != nil || bytes.Equal(legacy, packed) || !bytes.Equal(legacy[7:], packed[7:]) {
			t.Errorf("%s: the form for format 0 must differ only in its header checksum (%v)", name, err)
		}
		if got, err := Decompress(nil, legacy, LZ4, len(want)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s, legacy form: Decompress returned %d bytes, %v; want the original data", name, len(got), err)
		}
	}
}

func TestReadsRawAndJoinedSnappy(t *testing.T) {
	want := samples()["text 64K+1"]
	got, err := Decompress(nil, snappy.Encode(nil, want), Snappy, len(want))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("a raw block: Decompress returned %d bytes, %v; want the original data", len(got), err)
	}
	framed := appendSnappy(appendSnappy(nil, want), want)
	got, err = Decompress(nil, framed, Snappy, 2*len(want))
	if err != nil || !bytes.Equal(got, append(bytes.Clone(want), want...)) {
		t.Errorf("two joined streams: Decompress returned %d bytes, %v; want the original data twice", len(got), err)
	}
}

func TestCutInputIsCorrupt(t *testing.T) {
	want := samples()["text 64K+1"]
	for _, codec := range everyCodec[1:] {
		packed, err := Compress(nil, want, codec, DefaultLevel)
		if err != nil {
			t.Fatal(err)
		}
		for n := range len(packed) {
			got, err := Decompress(nil, packed[:n], codec, len(want))
			// The snappy framing has no end mark: a cut between blocks cannot be seen.
			if err == nil && (codec != Snappy || len(got) == len(want)) {
				t.Errorf("%s: the first %d of %d bytes are decompressed without an error", codec, n, len(packed))
			}
		}
	}
}

// Decompress of a few bytes may allocate only a few times as much memory as the limit, however much
// the bytes expand. The 40 KB of zstd in this test expand to 1.3 GB.
func TestBombsStopAtTheLimit(t *testing.T) {
	const limit = 1 << 20
	zeros := make([]byte, 32<<20)
	bombs := map[string][]byte{}
	for _, codec := range everyCodec[1:] {
		packed, err := Compress(nil, zeros, codec, DefaultLevel)
		if err != nil {
			t.Fatal(err)
		}
		bombs[codec.String()] = packed
	}
	zeros = nil
	claim := binary.AppendUvarint(nil, 2<<30)
	bombs["snappy claims 2 GiB"] = append(claim, 0)
	bombs["snappy claims 1 MiB"] = append(binary.AppendUvarint(nil, limit), 0)
	framed := append([]byte(xerialMagic), 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, byte(len(claim)))
	bombs["snappy framed claims 2 GiB"] = append(framed, claim...)
	bombs["zstd claims 2 GiB"] = []byte{0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0, 0, 0, 0x80, 1, 0, 0}
	bombs["zstd claims 1 MiB"] = []byte{0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0, 0, 0x10, 0, 1, 0, 0}
	bombs["zstd window of 128 MiB"] = append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, 17 << 3},
		bytes.Repeat([]byte{0x02, 0, 0x10, 'a'}, 10000)...) // each block repeats 'a' 128 Ki times
	bombs["lz4 block length"] = []byte{4, 0x22, 0x4d, 0x18, 0x60, 0x70, 0x73, 0xff, 0xff, 0xff, 0x7f}
	for name, bomb := range bombs {
		codecName, _, _ := strings.Cut(name, " ")
		codec, _ := ParseCodec(codecName)
		// The first call may create the codec's pooled decoder, whose memory does not count.
		if _, err := Decompress(nil, bomb, codec, limit); err == nil {
			t.Errorf("%s: Decompress returned no error", name)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := Decompress(nil, bomb, codec, limit)
		runtime.ReadMemStats(&after)
		if err == nil || len(got) > 0 {
			t.Errorf("%s: the second Decompress returned %d bytes, %v; want an error, and no bytes", name, len(got), err)
		}
		if spent := after.TotalAlloc - before.TotalAlloc; spent > 6*limit {
			t.Errorf("%s: Decompress of %d bytes allocated %d bytes, want at most %d", name, len(bomb), spent, 6*limit)
		}
	}
	for _, name := range []string{"gzip", "zstd", "zstd window of 128 MiB", "lz4", "snappy"} {
		codecName, _, _ := strings.Cut(name, " ")
		codec, _ := ParseCodec(codecName)
		if _, err := Decompress(nil, bombs[name], codec, limit); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%s: Decompress returned %v, want ErrTooLarge", name, err)
		}
	}
}

func TestConcurrentCalls(t *testing.T) {
	all := samples()
	var wait sync.WaitGroup
	for range 8 {
		wait.Go(func() {
			for name, want := range all {
				for _, codec := range everyCodec {
					packed, err := Compress(nil, want, codec, DefaultLevel)
					if err != nil {
						t.Error(codec, name, err)
						return
					}
					if got, err := Decompress(nil, packed, codec, len(want)); err != nil || !bytes.Equal(got, want) {
						t.Errorf("%s, %s: Decompress returned %d bytes, %v; want the original data", codec, name, len(got), err)
					}
				}
			}
		})
	}
	wait.Wait()
}

func FuzzDecompress(f *testing.F) {
	for _, codec := range everyCodec {
		for _, text := range []string{"", "a", strings.Repeat("a line of text, ", 20)} {
			packed, err := Compress(nil, []byte(text), codec, DefaultLevel)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(byte(codec), packed)
		}
	}
	f.Fuzz(func(t *testing.T, number byte, src []byte) {
		const limit = 256 << 10
		codec := Codec(number % 6)
		got, err := Decompress(nil, src, codec, limit)
		if err != nil {
			if len(got) > 0 {
				t.Errorf("%s: Decompress returned %d bytes and an error, want no bytes with an error", codec, len(got))
			}
			return
		}
		if len(got) > limit || cap(got) > 4*limit {
			t.Errorf("%s: Decompress returned %d bytes with capacity %d, more than the limit allows", codec, len(got), cap(got))
		}
		second, err := Decompress(make([]byte, 0, len(got)), src, codec, len(got))
		if err != nil || !bytes.Equal(second, got) {
			t.Errorf("%s: with the limit %d, Decompress returned %d bytes, %v; want the same %d bytes as before", codec, len(got), len(second), err, len(got))
		}
	})
}

// Gzip data always states its uncompressed size. Zstd data states it if it was compressed in a
// single call, as Compress does.
func TestClaimedSize(t *testing.T) {
	src := bytes.Repeat([]byte("record"), 100_000)
	for codec, want := range map[Codec]uint64{None: 0, Gzip: uint64(len(src)), Snappy: 0, LZ4: 0, Zstd: uint64(len(src))} {
		b, err := Compress(nil, src, codec, DefaultLevel)
		if err != nil {
			t.Fatal(err)
		}
		if got := ClaimedSize(b, codec); got != want {
			t.Errorf("%s: claims %d bytes, want %d", codec, got, want)
		}
		if got := ClaimedSize(b[:min(3, len(b))], codec); got != 0 {
			t.Errorf("%s: three bytes claim %d bytes, want no claim", codec, got)
		}
	}
}
