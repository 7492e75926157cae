package tlskeys

import (
	"crypto/sha1"
	"crypto/subtle"
	"crypto/x509"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
)

const (
	jksMagic   = 0xfeedfeed
	jceksMagic = 0xcececece

	// The tags of entries.
	jksKey         = 1
	jksCertificate = 2
)

// oidJKSEncryption is Java's own scheme for keys in JKS files.
var oidJKSEncryption = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 42, 2, 17, 1, 1}

var errJKSDamaged = errors.New("it is corrupt")

// readJKS reads a JKS store. As in Java, the checksum is not verified if storePassword is "". The
// format is:
//
//	magic u32 | version u32 | number of entries u32
//	entry: tag u32 | alias | created u64 | a key with its chain, or a certificate
//	SHA-1 of password, a constant and all of the above
func readJKS(data []byte, storePassword, keyPassword string) (*store, error) {
	if len(data) < 12+sha1.Size {
		return nil, errJKSDamaged
	}
	body := data[:len(data)-sha1.Size]
	if storePassword != "" {
		h := sha1.New()
		h.Write(utf16Bytes(storePassword))
		h.Write([]byte("Mighty Aphrodite"))
		h.Write(body)
		if subtle.ConstantTimeCompare(h.Sum(nil), data[len(body):]) == 0 {
			return nil, errPassword
		}
	}
	if keyPassword == "" {
		keyPassword = storePassword
	}
	r := jksReader{rest: body[4:]}
	version := r.uint32()
	if version != 1 && version != 2 {
		return nil, fmt.Errorf("its version %d is unknown", version)
	}
	out := new(store)
	for range r.uint32() {
		tag := r.uint32()
		r.bytes(int(r.uint16())) // the alias
		r.bytes(8)               // when it was made
		switch tag {
		case jksCertificate:
			out.trusted = append(out.trusted, r.certificate(version))
		case jksKey:
			key := r.bytes(int(r.uint32()))
			var chain []*x509.Certificate
			for n := r.uint32(); n > 0 && r.err == nil; n-- {
				chain = append(chain, r.certificate(version))
			}
			entry := keyEntry{decrypt: func() ([]byte, error) { return decryptJKSKey(key, keyPassword) }, certificates: chain}
			if len(chain) > 0 {
				entry.own = chain[0]
			}
			out.keys = append(out.keys, entry)
		default:
			r.err = errJKSDamaged
		}
		if r.err != nil {
			return nil, r.err
		}
	}
	return out, r.err
}

// jksReader reads values one after the other. After an error, its methods return zero values.
type jksReader struct {
	rest []byte
	err  error
}

func (r *jksReader) bytes(n int) []byte {
	if r.err != nil || n < 0 || n > len(r.rest) {
		r.err = errJKSDamaged
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *jksReader) uint16() uint16 {
	if b := r.bytes(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (r *jksReader) uint32() uint32 {
	if b := r.bytes(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *jksReader) certificate(version uint32) *x509.Certificate {
	if version == 2 {
		r.bytes(int(r.uint16())) // its type: X.509
	}
	der := r.bytes(int(r.uint32()))
	if r.err != nil {
		return nil
	}
	var c *x509.Certificate
	c, r.err = parseCertificate(der)
	return c
}

// decryptJKSKey returns a key as PKCS#8. The data in der has three parts: a salt, the encrypted
// key, and a hash of the plain key. The key was encrypted by XOR with a chain of hashes that begins
// with the salt.
func decryptJKSKey(der []byte, keyPassword string) ([]byte, error) {
	var key encryptedKey
	if err := unmarshal(der, &key); err != nil {
		return nil, err
	}
	if !key.Algorithm.Algorithm.Equal(oidJKSEncryption) || len(key.Data) < 2*sha1.Size {
		return nil, fmt.Errorf("the encryption %s of its key is not supported", key.Algorithm.Algorithm)
	}
	secret := utf16Bytes(keyPassword)
	hash := func(b []byte) []byte {
		h := sha1.New()
		h.Write(secret)
		h.Write(b)
		return h.Sum(nil)
	}
	end := len(key.Data) - sha1.Size
	plain := append([]byte{}, key.Data[sha1.Size:end]...)
	stream := key.Data[:sha1.Size]
	for start := 0; start < len(plain); start += sha1.Size {
		stream = hash(stream)
		block := plain[start:min(start+sha1.Size, len(plain))]
		subtle.XORBytes(block, block, stream)
	}
	if subtle.ConstantTimeCompare(hash(plain), key.Data[end:]) == 0 {
		return nil, errKeyPassword
	}
	return plain, nil
}
