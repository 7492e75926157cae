package tlskeys

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// maxStoreBytes limits the size of a file or setting with keys. A list of all public authorities
// has 200 KiB.
const maxStoreBytes = 4 << 20

// errKeyPassword is returned if a password opens the store, but the password for a private key in
// it is wrong.
var errKeyPassword = errors.New("wrong password for the private key")

// errKeyKind is returned for a private key that package tls cannot use.
var errKeyKind = errors.New("its private key is corrupt, or of a kind that is not supported; TLS needs an RSA, ECDSA (P-256, P-384, P-521) or Ed25519 key")

// store is the content of a key store or trust store, from a file or a setting.
type store struct {
	kind    string // PEM, PKCS12 or JKS
	keys    []keyEntry
	trusted []*x509.Certificate
	leftOut []string // what the store has besides, and why it is not used
}

// keyEntry is a private key, with the certificates that may be in its chain. The key's own
// certificate should be one of them.
type keyEntry struct {
	decrypt      func() ([]byte, error) // decrypts the key, and returns it as PKCS#8
	certificates []*x509.Certificate
	own          *x509.Certificate // the certificate that the store assigns to the key; nil: none
}

// readStore reads a store of any kind. If keyPassword is "", the private keys are decrypted with
// storePassword. The text of an error is about the store, such as "it is damaged", and the caller
// puts the store's name before it.
func readStore(data []byte, storePassword, keyPassword string) (*store, error) {
	var out *store
	var err error
	data = textfile.Decode(data)
	kind := storeKind(data)
	switch kind {
	case "PEM":
		if keyPassword == "" {
			keyPassword = storePassword
		}
		out, err = readPEM(data, keyPassword)
	case "JKS":
		out, err = readJKS(data, storePassword, keyPassword)
	case "PKCS12":
		out, err = readPKCS12(data, storePassword, keyPassword)
	case "JCEKS":
		err = errors.New("it is a JCEKS store; turn it into PKCS12 with 'keytool -importkeystore -deststoretype pkcs12'")
	default:
		err = errors.New("it is no PEM, PKCS12 or JKS store")
	}
	if err != nil {
		return nil, err
	}
	out.kind = kind
	return out, nil
}

// storeKind returns the kind of store that the content in data looks like, or "" if it looks like
// none.
func storeKind(data []byte) string {
	switch {
	case len(data) >= 4 && binary.BigEndian.Uint32(data) == jksMagic:
		return "JKS"
	case len(data) >= 4 && binary.BigEndian.Uint32(data) == jceksMagic:
		return "JCEKS"
	case bytes.Contains(data, []byte(pemBegin)):
		return "PEM"
	case len(data) > 0 && data[0] == 0x30: // a sequence in ASN.1
		return "PKCS12"
	}
	return ""
}

// JoinPEM returns the content of two files in PEM as one text. Each file may be in UTF-16.
func JoinPEM(first, second []byte) []byte {
	return slices.Concat(textfile.Decode(first), []byte("\n"), textfile.Decode(second))
}

const (
	pemBegin = "-----BEGIN "
	// byteOrderMark is what editors of Windows put before a text. If files are joined, the mark can
	// also be in the middle.
	byteOrderMark = "\ufeff"
)

// readPEM reads keys and certificates. PEM does not say which certificate belongs to which key. So
// each key gets all certificates, and all are trusted if the file is a trust store.
func readPEM(data []byte, keyPassword string) (*store, error) {
	data = normalizePEM(bytes.ReplaceAll(data, []byte(byteOrderMark), nil))
	out := new(store)
	secret := password{text: keyPassword}
	blocks := 0
	for rest := data; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		blocks++
		switch block.Type {
		case "CERTIFICATE", "X509 CERTIFICATE":
			c, err := parseCertificate(block.Bytes)
			if err != nil {
				return nil, err
			}
			out.trusted = append(out.trusted, c)
		case "TRUSTED CERTIFICATE":
			switch c, isRejected, err := parseTrustedCertificate(block.Bytes); {
			case err != nil:
				return nil, err
			case isRejected:
				out.leftOut = append(out.leftOut, "the certificate "+DistinguishedName(c.RawSubject)+" is left out, since the file marks it as rejected, or trusts it only for other purposes than TLS")
			default:
				out.trusted = append(out.trusted, c)
			}
		case "PRIVATE KEY":
			out.keys = append(out.keys, keyEntry{decrypt: func() ([]byte, error) { return block.Bytes, nil }})
		case "ENCRYPTED PRIVATE KEY":
			out.keys = append(out.keys, keyEntry{decrypt: func() ([]byte, error) { return secret.decryptKey(block.Bytes) }})
		case "RSA PRIVATE KEY", "EC PRIVATE KEY":
			out.keys = append(out.keys, keyEntry{decrypt: func() ([]byte, error) { return convertKey(block) }})
		case "EC PARAMETERS", "DH PARAMETERS": // OpenSSL writes them beside keys
		default:
			out.leftOut = append(out.leftOut, fmt.Sprintf("a block of the type %.40q is left out; only certificates and private keys are read", block.Type))
		}
	}
	if begun := bytes.Count(data, []byte(pemBegin)); begun != blocks {
		return nil, fmt.Errorf("%d of its %d PEM blocks are corrupt or unfinished", begun-blocks, begun)
	}
	for i := range out.keys {
		out.keys[i].certificates = out.trusted
	}
	return out, nil
}

// convertKey returns a key in one of OpenSSL's older forms as PKCS#8.
func convertKey(block *pem.Block) ([]byte, error) {
	if block.Headers["DEK-Info"] != "" {
		return nil, errors.New("its key is encrypted in OpenSSL's old way; turn it into PKCS#8 with 'openssl pkcs8 -topk8'")
	}
	var key any
	var err error
	if block.Type == "RSA PRIVATE KEY" {
		key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
	} else {
		key, err = x509.ParseECPrivateKey(block.Bytes)
	}
	if err != nil {
		return nil, errors.New("its private key is corrupt")
	}
	return x509.MarshalPKCS8PrivateKey(key)
}

var pemBlock = regexp.MustCompile(`(-----BEGIN [^-]+-----)([^-]+)(-----END [^-]+-----)`)

// pemLines returns the PEM text in a setting, where line breaks may be written as \n.
func pemLines(text string) []byte { return []byte(strings.ReplaceAll(text, `\n`, "\n")) }

// normalizePEM puts each block on lines of its own, without blanks. Package pem finds no block that
// is indented or has other line ends. Blocks with headers stay as they are.
func normalizePEM(text []byte) []byte {
	return pemBlock.ReplaceAllFunc(text, func(block []byte) []byte {
		match := pemBlock.FindSubmatch(block)
		begin, data, end := match[1], match[2], match[3]
		return slices.Concat([]byte("\n"), begin, []byte("\n"), bytes.Join(bytes.Fields(data), []byte("\n")), []byte("\n"), end, []byte("\n"))
	})
}

// trustedCertificates returns the certificates that a trust store makes trusted. As in Java, these
// are the certificates that the store has without a key, and for each key the certificate that
// belongs to it.
func (s *store) trustedCertificates() []*x509.Certificate {
	out := slices.Clone(s.trusted)
	for _, k := range s.keys {
		if k.own != nil && !slices.ContainsFunc(out, k.own.Equal) {
			out = append(out, k.own)
		}
	}
	return out
}

// pair returns the key with its certificate chain, in order from the key's own certificate. The
// chain ends before the root certificate, since the other side must have that anyway.
func (k keyEntry) pair() (*tls.Certificate, error) {
	pkcs8, err := k.decrypt()
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParsePKCS8PrivateKey(pkcs8)
	if err != nil {
		return nil, errKeyKind
	}
	signer, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, errKeyKind
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	at := slices.IndexFunc(k.certificates, func(c *x509.Certificate) bool { return ok && public.Equal(c.PublicKey) })
	switch {
	case len(k.certificates) == 0:
		return nil, errors.New("it has a private key and no certificate")
	case at < 0:
		return nil, fmt.Errorf("its private key does not belong to its certificate (%s); give the key that the certificate was requested with", DistinguishedName(k.certificates[0].RawSubject))
	}
	leaf := k.certificates[at]
	if k.own != nil && public.Equal(k.own.PublicKey) { // a store may also have former certificates of the key
		leaf = k.own
	}
	out := &tls.Certificate{PrivateKey: signer, Leaf: leaf}
	for _, c := range chainOf(leaf, k.certificates) {
		out.Certificate = append(out.Certificate, c.Raw)
	}
	return out, nil
}
