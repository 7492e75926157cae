package calls

import (
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
)

// A relayed request ends with the principal of the caller, and with how the caller has logged in.
func TestRelayedRequestsHaveTheirCaller(t *testing.T) {
	want := relayRequest{
		id: metadata.RequestID{1, 2}, clientAddress: "10.0.0.1:4711", frame: []byte("request"),
		caller: auth.Caller{Principal: auth.User("alice"), Listener: "SASL", Mechanism: "PLAIN", UsesDelegationToken: true},
	}
	message := want.encode()
	if got, err := decodeRelay(message); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, error %v; want %+v", got, err, want)
	}
	if _, err := decodeRelay(message[:len(message)-1]); err == nil {
		t.Error("a message without its last byte was decoded; want an error")
	}
}

// An empty list of groups differs from none: it forbids delegation tokens.
func TestRelayedRequestsHaveTheGroupsOfTheirCaller(t *testing.T) {
	for _, groups := range []*auth.Groups{auth.UnknownGroups(), auth.NewGroups(), auth.NewGroups("a", "b,c")} {
		want := relayRequest{frame: []byte("request"), caller: auth.Caller{Principal: auth.User("alice"), Groups: groups}}
		if got, err := decodeRelay(want.encode()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decoded %+v, error %v; want the groups %q", got, err, groups.Names())
		}
	}
	message := relayRequest{caller: auth.Caller{Groups: auth.NewGroups("a", "b")}, frame: []byte("request")}.encode()
	if got, err := decodeRelay(message[:len(message)-2]); err == nil {
		t.Errorf("a message without its last group has the groups %q; want an error", got.caller.Groups.Names())
	}
}
