package moves

import (
	"errors"
	"testing"
)

func TestARemainingCordonIsReportedInOneLine(t *testing.T) {
	err := &CordonRemainsError{Broker: 3, Err: errors.New("it failed.")}
	if want := "it failed. The broker stays cordoned: 'kraftgo node uncordon 3' ends that"; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}
