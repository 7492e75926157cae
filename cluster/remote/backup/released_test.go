package backup

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/cluster/tests/support/golden"
)

func TestReleasedMessagesAndNotesKeepTheirFields(t *testing.T) {
	golden.CheckJSON(t, []golden.Message{
		{Name: "request", Value: &request{}},
		{Name: "response", Value: &response{}},
		{Name: "client request", Value: &backupstatus.Request{}},
		{Name: "client response", Value: &backupstatus.Response{}},
		{Name: "status", Value: &backupstatus.Status{}},
		{Name: "metadata of a point", Value: &Content{}},
		{Name: "note of the committed point", Value: &committed{}},
		{Name: "note of the written point", Value: &written{}},
		{Name: "note of damage", Value: &backupstatus.Damage{}},
		{Name: "note of a restore", Value: &restoreNote{}},
		{Name: "note of a deleted topic", Value: &deletion{}},
		{Name: "note of a restored topic", Value: &topicRestore{}},
	}...)
}

func TestReleasedStepsAndNotesKeepTheirNames(t *testing.T) {
	for want, names := range map[string][]any{
		"[prepare ping hold release upload filled fill positions abort]": {
			stepPrepare, stepPing, stepHold, stepRelease, stepUpload, stepFilled, stepFill, stepPositions, stepAbort,
		},
		"[point written problem damage restore restored take-over tiering note note.1]": {
			pointKey, writtenKey, problemKey, damageKey, restoreKey, restoredKey, takeOverKey, tieringKey, noteKey, partKey(noteKey, 1),
		},
		"[-10 saving/ deleted/ topic/]": {int(notes.Type), savingPrefix, deletedPrefix, restorePrefix},
	} {
		if got := fmt.Sprint(names); got != want {
			t.Errorf("the names are %s, want %s", got, want)
		}
	}
}
