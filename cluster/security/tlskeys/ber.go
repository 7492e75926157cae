package tlskeys

import (
	"encoding/asn1"
	"errors"
)

// PKCS12 files are in BER, and package asn1 reads only DER. NSS and Bouncy Castle use what BER has
// in addition: indefinite lengths, lengths in more bytes than needed, and octet strings in pieces.

// maxBERDepth limits the nesting of values. A PKCS12 file needs about ten levels.
const maxBERDepth = 32

var errBER = errors.New("it is corrupt: its ASN.1 is cut off or malformed")

// unmarshalBER is like unmarshal for a value in BER. As Java does, it ignores data after the value.
func unmarshalBER(ber []byte, value any) error {
	v, _, err := readBER(ber, 0)
	if err != nil {
		return err
	}
	return unmarshal(marshal(v), value)
}

// readBER reads the first value in ber. The result has its content in DER.
func readBER(ber []byte, depth int) (v asn1.RawValue, rest []byte, err error) {
	v, length, rest, err := readBERHeader(ber)
	isIndefinite := length < 0
	if err != nil || depth > maxBERDepth || isIndefinite && !v.IsCompound {
		return v, nil, errBER
	}
	content := rest
	if !isIndefinite {
		content, rest = rest[:length], rest[length:]
	}
	if !v.IsCompound {
		v.Bytes = content
		return v, rest, nil
	}
	isInPieces := v.Class == asn1.ClassUniversal && v.Tag == asn1.TagOctetString
	v.IsCompound = !isInPieces
	for isIndefinite || len(content) > 0 {
		if isIndefinite && len(content) >= 2 && content[0] == 0 && content[1] == 0 {
			return v, content[2:], nil
		}
		var part asn1.RawValue
		if part, content, err = readBER(content, depth+1); err != nil {
			return v, nil, err
		}
		if isInPieces {
			v.Bytes = append(v.Bytes, part.Bytes...)
		} else {
			v.Bytes = append(v.Bytes, marshal(part)...)
		}
	}
	return v, rest, nil
}

// readBERHeader reads a tag and a length. The length is -1 if it is indefinite, and otherwise at
// most that of rest.
func readBERHeader(ber []byte) (v asn1.RawValue, length int, rest []byte, err error) {
	const longTag = 0x1f // PKCS12 has no tags above 30
	if len(ber) < 2 || ber[0]&longTag == longTag {
		return v, 0, nil, errBER
	}
	v = asn1.RawValue{Class: int(ber[0] >> 6), IsCompound: ber[0]&0x20 != 0, Tag: int(ber[0] & longTag)}
	length, rest = int(ber[1]), ber[2:]
	if length == 0x80 {
		return v, -1, rest, nil
	}
	if digits := length - 0x80; digits > 0 {
		for length = 0; digits > 0; digits-- {
			if length >= len(rest) {
				return v, 0, nil, errBER
			}
			length, rest = length<<8|int(rest[0]), rest[1:]
		}
	}
	if length > len(rest) {
		return v, 0, nil, errBER
	}
	return v, length, rest, nil
}

// implicitOctets returns the bytes of an octet string with an implicit tag. Without the tag of its
// type, readBER cannot know that it has to join the pieces.
func implicitOctets(v asn1.RawValue) ([]byte, error) {
	v, _, err := readBER(marshal(asn1.RawValue{Tag: asn1.TagOctetString, IsCompound: v.IsCompound, Bytes: v.Bytes}), 0)
	return v.Bytes, err
}
