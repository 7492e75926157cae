package metadata

import "testing"

func TestThePreviewOfTheLastLevelHasEachGate(t *testing.T) {
	for g, row := range gates {
		if row.level <= MinLevel || row.level > MaxLevel || row.effect == "" {
			t.Errorf("gate %d is %+v; want a description, and a level above that of the previous release", g, row)
		}
	}
	if all, none := GateEffects(MinLevel, MaxLevel), GateEffects(MaxLevel, MaxLevel); len(all) != len(gates) || len(none) > 0 {
		t.Errorf("a finalize turns on %q, and a second one %q; want each gate once", all, none)
	}
}
