package bucket

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// ErrDamaged means that an object does not have what was written to it.
var ErrDamaged = errors.New("the object is corrupt")

// ErrUnknownKey means that an object names a key that is not known. Damage can have that effect too.
var ErrUnknownKey = errors.New("the key file lacks its key")

const (
	minKeyBytes     = 32
	maxKeyFileBytes = 64 << 10

	objectMagic = "kgb\x01"
	keyIDBytes  = 8
	saltBytes   = 20
	headerBytes = len(objectMagic) + keyIDBytes + saltBytes
	blockBytes  = 64 << 10 // of plain text
	tagBytes    = 16
)

// Key encrypts objects. Its ID may be shown.
type Key struct {
	ID     string
	secret []byte
}

// Keys are all keys with which objects may be encrypted. The first one is for new objects.
type Keys []Key

// ReadKeys reads a file with one key in each line.
func ReadKeys(name string) (Keys, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("the key of the bucket: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxKeyFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("the key of the bucket: %w", err)
	}
	keys, err := ParseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("the key file %s %w; make a key with: head -c 32 /dev/urandom | base64", name, err)
	}
	return keys, nil
}

// ParseKeys is [ReadKeys] for the content of the file. Blanks around a key, empty lines and lines that
// begin with # do not count.
func ParseKeys(text []byte) (keys Keys, err error) {
	if len(text) > maxKeyFileBytes || !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return nil, errors.New("is not a short text in UTF-8")
	}
	for _, line := range strings.FieldsFunc(string(textfile.Decode(text)), func(r rune) bool { return r == '\n' || r == '\r' }) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if len(line) < minKeyBytes {
			return nil, fmt.Errorf("has a key of %d characters, and at least %d are needed", len(line), minKeyBytes)
		}
		id, err := hkdf.Key(sha256.New, []byte(line), nil, "kraftgo key id", keyIDBytes)
		if err != nil {
			return nil, err
		}
		keys = append(keys, Key{hex.EncodeToString(id), []byte(line)})
	}
	if keys == nil {
		return nil, errors.New("has no key")
	}
	return keys, nil
}

// unknownKeyError is [ErrUnknownKey] for the key with an id.
type unknownKeyError struct{ id string }

func (e unknownKeyError) Error() string { return ErrUnknownKey.Error() + ", which has the id " + e.id }
func (unknownKeyError) Unwrap() error   { return ErrUnknownKey }

func (keys Keys) find(id string) (Key, error) {
	i := slices.IndexFunc(keys, func(k Key) bool { return k.ID == id })
	if i < 0 {
		return Key{}, unknownKeyError{id}
	}
	return keys[i], nil
}

// cipherOf returns the cipher of the object with a name and a header.
func (k Key) cipherOf(name string, header []byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, k.secret, header, name, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// nonceOf returns the nonce of a block. It marks the last one, so that no object can be cut unnoticed.
func nonceOf(nonce *[12]byte, block int, isLast bool) []byte {
	binary.BigEndian.PutUint64(nonce[:], uint64(block))
	if nonce[11] = 0; isLast {
		nonce[11] = 1
	}
	return nonce[:]
}

func blocksOf(plainBytes int) int { return max(1, (plainBytes+blockBytes-1)/blockBytes) }

// sealedSize returns the size of the object for a plain text.
func sealedSize(plainBytes int) int { return headerBytes + plainBytes + blocksOf(plainBytes)*tagBytes }

// seal encrypts b for an object. It overwrites b, and uses its memory if there is room.
func (k Key) seal(name string, b []byte) ([]byte, error) {
	id, _ := hex.DecodeString(k.ID)
	header := append([]byte(objectMagic), id...)
	header = append(header, make([]byte, saltBytes)...)
	rand.Read(header[headerBytes-saltBytes:]) // never fails
	aead, err := k.cipherOf(name, header)
	if err != nil {
		return nil, err
	}
	size, blocks := len(b), blocksOf(len(b))
	b = slices.Grow(b, sealedSize(size)-size)[:sealedSize(size)]
	var nonce [12]byte
	for i := blocks - 1; i >= 0; i-- { // from the end, since blocks move towards it
		to := b[headerBytes+i*(blockBytes+tagBytes):]
		n := copy(to, b[i*blockBytes:min(size, (i+1)*blockBytes)])
		aead.Seal(to[:0], nonceOf(&nonce, i, i == blocks-1), to[:n], nil)
	}
	copy(b, header)
	return b, nil
}

// open decrypts the first bytes of an object of a size, in their own memory. They end with a block.
func (keys Keys) open(name string, b []byte, size int) ([]byte, error) {
	if len(b) < headerBytes+tagBytes || string(b[:len(objectMagic)]) != objectMagic {
		return nil, ErrDamaged
	}
	key, err := keys.find(hex.EncodeToString(b[len(objectMagic):][:keyIDBytes]))
	if err != nil {
		return nil, fmt.Errorf("%w, or %w", ErrDamaged, err)
	}
	aead, err := key.cipherOf(name, b[:headerBytes])
	if err != nil {
		return nil, err
	}
	var nonce [12]byte
	done := 0
	for i, at := 0, headerBytes; at < len(b); i++ {
		block := b[at:min(len(b), at+blockBytes+tagBytes)]
		at += len(block)
		plain, err := aead.Open(block[:0], nonceOf(&nonce, i, at == size), block, nil)
		if err != nil {
			return nil, ErrDamaged
		}
		done += copy(b[done:], plain)
	}
	return b[:done], nil
}
