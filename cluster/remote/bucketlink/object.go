package bucketlink

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"regexp"

	"github.com/kraftgo/kraftgo/replication/replica"
)

const (
	tagBytes = 16 // which AES-GCM adds
	// maxObjectBytes has room for the records of a fetch, and for its other fields.
	maxObjectBytes = replica.BucketFetchBytes + 1<<20
)

// folderOf returns the folder of a cluster's objects. The id itself may be any text.
func folderOf(cluster string) string {
	sum := sha256.Sum256([]byte(cluster))
	return fmt.Sprintf("replication-%x/", sum[:16])
}

// objectName matches the name of an object within its folder.
var objectName = regexp.MustCompile(`^[0-9a-f]{32}$`)

// reference is what a leader sends in place of a response. The object is the response's body, encrypted
// with AES-256-GCM.
type reference struct {
	ID   [16]byte
	Key  [32]byte
	Size uint32 // of the object
}

func (r *reference) encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, r) // never fails for this type
	return b
}

func decodeReference(b []byte) (r reference, err error) {
	n, err := binary.Decode(b, binary.BigEndian, &r)
	if err != nil || n != len(b) || r.Size < tagBytes || r.Size > maxObjectBytes {
		return r, fmt.Errorf("the leader has sent an invalid reference of %d bytes", len(b))
	}
	return r, nil
}

func (r *reference) name(folder string) string { return fmt.Sprintf("%s%x", folder, r.ID) }

// nonce can be constant, since a key encrypts only one object.
var nonce [12]byte

func (r *reference) cipher() cipher.AEAD {
	block, _ := aes.NewCipher(r.Key[:]) // neither fails for a key of this size
	gcm, _ := cipher.NewGCM(block)
	return gcm
}

// seal and open work in place.
func (r *reference) seal(body []byte) []byte { return r.cipher().Seal(body[:0], nonce[:], body, nil) }

func (r *reference) open(object []byte) ([]byte, error) {
	return r.cipher().Open(object[:0], nonce[:], object, nil)
}
