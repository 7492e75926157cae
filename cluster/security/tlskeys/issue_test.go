package tlskeys

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"
)

// A node with a corrupt authority would start, and issue certificates that no client accepts.
func TestNoFlippedBitChangesAnAuthority(t *testing.T) {
	a, err := NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	key, err := a.KeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	file := append(key, a.CertificatePEM()...)
	if _, err := ReadAuthority(file, nil); err != nil {
		t.Fatal(err)
	}
	for at := range file {
		flipped := bytes.Clone(file)
		flipped[at] ^= 1 << (at % 3) // higher bits mostly leave the alphabet of base64
		got, err := ReadAuthority(flipped, nil)
		if err != nil {
			continue
		}
		if gotKey, _ := got.KeyPEM(); !bytes.Equal(gotKey, key) || !bytes.Equal(got.certificate.Leaf.RawTBSCertificate, a.certificate.Leaf.RawTBSCertificate) {
			t.Errorf("with a flipped bit in byte %d, the file is read as another authority", at)
		}
	}
}

// An operator's intermediate CA has not signed itself, and may have a name like ours.
func TestAnIntermediateAuthorityIsNotCorrupt(t *testing.T) {
	a, err := NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	root, err := NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	key, err := a.KeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	ours := a.certificate.Leaf
	for name, rootKeyID := range map[string][]byte{authorityName + "production": nil, ours.Subject.CommonName: {1}} {
		template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: ours.NotBefore, NotAfter: ours.NotAfter, BasicConstraintsValid: true, IsCA: true}
		parent := &x509.Certificate{Subject: pkix.Name{CommonName: "Example Root"}, SubjectKeyId: rootKeyID}
		der, err := x509.CreateCertificate(rand.Reader, template, parent, ours.PublicKey, root.certificate.PrivateKey)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := ReadAuthority(certificatePEM(&x509.Certificate{Raw: der}), key); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
