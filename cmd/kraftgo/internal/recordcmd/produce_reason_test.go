package recordcmd

import "testing"

func TestReleasedRefusalOfARecordWithoutKey(t *testing.T) {
	const released = "Compacted topic cannot accept message without key in topic partition t-0"
	if !lacksKey(released) || lacksKey("One or more records have been rejected") {
		t.Errorf("want lacksKey to be true for %q, and only for that", released)
	}
}
