package syntax

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/security/quota"
)

// QuotaKind is a kind of quota, with the flag that sets it.
type QuotaKind struct {
	Flag   string
	Key    string // of the quota in Kafka's protocol
	Usage  string // of the flag
	Parse  func(string) (float64, error)
	Format func(float64) string
}

var QuotaKinds = []QuotaKind{
	{"produce", quota.ProduceBytes, "`BYTES` per second that are written, such as 10MB", parseRate, formatRate},
	{"fetch", quota.FetchBytes, "`BYTES` per second that are read", parseRate, formatRate},
	{"requests", quota.RequestPercentage, "share of a broker's time, in `PERCENT` of one processor: 50%", parsePercent, formatPercent},
	{"topic-changes", quota.ControllerMutation, "`PARTITIONS` per second that are created or deleted", parseCount, FormatCount},
	{"connections", quota.ConnectionRate, "new `CONNECTIONS` per second, for an address", parseCount, FormatCount},
}

// CheckQuotaFlag returns an error if brokers do not have this kind of quota for the clients.
func CheckQuotaFlag(k QuotaKind, entity access.QuotaEntity) error {
	_, hasAddress := entity[access.QuotaAddress]
	if hasAddress != (k.Key == quota.ConnectionRate) {
		return fmt.Errorf("--%s does not go with these clients: an address has only the quota --connections, and users and client ids have only the others", k.Flag)
	}
	return nil
}

// parseRate parses a number of bytes a second, with or without a unit.
func parseRate(text string) (float64, error) {
	n, err := ParseBytes(text)
	return float64(n), err
}

// formatRate returns a number of bytes a second in a form that parseRate accepts, without rounding.
func formatRate(value float64) string {
	for _, unit := range []struct {
		name string
		size float64
	}{{"GB", 1e9}, {"MB", 1e6}, {"KB", 1e3}} {
		if value >= unit.size && math.Mod(value, unit.size/10) == 0 {
			return FormatCount(value/unit.size) + unit.name
		}
	}
	return FormatCount(value)
}

func parsePercent(text string) (float64, error) { return parseCount(strings.TrimSuffix(text, "%")) }

func formatPercent(value float64) string { return FormatCount(value) + "%" }

func parseCount(text string) (float64, error) {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || !(n > 0) || math.IsInf(n, 0) {
		return 0, fmt.Errorf("%q: want a number above 0", text)
	}
	return n, nil
}

func FormatCount(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }
