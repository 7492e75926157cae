package health

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestHealthWarnsOfABrokerWithoutTheRequiredClaims(t *testing.T) {
	for claims, want := range map[string]int{"": 0, "hd=a.example": 1} {
		var h Health
		// Broker 2 is of a release without the setting.
		h.assessSettings(&operate.Survey{ProtectiveSettings: map[int32]map[string]string{1: {config.RequiredClaims: claims}, 2: {}}})
		if len(h.Notes) != want || want > 0 && !strings.HasSuffix(h.Notes[0].Text, config.RequiredClaims) {
			t.Errorf("with the claims %q at one broker: got the notes %v, want %d", claims, h.Notes, want)
		}
	}
}
