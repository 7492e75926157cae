package operate

import (
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/metadata"
)

// LevelFeature has the same value as the constant of the brokers, metadata.VersionFeature.
func TestLevelFeatureIsThatOfTheBrokers(t *testing.T) {
	if LevelFeature != metadata.VersionFeature {
		t.Errorf("LevelFeature is %s, want metadata.VersionFeature, which is %s", LevelFeature, metadata.VersionFeature)
	}
}

// A level can be finalized only if all brokers support it.
func TestTheOldestBrokerDecidesTheLevel(t *testing.T) {
	// supportsUpTo returns the response of a broker that supports the levels from 1 to maxLevel.
	// Level 1 is finalized.
	supportsUpTo := func(maxLevel int16) *kmsg.ApiVersionsResponse {
		a := kmsg.NewPtrApiVersionsResponse()
		a.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: LevelFeature, MinVersion: 1, MaxVersion: maxLevel}}
		a.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: LevelFeature, MinVersionLevel: 1, MaxVersionLevel: 1}}
		return a
	}
	mixed := newFeatures(map[int32]*kmsg.ApiVersionsResponse{1: supportsUpTo(2), 2: supportsUpTo(1), 3: supportsUpTo(2)})
	if f := mixed.Feature(LevelFeature); f.Max != 1 || f.Pending || !reflect.DeepEqual(mixed.Behind, []int32{2}) {
		t.Errorf("with an older broker 2: got %+v, behind %v; want a maximum of 1, nothing pending and broker 2 behind", f, mixed.Behind)
	}
	ready := newFeatures(map[int32]*kmsg.ApiVersionsResponse{1: supportsUpTo(2), 2: supportsUpTo(2)})
	if f := ready.Feature(LevelFeature); f.Max != 2 || !f.Pending || len(ready.Behind) != 0 {
		t.Errorf("with equal brokers: got %+v, behind %v; want a maximum of 2 that is pending, and no broker behind", f, ready.Behind)
	}
}

func TestAFinalizeSaysWhatItTurnsOn(t *testing.T) {
	for levels, want := range map[[2]int16]string{{7, 8}: "ordered queues", {5, 7}: "lists for the levels 6 to 7"} {
		if got := strings.Join(FinalizeResult{Was: levels[0], Level: levels[1]}.TurnsOn(), "; "); !strings.Contains(got, want) {
			t.Errorf("levels %v: got %q, want %q", levels, got, want)
		}
	}
}
