package configcmd

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestSettingsTakeUnits(t *testing.T) {
	t.Parallel()
	const refused = "refused"
	for given, want := range map[string]string{
		"retention.ms=7d": "604800000", "retention.ms=1h30m": "5400000", "retention.ms= 1.5 s ": "1500", "retention.ms=-1": "-1", "retention.ms=100": "100",
		"log.retention.hours=2w": "336", "offsets.retention.minutes=1d": "1440", "retention.bytes=10GB": "10000000000", "segment.bytes=1GiB": "1073741824",
		"leader.replication.throttled.rate=50MB": "50000000", "log.cleaner.io.max.bytes.per.second=1e9": "1e9", "max.connection.creation.rate=5m": "5m",
		"cleanup.policy=7d": "7d", "retention.ms=99999999999999999999d": "8639999999999999999913600000",
		"retention.ms=6M": refused, "retention.ms=1GB": refused, "retention.bytes=7d": refused, "log.retention.hours=30m": refused, "retention.ms=1y": refused,
	} {
		name, value, _ := strings.Cut(given, "=")
		if got, err := config.WithoutUnit(name, value); err == nil && got != want || (err != nil) != (want == refused) {
			t.Errorf("%s gives %q, %v; want %s", given, got, err, want)
		}
	}
}

func FuzzWithoutUnit(f *testing.F) {
	f.Add("1h 30.5m")
	f.Fuzz(func(t *testing.T, value string) {
		if got, err := config.WithoutUnit("retention.ms", value); err == nil && got != value && strings.Trim(got, "0123456789") != "" {
			t.Errorf("%q gives %q, want the value itself or a number", value, got)
		}
	})
}
