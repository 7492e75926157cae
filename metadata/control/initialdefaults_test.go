package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

// The protection stays through AlterConfigs at level 2, where release 0.2 reads it, and the
// finalize moves it out of the reach of requests.
func TestProtectionMovesAtTheFinalize(t *testing.T) {
	m := metadata.NewState().Image().With(featureRecord(metadata.VersionFeature, 2))
	m = m.With(Protect(m, "User:admin")...)
	records, refusal := ReplaceConfigs(m, allBrokers, []Setting{{Name: "log.retention.ms", Value: new("1")}})
	if m = m.With(records...); refusal != nil || m.Config(allBrokers)[ACLsSetting] != "enforced" || m.Config(allBrokers)[SuperUsersSetting] != "User:admin" {
		t.Fatalf("after AlterConfigs (%v) the defaults of all brokers are %v, want the protection among them", refusal, m.Config(allBrokers))
	}
	records, refusal = UpdateFeatures(m, 1, []FeatureUpdate{{Name: metadata.VersionFeature, Level: 3, Type: Upgrade}})
	if err := metadata.CheckLevel(m, records); refusal != nil || err != nil {
		t.Fatal(refusal, err)
	}
	if err := metadata.CheckLevel(m, records[1:]); err == nil {
		t.Error("the moved settings may be written at level 2, want them to need level 3")
	}
	m = m.With(records...)
	if users, _ := Founded(m, SuperUsersSetting); users != "User:admin" || len(m.Config(allBrokers)) != 1 {
		t.Errorf("after the finalize super.users is %q, and the defaults are %v; want User:admin, and only log.retention.ms", users, m.Config(allBrokers))
	}
}

func TestAFinalizeNeitherOpensNorClosesTheConsole(t *testing.T) {
	for levels, want := range map[[2]int16]string{{1, 2}: "", {1, 4}: "false", {2, 3}: "false", {2, 4}: "false", {3, 4}: ""} {
		m := metadata.NewState().Image().With(featureRecord(metadata.VersionFeature, levels[0]))
		records, refusal := UpdateFeatures(m, 1, []FeatureUpdate{{Name: metadata.VersionFeature, Level: levels[1], Type: Upgrade}})
		if err := metadata.CheckLevel(m, records); refusal != nil || err != nil {
			t.Fatal(refusal, err)
		}
		if got, _ := Founded(m.With(records...), ConsoleSetting); got != want {
			t.Errorf("after a finalize from level %d to %d, the cluster's default is %q, want %q", levels[0], levels[1], got, want)
		}
	}
}
