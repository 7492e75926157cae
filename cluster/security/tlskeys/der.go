package tlskeys

import (
	"encoding/asn1"
	"errors"
	"fmt"
)

// unmarshal decodes the ASN.1 value in der, and stores the result in the variable that the
// parameter value points to. It returns an error if der has more data after the ASN.1 value.
func unmarshal(der []byte, value any) error {
	rest, err := asn1.Unmarshal(der, value)
	if err == nil && len(rest) > 0 {
		err = errors.New("there is data after its end")
	}
	if err != nil {
		return fmt.Errorf("it is corrupt: %w", err)
	}
	return nil
}

// marshal returns a value of this package in ASN.1.
func marshal(value any) []byte {
	der, err := asn1.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("%T does not encode: %v", value, err))
	}
	return der
}
