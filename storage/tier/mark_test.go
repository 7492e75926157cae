package tier_test

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/logcopy"
)

func (k *checkpointStore) keepMark(m storage.TierMark) error {
	k.Tier = m
	return nil
}

func TestALogKnowsOfItsLostTierUntilItHasItBack(t *testing.T) {
	w := newWorld(t, 3)
	for deadline := wait.NewDeadline(t); w.log.LocalStart() == 0 || w.log.Size() == 0; {
		deadline.Check("the local log starts at %d and has %d bytes, want both above 0", w.log.LocalStart(), w.log.Size())
		w.moveToTier()
		w.append()
		w.upload()
	}
	lost := w.log.Tiers().Remote()
	end := logcopy.Position{Offset: lost.End, LastEpoch: w.log.EpochAt(lost.End - 1)}
	must(w.log.Checkpoint())
	must(0, w.files.Remove("/log/"+format.TierFile))
	must(0, w.files.Remove("/log/"+format.TierCopyFile))
	for range 2 { // an election alone does not give the tier up
		w.log.Abandon()
		log, report, err := storage.Open(storage.Config{FS: w.files, Dir: "/log", Kept: w.keeper.Kept, Keeper: w.keeper, KeepTierMark: w.keeper.keepMark}, options)
		w.log = must(log, err)
		must(0, log.Accept())
		if start, isLost := log.Tiers().Lost(); report.Suspect == "" || !isLost || start != lost.Start {
			t.Fatalf("the log is suspect for %q, and has lost a tier from %d: %t; want both, from %d", report.Suspect, start, isLost, lost.Start)
		}
	}
	if _, err := (storage.Source{Log: w.log}).Seed(); err == nil {
		t.Error("the log can be copied without its tier")
	}
	must(0, w.log.Tiers().Regain(lost.Start, end, lost.Place))
	w.log.Abandon()
	w.open(w.files, w.keeper.Kept)
	got, _ := w.committed(w.log, 0)
	if want, _ := w.committed(w.twin, 0); !slices.Equal(got, want) {
		t.Errorf("the log has the committed batches\n%v, want\n%v", got, want)
	}
}
