package tests

import (
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestRemovingTheTieringSettingDoesNotPromiseThatTheTierStays(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Ends(t, 0, "", "topic create events")
	sh.Ends(t, 0, "", "config unset topic events remote.storage.enable", "or loses its tiered records")
}
