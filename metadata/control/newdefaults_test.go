package control

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

func TestAFinalizeAdoptsOnlyHarmlessDefaults(t *testing.T) {
	m := metadata.NewState().Image().With(withLevel(metadata.MinLevel)...)
	records, refusal := UpdateFeatures(m, 1, []FeatureUpdate{{Name: metadata.VersionFeature, Level: metadata.GateAdoptedDefaults.Level(), Type: Upgrade}})
	if err := metadata.CheckLevel(m, records); refusal != nil || err != nil {
		t.Fatal(refusal, err)
	}
	m = m.With(records...)
	const want = "map[cluster.slow.aside.enable:true default.replication.factor:3 min.insync.two.of.three:true mirror.cutover.strict:true]"
	if got := fmt.Sprint(m.Config(wholeCluster)); got != want || len(m.Config(registryNotes)) > 0 {
		t.Errorf("the cluster has the defaults %s and %v, want only %s", got, m.Config(registryNotes), want)
	}

	three := &metadata.PartitionInfo{Replicas: []wire.BrokerID{1, 2, 3}}
	for _, id := range three.Replicas {
		m = m.With(&metadata.RegisterBroker{Broker: id, Directory: wire.UUID{byte(id)}})
	}
	explicit := Settings{Static: map[string]string{MinInSyncSetting: "1", ReplicasSetting: "2"}}
	if got := fmt.Sprint(Settings{}.MinInSync(m, "t", three), explicit.MinInSync(m, "t", three), explicit.Int(m, ReplicasSetting)); got != "2 1 2" {
		t.Errorf("the default minimum, an explicit one and an explicit replication factor are %s, want 2 1 2", got)
	}
}
