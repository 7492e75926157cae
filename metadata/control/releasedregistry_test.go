package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

// The notes are spelled out as release 0.4 writes them.
func TestReleasedNotesOfTheRegistryAreRead(t *testing.T) {
	m := metadata.NewState().Image()
	for name, value := range map[string]string{"listen": "true", "reserved": "1000040", "skipped": "1000020"} {
		m = m.With(&metadata.ConfigRecord{Resource: metadata.Resource{Type: -11}, Name: name, Value: &value})
	}
	if highest, skipped := ReservedSchemaIDs(m); highest != 1000040 || skipped != 1000020 || !WantsRegistry(m) {
		t.Errorf("got the ids %d and %d, and a listener: %t; want 1000040, 1000020 and true", highest, skipped, WantsRegistry(m))
	}
}
