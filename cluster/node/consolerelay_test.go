package node

import (
	"errors"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

func TestNoRequestIsRelayedBeforeTheUpgradeIsFinalized(t *testing.T) {
	_, err := consoleDialer{image: metadata.NewState().Image}.dialPeer(t.Context(), 2)
	if tooLow, ok := errors.AsType[*metadata.LevelTooLowError](err); !ok || tooLow.Needs != 5 {
		t.Errorf("got the error %v, want that level 5 is needed", err)
	}
}
