package tlskeys

import (
	"bytes"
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
