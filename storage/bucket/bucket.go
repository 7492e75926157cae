package bucket

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

const (
	// defaultTargetBytes is the size at which a piece or a pack is complete.
	defaultTargetBytes = 8 << 20
	// maxObjectBytes bounds what is read, since a damaged store may claim any size. A piece has at
	// least one batch, and a table all partitions.
	maxObjectBytes = 1 << 30
	// bufferBytes has room for an object that its last batch has overfilled.
	bufferBytes = defaultTargetBytes + 2<<20

	descriptorName = "kraftgo.json"
	format         = 1
)

// Bucket is a store with the keys for its objects. Any goroutine may call the methods.
type Bucket struct {
	Store   store.Store
	Address string
	Keys    Keys
	// TargetBytes is the size at which a piece or a pack is complete.
	TargetBytes int

	retry Retry // nil: a failed transfer is not repeated
}

// Open returns the bucket at an address of [store.Open], with the keys in a file. It sends no request.
func Open(address, keyFile string) (*Bucket, error) {
	s, canonical, err := store.Open(address)
	if err != nil {
		return nil, err
	}
	keys, err := ReadKeys(keyFile)
	if err != nil {
		return nil, err
	}
	return &Bucket{Store: s, Address: canonical, Keys: keys, TargetBytes: defaultTargetBytes}, nil
}

// WithKey returns the bucket such that new objects get the key with an id.
func (b *Bucket) WithKey(id string) (*Bucket, error) {
	key, err := b.Keys.find(id)
	if err != nil {
		return nil, err
	}
	return &Bucket{b.Store, b.Address, append(Keys{key}, b.Keys...), b.TargetBytes, b.retry}, nil
}

// Descriptor says whose bucket this is. It is not encrypted.
type Descriptor struct {
	Format  int      `json:"format"`
	Cluster string   `json:"cluster"`
	ID      uint64   `json:"id,string"`
	Keys    []string `json:"keys"` // ids; [Bucket.Descriptor] adds those of the key file that have a marker
	Help    string   `json:"help"`
	// Checksum is the CRC-32 of the text in which it is 0.
	Checksum uint32 `json:"checksum"`
}

func (d Descriptor) encode() []byte {
	d.Checksum = 0
	text, _ := json.MarshalIndent(d, "", "  ") // never fails for this type
	d.Checksum = crc32.ChecksumIEEE(text)
	text, _ = json.MarshalIndent(d, "", "  ")
	return append(text, '\n')
}

// ErrNoBackup means that a store has no descriptor.
var ErrNoBackup = errors.New("there is no backup of kraftgo")

func (b *Bucket) getDescriptor(ctx context.Context) ([]byte, error) {
	text, err := b.Store.Get(ctx, descriptorName, maxKeyFileBytes, nil)
	if errors.Is(err, store.ErrNotFound) {
		return nil, fmt.Errorf("%w at %s, since it has no %s", ErrNoBackup, b.Address, descriptorName)
	}
	return text, err
}

// Descriptor reads the descriptor, and checks that one of the keys is a key of this bucket.
func (b *Bucket) Descriptor(ctx context.Context) (Descriptor, error) {
	return confirmed(ctx, b, func() (Descriptor, error) { return b.readDescriptor(ctx) })
}

// ErrOtherKey means that a bucket has a backup, and was opened with none of its keys.
var ErrOtherKey = errors.New("the key is not one of the backup")

func (b *Bucket) readDescriptor(ctx context.Context) (d Descriptor, _ error) {
	text, err := b.getDescriptor(ctx)
	if err != nil {
		return d, err
	}
	switch err := json.Unmarshal(text, &d); {
	case err != nil || d.Format < 1 || d.Format == format && !bytes.Equal(text, d.encode()):
		return d, &objectError{descriptorName, crc32.ChecksumIEEE(text), ErrDamaged}
	case d.Format > format:
		return d, fmt.Errorf("the backup at %s has format %d, and this kraftgo knows up to %d: use a newer kraftgo", b.Address, d.Format, format)
	}
	if d.Keys, err = b.withMarkedKeys(ctx, d.Keys); err != nil {
		return d, err
	}
	if slices.ContainsFunc(b.Keys, func(k Key) bool { return slices.Contains(d.Keys, k.ID) }) {
		return d, nil
	}
	if hasKey, err := b.hasKeyOfNewestPoint(ctx); hasKey || err != nil {
		return d, err
	}
	return d, fmt.Errorf("%w at %s: its id is %s, and the backup has %s, and any below %s. Give the file with which the backup was made",
		ErrOtherKey, b.Address, b.Keys[0].ID, strings.Join(d.Keys, ", "), keysFolder)
}

// PutDescriptor writes a descriptor, to which it adds the key for new objects.
func (b *Bucket) PutDescriptor(ctx context.Context, d Descriptor) error {
	if !slices.Contains(d.Keys, b.Keys[0].ID) {
		d.Keys = append(slices.Clip(d.Keys), b.Keys[0].ID)
	}
	d.Format, d.Help = format, "This is the backup of a kraftgo cluster. Delete and change nothing here. 'kraftgo manual backup' says how to restore it."
	return b.Store.Put(ctx, descriptorName, d.encode())
}

// buffers has the memory for pieces and packs. The collector empties it while no backup runs.
var buffers = sync.Pool{New: func() any { return new(make([]byte, 0, bufferBytes)) }}

// turns leaves half of the processors to the clients, whose requests would wait for the end of a time slice.
var turns = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// Turn waits until a pass over so many bytes of an object may begin. The caller calls the result after it.
func Turn(bytes int) (end func()) {
	if bytes < 1<<20 {
		return func() {}
	}
	turns <- struct{}{}
	return func() { <-turns }
}

// put writes a new object for the point with a number. It overwrites plain.
func (b *Bucket) put(ctx context.Context, folder string, number int64, plain []byte) (Ref, error) {
	return b.putAs(ctx, folder, Ref{Number: number, ID: NewID()}, plain)
}

// putAs is put for an object whose number and id are chosen.
func (b *Bucket) putAs(ctx context.Context, folder string, ref Ref, plain []byte) (Ref, error) {
	ref.Size = int64(sealedSize(len(plain)))
	sealed, err := b.Keys[0].seal(ref.name(folder), plain)
	if err != nil {
		return Ref{}, err
	}
	return ref, b.putSealed(ctx, ref.name(folder), sealed)
}

// get returns the plain text of an object, in the memory of buffer if there is room. It reads only as many
// blocks as have the first atLeast bytes.
func (b *Bucket) get(ctx context.Context, folder string, ref Ref, atLeast int, buffer []byte) ([]byte, error) {
	return transfer(ctx, b, func() ([]byte, error) { return b.getOnce(ctx, folder, ref, atLeast, buffer) })
}

func (b *Bucket) getOnce(ctx context.Context, folder string, ref Ref, atLeast int, buffer []byte) ([]byte, error) {
	name, size := ref.name(folder), int(min(ref.Size, maxObjectBytes))
	want := min(size, headerBytes+blocksOf(atLeast)*(blockBytes+tagBytes))
	limit := want
	if want == size {
		limit++ // shows an object that has grown
	}
	sealed, err := b.getSealed(ctx, name, max(limit, 1), buffer[:0])
	if err != nil {
		return nil, err
	}
	if len(sealed) != want {
		return nil, &objectError{name, crc32.ChecksumIEEE(sealed), fmt.Errorf("%w: it does not have %d bytes", ErrDamaged, size)}
	}
	endTurn := Turn(len(sealed))
	plain, err := b.open(name, sealed, size)
	endTurn()
	return plain, err
}

// PutMetadata writes the metadata for a point. This package does not look into it.
func (b *Bucket) PutMetadata(ctx context.Context, number int64, content []byte) (Ref, error) {
	return b.put(ctx, metadataFolder, number, slices.Clone(content))
}

// Metadata reads what [Bucket.PutMetadata] has written for a point.
func (b *Bucket) Metadata(ctx context.Context, p *Point) ([]byte, error) {
	return b.get(ctx, metadataFolder, p.Metadata, maxObjectBytes, nil)
}

// Listed returns the names of the objects below a folder. That it lacks one is no proof of a loss.
func (b *Bucket) Listed(ctx context.Context, folder string) (map[string]bool, error) {
	listed := map[string]bool{}
	for name, err := range b.Store.List(ctx, folder, "") {
		if err != nil {
			return nil, err
		}
		listed[name] = true
	}
	return listed, nil
}
