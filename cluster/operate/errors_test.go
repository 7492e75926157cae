package operate

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// An error keeps the broker's error code even if the broker sent a message with it. By this code a
// drain recognises a cluster that cannot cordon brokers.
func TestARefusalWithAMessageKeepsItsCode(t *testing.T) {
	err := WrapAnswer("set cordoned.log.dirs of broker 1", kerr.InvalidConfig, "no such setting")
	if !errors.Is(err, kerr.InvalidConfig) || err.Error() != "set cordoned.log.dirs of broker 1: INVALID_CONFIG: no such setting" {
		t.Errorf("got %v; want an error that wraps %v and has the broker's message", err, kerr.InvalidConfig)
	}
}

// The text of an error is one line that says what was tried. That also holds for timeouts, and for
// errors of several brokers.
func TestErrorsAreOneLine(t *testing.T) {
	var list []error
	for i := range 5 {
		list = append(list, Refuse("reassign t:%d: INVALID", i))
	}
	for _, c := range []struct {
		err  error
		want string
	}{
		{WrapError("list groups", fmt.Errorf("request: %w", context.DeadlineExceeded)), "list groups: the broker did not answer in time"},
		{WrapError("list groups", &kadm.ShardErrors{Errs: []kadm.ShardError{{Err: kerr.NotController}, {Err: kerr.InvalidConfig}}}), "list groups: " + kerr.NotController.Error()},
		{JoinErrors(list), "reassign t:0: INVALID; reassign t:1: INVALID; reassign t:2: INVALID; and 2 more like these"},
		{JoinErrors(list[:1]), "reassign t:0: INVALID"},
	} {
		if c.err.Error() != c.want {
			t.Errorf("got %q, want %q", c.err, c.want)
		}
	}
	if err := errors.Join(WrapError("list groups", nil), WrapAnswer("list groups", nil, "message"), JoinErrors(nil)); err != nil {
		t.Errorf("wrapping nil: got the error %v, want nil", err)
	}
}
