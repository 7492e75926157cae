package tlskeys

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
)

// The structures of PKCS#12 (RFC 7292).
type (
	pfx struct {
		Version  int
		AuthSafe contentInfo
		MAC      macData `asn1:"optional"`
	}
	contentInfo struct {
		Type    asn1.ObjectIdentifier
		Content asn1.RawValue `asn1:"tag:0,explicit,optional"`
	}
	macData struct {
		MAC        digestInfo
		Salt       []byte
		Iterations int `asn1:"optional,default:1"`
	}
	digestInfo struct {
		Algorithm pkix.AlgorithmIdentifier
		Digest    []byte
	}
	encryptedData struct {
		Version int
		Content encryptedContent
	}
	encryptedContent struct {
		Type      asn1.ObjectIdentifier
		Algorithm pkix.AlgorithmIdentifier
		Data      asn1.RawValue `asn1:"tag:0,optional"` // an octet string
	}
	safeBag struct {
		Type       asn1.ObjectIdentifier
		Value      asn1.RawValue  `asn1:"tag:0,explicit"`
		Attributes []bagAttribute `asn1:"set,optional"`
	}
	bagAttribute struct {
		Type  asn1.ObjectIdentifier
		Value asn1.RawValue `asn1:"set"`
	}
	certificateBag struct {
		Type asn1.ObjectIdentifier
		Data []byte `asn1:"tag:0,explicit"`
	}
)

var (
	oidData           = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidEncryptedData  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 6}
	oidKeyBag         = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 1}
	oidShroudedKeyBag = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}
	oidCertificateBag = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 3}
	oidX509           = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 22, 1}
	oidLocalKeyID     = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 21}
	oidFriendlyName   = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 20}
	oidAnyUsage       = asn1.ObjectIdentifier{2, 5, 29, 37, 0}
	// oidJavaTrusted marks the certificates that Java trusts.
	oidJavaTrusted = asn1.ObjectIdentifier{2, 16, 840, 1, 113894, 746875, 1, 1}
)

// readPKCS12 reads a PKCS12 store. Private keys are decrypted with keyPassword. If keyPassword is
// "" or does not open a key, storePassword is used for this key.
func readPKCS12(der []byte, storePassword, keyPassword string) (*store, error) {
	var file pfx
	if err := unmarshalBER(der, &file); err != nil {
		if _, certificateErr := x509.ParseCertificate(der); certificateErr == nil {
			return nil, errors.New("it is a single certificate in DER; turn it into PEM with 'openssl x509 -inform der'")
		}
		return nil, err
	}
	var content []byte
	if !file.AuthSafe.Type.Equal(oidData) {
		return nil, errors.New("it is signed instead of protected by a password, which is not supported")
	}
	if err := unmarshal(file.AuthSafe.Content.Bytes, &content); err != nil {
		return nil, err
	}
	r := &pkcs12Reader{storePassword: password{text: storePassword}, keyPassword: password{text: keyPassword}, ids: map[*x509.Certificate]string{}}
	macErr := r.checkMAC(&file.MAC, content)
	if macErr != nil && storePassword != "" {
		return nil, macErr
	}
	err := r.readParts(content)
	// As in Java, a trust store needs no password if its certificates are not encrypted.
	if macErr != nil && (err != nil || len(r.keys) > 0) {
		return nil, macErr
	}
	if err != nil {
		return nil, err
	}
	return r.finish(), nil
}

// pkcs12Reader collects what the parts of a PKCS12 store have.
type pkcs12Reader struct {
	storePassword, keyPassword password
	out                        store
	certificates               []*x509.Certificate
	trusted                    []*x509.Certificate // those with Java's mark
	keys                       []pkcs12Key
	ids                        map[*x509.Certificate]string // the local key ID of each certificate; see keyID
}

type pkcs12Key struct {
	id      string                 // the local key ID; see keyID
	decrypt func() ([]byte, error) // see keyEntry
}

func (r *pkcs12Reader) checkMAC(mac *macData, content []byte) error {
	algorithm := mac.MAC.Algorithm.Algorithm
	if len(algorithm) == 0 {
		return nil // a store without a password
	}
	newHash := hashes[algorithm.String()]
	if newHash == nil {
		return fmt.Errorf("its checksum %s is not supported; %s", algorithm, howToConvert)
	}
	ok, err := r.storePassword.verifyMAC(newHash, mac.Salt, mac.Iterations, content, mac.MAC.Digest)
	if err == nil && !ok {
		err = errPassword
	}
	return err
}

func (r *pkcs12Reader) readParts(content []byte) error {
	var parts []contentInfo
	if err := unmarshalBER(content, &parts); err != nil {
		return err
	}
	for _, part := range parts {
		if err := r.readPart(part); err != nil {
			return err
		}
	}
	return nil
}

// readPart reads one part of the store. A part is a list of bags, and may be encrypted.
func (r *pkcs12Reader) readPart(part contentInfo) error {
	var plain []byte
	switch {
	case part.Type.Equal(oidData):
		if err := unmarshal(part.Content.Bytes, &plain); err != nil {
			return err
		}
	case part.Type.Equal(oidEncryptedData):
		var data encryptedData
		err := unmarshal(part.Content.Bytes, &data)
		var encrypted []byte
		if err == nil {
			encrypted, err = implicitOctets(data.Content.Data)
		}
		if err == nil {
			plain, err = r.storePassword.decrypt(data.Content.Algorithm, encrypted)
		}
		if err != nil {
			return err
		}
	default:
		return fmt.Errorf("it has content of type %s, which is not supported", part.Type)
	}
	var bags []safeBag
	if err := unmarshalBER(plain, &bags); err != nil {
		return err
	}
	for i := range bags {
		if err := r.readBag(&bags[i]); err != nil {
			return err
		}
	}
	return nil
}

// readBag reads a bag, which has one key or certificate.
func (r *pkcs12Reader) readBag(bag *safeBag) error {
	switch {
	case bag.Type.Equal(oidKeyBag):
		r.keys = append(r.keys, pkcs12Key{bag.keyID(), func() ([]byte, error) { return bag.Value.Bytes, nil }})
	case bag.Type.Equal(oidShroudedKeyBag):
		r.keys = append(r.keys, pkcs12Key{bag.keyID(), func() ([]byte, error) { return r.decryptKey(bag.Value.Bytes) }})
	case bag.Type.Equal(oidCertificateBag):
		var data certificateBag
		if err := unmarshal(bag.Value.Bytes, &data); err != nil {
			return err
		}
		if !data.Type.Equal(oidX509) {
			return nil
		}
		c, err := parseCertificate(data.Data)
		if err != nil {
			return err
		}
		r.certificates = append(r.certificates, c)
		r.ids[c] = bag.keyID()
		for _, a := range bag.Attributes {
			if a.Type.Equal(oidJavaTrusted) {
				r.trusted = append(r.trusted, c)
			}
		}
	}
	return nil // TLS has no use for bags of other types, such as revocation lists and secrets
}

// keyID returns the bag's local key ID, or "" if there is none. A key and its certificate have the
// same ID.
func (b *safeBag) keyID() string {
	for _, a := range b.Attributes {
		if a.Type.Equal(oidLocalKeyID) {
			return string(a.Value.Bytes)
		}
	}
	return ""
}

// decryptKey decrypts a private key with the password for keys. If there is no such password, or if
// it does not open the key, decryptKey uses the store's password.
func (r *pkcs12Reader) decryptKey(der []byte) ([]byte, error) {
	if r.keyPassword.text != "" {
		if key, err := r.keyPassword.decryptKey(der); err == nil {
			return key, nil
		}
	}
	return r.storePassword.decryptKey(der)
}

// finish assigns certificates to keys, decides which certificates are trusted, and returns the
// store.
func (r *pkcs12Reader) finish() *store {
	for _, key := range r.keys {
		entry := keyEntry{decrypt: key.decrypt, certificates: r.certificates}
		for _, c := range r.certificates {
			if key.id != "" && r.ids[c] == key.id {
				entry.own = c
			}
		}
		r.out.keys = append(r.out.keys, entry)
	}
	r.out.trusted = r.trusted
	if len(r.keys) == 0 && len(r.trusted) == 0 {
		// OpenSSL does not write Java's mark. But a file without keys can only be a trust store.
		r.out.trusted = r.certificates
	}
	return &r.out
}

// writePKCS12 returns a store with a key, its certificate and the authority's certificate. The
// authority's certificate has Java's mark, so that the store is a trust store too.
func writePKCS12(name string, pkcs8 []byte, own, authority *x509.Certificate, storePassword string) ([]byte, error) {
	secret := password{text: storePassword}
	var key encryptedKey
	var err error
	if key.Algorithm, key.Data, err = secret.encrypt(pkcs8); err != nil {
		return nil, err
	}
	id := newAttribute(oidLocalKeyID, marshal(own.SerialNumber.Bytes()))
	certificates := marshal([]safeBag{
		newBag(oidCertificateBag, marshal(certificateBag{oidX509, own.Raw}), newName(name), id),
		newBag(oidCertificateBag, marshal(certificateBag{oidX509, authority.Raw}), newName("ca"), newAttribute(oidJavaTrusted, marshal(oidAnyUsage))),
	})
	data := encryptedData{Content: encryptedContent{Type: oidData, Data: asn1.RawValue{Class: asn1.ClassContextSpecific}}}
	if data.Content.Algorithm, data.Content.Data.Bytes, err = secret.encrypt(certificates); err != nil {
		return nil, err
	}
	content := marshal([]contentInfo{
		{oidEncryptedData, explicit(marshal(data))},
		{oidData, explicit(marshal(marshal([]safeBag{newBag(oidShroudedKeyBag, marshal(key), newName(name), id)})))},
	})
	mac := macData{Salt: make([]byte, 20), Iterations: writtenIterations}
	rand.Read(mac.Salt) // never fails
	mac.MAC.Algorithm = pkix.AlgorithmIdentifier{Algorithm: oidSHA256, Parameters: asn1.NullRawValue}
	mac.MAC.Digest = pkcs12MAC(sha256.New, derive(sha256.New, 3, secret.bmpString(), mac.Salt, mac.Iterations, sha256.Size), content)
	return marshal(pfx{Version: 3, AuthSafe: contentInfo{oidData, explicit(marshal(content))}, MAC: mac}), nil
}

// explicit returns a value wrapped in the explicit tag 0 of ASN.1.
func explicit(der []byte) asn1.RawValue {
	return asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: der}
}

func newBag(kind asn1.ObjectIdentifier, value []byte, attributes ...bagAttribute) safeBag {
	return safeBag{kind, explicit(value), attributes}
}

func newAttribute(kind asn1.ObjectIdentifier, value []byte) bagAttribute {
	return bagAttribute{kind, asn1.RawValue{Tag: asn1.TagSet, IsCompound: true, Bytes: value}}
}

// newName returns the attribute that Java uses as the alias of an entry.
func newName(name string) bagAttribute {
	return newAttribute(oidFriendlyName, marshal(asn1.RawValue{Tag: asn1.TagBMPString, Bytes: utf16Bytes(name)}))
}
