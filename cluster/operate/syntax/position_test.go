package syntax

import (
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// ParsePosition reads offsets and times in all forms. A number that is probably not in milliseconds
// is an error, unless timestamp: stands before it.
func TestParsePosition(t *testing.T) {
	now := time.UnixMilli(1_700_000_000_000).In(time.FixedZone("", 2*3600))
	for _, c := range []struct {
		text string
		want operate.Position
	}{
		{"start", operate.Position{Kind: operate.AtStart}},
		{"earliest", operate.Position{Kind: operate.AtStart}},
		{"end", operate.Position{Kind: operate.AtEnd}},
		{"offset:0", operate.Position{Kind: operate.AtOffset, Value: 0}},
		{"offset:12", operate.Position{Kind: operate.AtOffset, Value: 12}},
		{"1700000000123", operate.Position{Kind: operate.AtTime, Value: 1700000000123}},
		{"0", operate.Position{Kind: operate.AtTime}},
		{"946684800000", operate.Position{Kind: operate.AtTime, Value: 946684800000}},
		{"timestamp:20261231100000", operate.Position{Kind: operate.AtTime, Value: 20261231100000}},
		{"1969-12-31T23:59:59.999Z", operate.Position{Kind: operate.AtTime}},
		{"timestamp:5", operate.Position{Kind: operate.AtTime, Value: 5}},
		{"2023-11-14T22:13:20Z", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000}},
		{"2023-11-14T23:13:20.5+01:00", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_500}},
		{"2023-11-14 22:13:20Z", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000}},
		{"2023-11-14T22:13:20+0000", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000}},
		{"2023-11-14 23:13:20.5+01", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_500}},
		{"2023-11-14 16:43:20,5 -0530", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_500}},
		{"2023-11-14 23:13:20 +0100 CET", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000}},
		{"2023-11-14 22:13 UTC", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000 - 20_000}},
		{"2023-11-14t22:13:20z", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000}},
		{"timestamp:1700000000", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000}},
		{"2023-11-15", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000 - 800_000}}, // in the user's time zone
		{"2023-11-15T00:13", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000 - 20_000}},
		{"2023-11-15 00:13:20", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000}},
		{"-10m", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000 - 600_000}},
		{"-2d", operate.Position{Kind: operate.AtTime, Value: 1_700_000_000_000 - 2*86_400_000}},
	} {
		got, err := ParsePosition(c.text, now)
		if err != nil || got != c.want {
			t.Errorf("%s: got the position %+v and the error %v, want %+v", c.text, got, err, c.want)
		}
	}
	for _, text := range []string{"", "offset:", "offset:-1", "offset:x", "-5", "10m", "--10m", "yesterday", "2023-13-14", "2023-11-14 22:13:20 IST", "2023-11-14 22:13:20+1", "2023-11-14 25:13Z", "1700000000", "1700000000000000", "1700000000000000000"} {
		if got, err := ParsePosition(text, now); err == nil {
			t.Errorf("%q was read as the position %+v, want an error", text, got)
		}
	}
}

func TestABareNumberThatIsNoPlausibleTimeIsRefused(t *testing.T) {
	for _, text := range []string{"1", "1500", "20261231", "2026123110", "50000000000", "202612311000", "261231100000", "20261231100000", "20261231100000000"} {
		got, err := ParsePosition(text, time.Now())
		if err == nil || !strings.Contains(err.Error(), "offset:"+text) || !strings.Contains(err.Error(), "timestamp:"+text) {
			t.Errorf("%s: got %+v and the error %v, want an error that names offset:N and timestamp:N", text, got, err)
		}
	}
}
