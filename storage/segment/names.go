package segment

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
)

// These are the suffixes of the names of a segment's files.
const (
	LogSuffix       = ".log"
	IndexSuffix     = ".index"
	TimeIndexSuffix = ".timeindex"
	TxnIndexSuffix  = ".txnindex"
	TxnSumSuffix    = ".txncrc"
)

var (
	// IndexSuffixes has the suffixes of the files that can be rebuilt from a segment's batches.
	IndexSuffixes = []string{IndexSuffix, TimeIndexSuffix, TxnIndexSuffix, TxnSumSuffix}
	// Suffixes has the suffixes of all files that a segment can have.
	Suffixes = append([]string{LogSuffix}, IndexSuffixes...)
)

// Path returns the path of the files of the segment that starts at the offset `base`, without
// suffix.
func Path(dir string, base wire.Offset) string { return fmt.Sprintf("%s/%020d", dir, base) }

// ParseName splits a name like "00000000000000001000.log" into the base offset and the suffix. ok
// is false for names of another form.
func ParseName(name string) (base wire.Offset, suffix string, ok bool) {
	i := strings.IndexByte(name, '.')
	if i != 20 {
		return 0, "", false
	}
	n, err := strconv.ParseInt(name[:i], 10, 64)
	return wire.Offset(n), name[i:], err == nil && n >= 0
}
