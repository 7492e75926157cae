package format

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
)

// checksumField is the last field of a file that EncodeJSON has written. It covers the values of all others,
// and not their spacing or order. Older releases ignore it, and drop it when they write the file.
const checksumField = "checksum"

// EncodeJSON returns the content of a file for a struct that has at least one field in JSON.
func EncodeJSON(v any) ([]byte, error) {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return nil, err
	}
	_, sum, err := jsonChecksums(b)
	return fmt.Appendf(bytes.TrimSuffix(b, []byte("\n}")), ",\n  %q: %q\n}\n", checksumField, sum), err
}

// ParseJSON verifies a file and decodes it into v. It accepts a file without a checksum. If the
// checksum is wrong, v is unchanged.
func ParseJSON(b []byte, v any) error {
	stored, sum, err := jsonChecksums(b)
	if err != nil {
		return err
	}
	if stored != nil && stored != sum {
		return fmt.Errorf("%w; if you have edited the file, remove its field %q", ErrChecksum, checksumField)
	}
	return json.Unmarshal(b, v)
}

// jsonChecksums returns the value of checksumField in an object, or nil, and the value that it should have.
func jsonChecksums(b []byte) (stored any, sum string, err error) {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(b))
	decoder.UseNumber()
	if err := decoder.Decode(&fields); err != nil {
		return nil, "", err
	}
	stored = fields[checksumField]
	delete(fields, checksumField)
	canonical, err := json.Marshal(fields)
	return stored, fmt.Sprintf("%08x", crc32.Checksum(canonical, castagnoli)), err
}
