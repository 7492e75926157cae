package tlskeys

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/hmac"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/rc4"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"slices"
	"unicode/utf16"
)

// This file decrypts those parts of PEM and PKCS12 files that are encrypted with a password. It
// also encrypts parts of new PKCS12 files. There are two encryption schemes: that of the standard
// PKCS#5 (RFC 8018), and the older one of the standard PKCS#12 (RFC 7292, appendix B).

// maxIterations limits how often the password of one store is hashed, for all encrypted parts
// together. Java has the same limit. Without it, a store with a damaged count of iterations could
// take hours.
var maxIterations = 5_000_000

// writtenIterations is how often a password is hashed in stores that this package writes. Java has
// the same number.
const writtenIterations = 10_000

// howToConvert ends the errors about algorithms that are not supported.
const howToConvert = "write it again with the defaults of 'openssl pkcs12 -export' or 'openssl pkcs8 -topk8'"

// errPassword is returned if a password is wrong or missing.
var errPassword = errors.New("wrong password")

var (
	oidPBES2        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 13}
	oidPBKDF2       = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}
	oidPBEMD5DES    = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 3}
	oidPBERC4       = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 1, 1}
	oidPBERC4Export = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 1, 2}
	oidPBE3DES      = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 1, 3}
	oidPBERC2       = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 1, 5}
	oidPBERC2Export = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 1, 6}
	oidHMACSHA256   = asn1.ObjectIdentifier{1, 2, 840, 113549, 2, 9}
	oidAES256       = asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 1, 42}
	oidSHA256       = asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 1}
)

// hashes are the hash functions. Each has two object identifiers as keys: its own, and that of its
// HMAC.
var hashes = map[string]func() hash.Hash{
	"1.3.14.3.2.26": sha1.New, "1.2.840.113549.2.7": sha1.New,
	"2.16.840.1.101.3.4.2.4": sha256.New224, "1.2.840.113549.2.8": sha256.New224,
	"2.16.840.1.101.3.4.2.1": sha256.New, "1.2.840.113549.2.9": sha256.New,
	"2.16.840.1.101.3.4.2.2": sha512.New384, "1.2.840.113549.2.10": sha512.New384,
	"2.16.840.1.101.3.4.2.3": sha512.New, "1.2.840.113549.2.11": sha512.New,
	"2.16.840.1.101.3.4.2.5": sha512.New512_224, "1.2.840.113549.2.12": sha512.New512_224,
	"2.16.840.1.101.3.4.2.6": sha512.New512_256, "1.2.840.113549.2.13": sha512.New512_256,
}

// blockCiphers are the ciphers of PBES2 by object identifier, all in CBC mode.
var blockCiphers = map[string]struct {
	keyBytes  int
	newCipher func(key []byte) (cipher.Block, error)
}{
	"2.16.840.1.101.3.4.1.2":  {16, aes.NewCipher},
	"2.16.840.1.101.3.4.1.22": {24, aes.NewCipher},
	"2.16.840.1.101.3.4.1.42": {32, aes.NewCipher},
	"1.2.840.113549.3.7":      {24, des.NewTripleDESCipher},
}

// encryptedKey is PKCS#8's EncryptedPrivateKeyInfo.
type encryptedKey struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

type pbes2Parameters struct {
	KeyDerivation pkix.AlgorithmIdentifier
	Encryption    pkix.AlgorithmIdentifier
}

type pbkdf2Parameters struct {
	Salt       []byte
	Iterations int
	KeyBytes   int                      `asn1:"optional"`
	HMAC       pkix.AlgorithmIdentifier `asn1:"optional"`
}

type pkcs12Parameters struct {
	Salt       []byte
	Iterations int
}

// password is the password of one store, with the number of times that it was hashed so far.
type password struct {
	text       string
	iterations int
}

// countIterations is called before the password is hashed the given number of times. It returns an
// error if the number is less than 1, or if all calls together would exceed maxIterations.
func (p *password) countIterations(iterations int) error {
	if iterations < 1 {
		return fmt.Errorf("it is corrupt: the number of iterations for its password is %d", iterations)
	}
	if iterations > maxIterations-p.iterations {
		return fmt.Errorf("its password is hashed more than %d times", maxIterations)
	}
	p.iterations += iterations
	return nil
}

// bmpString returns the password as PKCS#12 hashes it: UTF-16 with a zero at the end.
func (p *password) bmpString() []byte { return append(utf16Bytes(p.text), 0, 0) }

func utf16Bytes(text string) []byte {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = binary.BigEndian.AppendUint16(out, unit)
	}
	return out
}

// decrypt returns the decrypted data. If the result has no valid padding, it returns errPassword.
func (p *password) decrypt(algorithm pkix.AlgorithmIdentifier, data []byte) ([]byte, error) {
	if algorithm.Algorithm.Equal(oidPBERC4) || algorithm.Algorithm.Equal(oidPBERC4Export) {
		return p.decryptRC4(algorithm, data)
	}
	block, iv, err := p.cipher(algorithm)
	if err != nil {
		return nil, err
	}
	size := block.BlockSize()
	if len(iv) != size || len(data) == 0 || len(data)%size != 0 {
		return nil, errors.New("its encrypted data is corrupt")
	}
	out := make([]byte, len(data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(out, data)
	padding := int(out[len(out)-1])
	if padding == 0 || padding > size {
		return nil, errPassword
	}
	for _, b := range out[len(out)-padding:] {
		if int(b) != padding {
			return nil, errPassword
		}
	}
	return out[:len(out)-padding], nil
}

// decryptRC4 is decrypt for RC4. This cipher has no padding, so the sign of a wrong password is
// that the result is no ASN.1 value.
func (p *password) decryptRC4(algorithm pkix.AlgorithmIdentifier, data []byte) ([]byte, error) {
	parameters, err := p.saltAndIterations(algorithm)
	if err != nil {
		return nil, err
	}
	keyBytes := 16
	if algorithm.Algorithm.Equal(oidPBERC4Export) {
		keyBytes = 5
	}
	stream, err := rc4.NewCipher(derive(sha1.New, 1, p.bmpString(), parameters.Salt, parameters.Iterations, keyBytes))
	if err != nil {
		return nil, err
	}
	out := make([]byte, len(data))
	stream.XORKeyStream(out, data)
	if _, rest, err := readBER(out, 0); err != nil || len(rest) > 0 {
		return nil, errPassword
	}
	return out, nil
}

// saltAndIterations returns the parameters of an algorithm other than PBES2, and counts the
// iterations.
func (p *password) saltAndIterations(algorithm pkix.AlgorithmIdentifier) (parameters pkcs12Parameters, err error) {
	if err := unmarshal(algorithm.Parameters.FullBytes, &parameters); err != nil {
		return parameters, err
	}
	return parameters, p.countIterations(parameters.Iterations)
}

// cipherMD5DES is cipher for PBES1 with MD5 and DES (RFC 8018, section 6.1), which was the default
// of 'openssl pkcs8' before OpenSSL 1.1.
func (p *password) cipherMD5DES(algorithm pkix.AlgorithmIdentifier) (cipher.Block, []byte, error) {
	parameters, err := p.saltAndIterations(algorithm)
	if err != nil {
		return nil, nil, err
	}
	sum := md5.Sum(append([]byte(p.text), parameters.Salt...))
	for range parameters.Iterations - 1 {
		sum = md5.Sum(sum[:])
	}
	block, err := des.NewCipher(sum[:8])
	return block, sum[8:], err
}

// cipher returns the block cipher for the password and an algorithm. It also returns the
// initialization vector.
func (p *password) cipher(algorithm pkix.AlgorithmIdentifier) (cipher.Block, []byte, error) {
	if algorithm.Algorithm.Equal(oidPBES2) {
		return p.cipherPBES2(algorithm.Parameters.FullBytes)
	}
	keyBytes, newCipher := 0, des.NewTripleDESCipher
	switch {
	case algorithm.Algorithm.Equal(oidPBEMD5DES):
		return p.cipherMD5DES(algorithm)
	case algorithm.Algorithm.Equal(oidPBE3DES):
		keyBytes = 24
	case algorithm.Algorithm.Equal(oidPBERC2):
		keyBytes, newCipher = 16, newRC2
	case algorithm.Algorithm.Equal(oidPBERC2Export):
		keyBytes, newCipher = 5, newRC2
	default:
		return nil, nil, fmt.Errorf("its encryption %s is not supported; %s", algorithm.Algorithm, howToConvert)
	}
	parameters, err := p.saltAndIterations(algorithm)
	if err != nil {
		return nil, nil, err
	}
	key := derive(sha1.New, 1, p.bmpString(), parameters.Salt, parameters.Iterations, keyBytes)
	iv := derive(sha1.New, 2, p.bmpString(), parameters.Salt, parameters.Iterations, 8)
	block, err := newCipher(key)
	return block, iv, err
}

// cipherPBES2 does the same for PBES2. The parameter der has the parameters of the algorithm.
func (p *password) cipherPBES2(der []byte) (cipher.Block, []byte, error) {
	var parameters pbes2Parameters
	if err := unmarshal(der, &parameters); err != nil {
		return nil, nil, err
	}
	if !parameters.KeyDerivation.Algorithm.Equal(oidPBKDF2) {
		return nil, nil, fmt.Errorf("its key derivation %s is not supported; PBKDF2 is", parameters.KeyDerivation.Algorithm)
	}
	var derivation pbkdf2Parameters
	if err := unmarshal(parameters.KeyDerivation.Parameters.FullBytes, &derivation); err != nil {
		return nil, nil, err
	}
	newHash, scheme := hashes[derivation.HMAC.Algorithm.String()], blockCiphers[parameters.Encryption.Algorithm.String()]
	if len(derivation.HMAC.Algorithm) == 0 {
		newHash = sha1.New // the standard's default
	}
	if newHash == nil || scheme.newCipher == nil {
		return nil, nil, fmt.Errorf("its encryption (%s with %s) is not supported; %s", parameters.Encryption.Algorithm, derivation.HMAC.Algorithm, howToConvert)
	}
	var iv []byte
	if err := unmarshal(parameters.Encryption.Parameters.FullBytes, &iv); err != nil {
		return nil, nil, err
	}
	if err := p.countIterations(derivation.Iterations); err != nil {
		return nil, nil, err
	}
	key, err := pbkdf2.Key(newHash, p.text, derivation.Salt, derivation.Iterations, scheme.keyBytes)
	if err != nil {
		return nil, nil, err
	}
	block, err := scheme.newCipher(key)
	return block, iv, err
}

// decryptKey returns the private key in an EncryptedPrivateKeyInfo as PKCS#8, or errKeyPassword.
func (p *password) decryptKey(der []byte) ([]byte, error) {
	var key encryptedKey
	if err := unmarshal(der, &key); err != nil {
		return nil, err
	}
	plain, err := p.decrypt(key.Algorithm, key.Data)
	// If data was decrypted with a wrong password, it has valid padding in about one of 256 cases.
	// Then decrypt returns no error, but the data is no ASN.1 value.
	if errors.Is(err, errPassword) || err == nil && unmarshal(plain, new(asn1.RawValue)) != nil {
		return nil, errKeyPassword
	}
	return plain, err
}

// encrypt encrypts data for [password.decrypt], with the scheme that Java and OpenSSL use today:
// AES-256 with PBKDF2.
func (p *password) encrypt(plain []byte) (algorithm pkix.AlgorithmIdentifier, data []byte, err error) {
	salt, iv := make([]byte, 20), make([]byte, aes.BlockSize)
	rand.Read(salt) // never fails
	rand.Read(iv)
	key, err := pbkdf2.Key(sha256.New, p.text, salt, writtenIterations, 32)
	if err != nil {
		return algorithm, nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return algorithm, nil, err
	}
	padding := aes.BlockSize - len(plain)%aes.BlockSize
	data = append(slices.Clone(plain), bytes.Repeat([]byte{byte(padding)}, padding)...)
	cipher.NewCBCEncrypter(block, iv).CryptBlocks(data, data)
	derivation := pbkdf2Parameters{Salt: salt, Iterations: writtenIterations, HMAC: pkix.AlgorithmIdentifier{Algorithm: oidHMACSHA256, Parameters: asn1.NullRawValue}}
	parameters := pbes2Parameters{
		KeyDerivation: pkix.AlgorithmIdentifier{Algorithm: oidPBKDF2, Parameters: asn1.RawValue{FullBytes: marshal(derivation)}},
		Encryption:    pkix.AlgorithmIdentifier{Algorithm: oidAES256, Parameters: asn1.RawValue{FullBytes: marshal(iv)}},
	}
	return pkix.AlgorithmIdentifier{Algorithm: oidPBES2, Parameters: asn1.RawValue{FullBytes: marshal(parameters)}}, data, nil
}

// verifyMAC reports whether mac is the HMAC of data, as PKCS#12 computes it from the password.
func (p *password) verifyMAC(newHash func() hash.Hash, salt []byte, iterations int, data, mac []byte) (bool, error) {
	if err := p.countIterations(iterations); err != nil {
		return false, err
	}
	size := newHash().Size()
	if hmac.Equal(pkcs12MAC(newHash, derive(newHash, 3, p.bmpString(), salt, iterations, size), data), mac) {
		return true, nil
	}
	if p.text != "" {
		return false, nil
	}
	// For an empty password, some programs hash no bytes at all instead of the zero at the end.
	return hmac.Equal(pkcs12MAC(newHash, derive(newHash, 3, nil, salt, iterations, size), data), mac), nil
}

func pkcs12MAC(newHash func() hash.Hash, key, data []byte) []byte {
	mac := hmac.New(newHash, key)
	mac.Write(data)
	return mac.Sum(nil)
}

// derive returns size bytes from a password by the function of PKCS#12. The purpose is 1 for a key,
// 2 for an initialization vector and 3 for an HMAC.
func derive(newHash func() hash.Hash, purpose byte, secret, salt []byte, iterations, size int) []byte {
	h := newHash()
	length := h.BlockSize()
	head := make([]byte, length)
	for i := range head {
		head[i] = purpose
	}
	input := append(repeatToBlocks(salt, length), repeatToBlocks(secret, length)...)
	var out []byte
	for {
		h.Reset()
		h.Write(head)
		h.Write(input)
		digest := h.Sum(nil)
		for range iterations - 1 {
			h.Reset()
			h.Write(digest)
			digest = h.Sum(digest[:0])
		}
		if out = append(out, digest...); len(out) >= size {
			return out[:size]
		}
		// Add the repeated digest and 1 to each block of the input, as big-endian numbers.
		for start := 0; start < len(input); start += length {
			carry := 1
			for i := length - 1; i >= 0; i-- {
				carry += int(input[start+i]) + int(digest[i%len(digest)])
				input[start+i] = byte(carry)
				carry >>= 8
			}
		}
	}
}

// repeatToBlocks repeats b until it fills whole blocks of the given length. The last repetition may
// be cut off.
func repeatToBlocks(b []byte, length int) []byte {
	out := make([]byte, (len(b)+length-1)/length*length)
	for i := range out {
		out[i] = b[i%len(b)]
	}
	return out
}
