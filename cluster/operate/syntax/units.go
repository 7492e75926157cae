package syntax

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// ParseBytes reads a number of bytes in a flag: 500, 50MB, 1.5 GB, 10Gi. It accepts what
// operate.FormatBytes returns.
func ParseBytes(text string) (int64, error) {
	word := strings.ToLower(strings.ReplaceAll(text, " ", ""))
	number := strings.TrimRightFunc(word, unicode.IsLetter)
	factor := float64(config.BytesPerUnit(cmp.Or(word[len(number):], "b")))
	n, err := strconv.ParseFloat(number, 64)
	if err != nil || factor == 0 || n <= 0 || n*factor > math.MaxInt64/2 {
		return 0, fmt.Errorf("%q is no number of bytes: want such as 500000 or 50MB", text)
	}
	return int64(math.Round(n * factor)), nil
}
