package access

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

// The operation and the resource of an ACL are printed in the words that 'kraftgo acl grant' and
// 'kraftgo acl revoke' take. Only the operation all is printed in other words: do everything with.
// The conversion to a metadata record and back does not change the ACL.
func TestACLsArePrintedAsSentences(t *testing.T) {
	for want, a := range map[string]ACL{
		"User:alice may read topic orders":                            {Principal: "User:alice", Operation: auth.Read, Type: auth.Topic, Name: "orders", Host: AnyHost},
		"User:* may not alter-configs topic orders* from 10.0.0.0/8":  {Principal: "User:*", Deny: true, Operation: auth.AlterConfigs, Type: auth.Topic, Name: "orders", Prefix: true, Host: "10.0.0.0/8"},
		"User:a may do everything with transactional-id x* --literal": {Principal: "User:a", Operation: auth.OpAll, Type: auth.TransactionalID, Name: "x*", Host: AnyHost},
		"User:a may read group *":                                     {Principal: "User:a", Operation: auth.Read, Type: auth.Group, Name: "*", Host: AnyHost},
		"User:a may describe cluster":                                 {Principal: "User:a", Operation: auth.Describe, Type: auth.Cluster, Name: "kafka-cluster", Host: AnyHost},
	} {
		if got := a.String(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if back := newACL(*a.record()); back != a {
			t.Errorf("%s: the conversion to a record and back returned %+v, want %+v", want, back, a)
		}
	}
}

// The decision follows the ACLs and the brokers' settings. If a setting that the brokers do not
// report could allow the operation, Doubt names the setting.
func TestAccessIsDecidedByACLsAndSettings(t *testing.T) {
	text := func(s string) *string { return &s }
	acls := []ACL{
		{Principal: "User:alice", Operation: auth.Write, Type: auth.Topic, Name: "ord", Prefix: true, Host: AnyHost},
		{Principal: "User:alice", Deny: true, Operation: auth.Write, Type: auth.Topic, Name: "orders", Host: "10.0.0.0/8"},
	}
	for _, c := range []struct {
		name, user, host, topic string             // host "": an address that no ACL names
		settings                map[string]*string // of the brokers; nil value: not reported
		wantAllowed             bool
		wantReason, wantDoubt   string // parts of the texts; wantDoubt "": no doubt
	}{
		{name: "allowed", user: "alice", topic: "orders", wantAllowed: true, wantReason: "may write topic ord*"},
		{name: "denied", user: "alice", host: "10.1.1.1", topic: "orders", wantReason: "may not write topic orders"},
		{name: "no match", user: "bob", topic: "orders", wantReason: "none of them allows the operation"},
		{name: "super user", user: "bob", topic: "orders", settings: map[string]*string{superUsersSetting: text("User:root;User:bob")}, wantAllowed: true, wantReason: "super user"},
		{name: "hidden super users", user: "bob", topic: "orders", settings: map[string]*string{superUsersSetting: nil}, wantReason: "none of them", wantDoubt: superUsersSetting},
		{name: "hidden super users do not matter", user: "alice", topic: "orders", settings: map[string]*string{superUsersSetting: nil}, wantAllowed: true, wantReason: "ord*"},
		{name: "no ACL", user: "alice", topic: "x", wantReason: "no ACL"},
		{name: "no ACL, open", user: "alice", topic: "x", settings: map[string]*string{allowIfNoACLSetting: text("true")}, wantAllowed: true, wantReason: allowIfNoACLSetting},
		{name: "no ACL, hidden setting", user: "alice", topic: "x", settings: map[string]*string{allowIfNoACLSetting: nil}, wantReason: "no ACL", wantDoubt: allowIfNoACLSetting},
		{name: "no ACL, two hidden settings", user: "alice", topic: "x", settings: map[string]*string{allowIfNoACLSetting: nil, superUsersSetting: nil}, wantReason: "no ACL", wantDoubt: allowIfNoACLSetting},
		{name: "not enforced", user: "bob", topic: "orders", settings: map[string]*string{aclsSetting: text("stored")}, wantReason: "none of them", wantDoubt: "do not enforce"},
	} {
		got, err := decideAccess(acls, c.settings, auth.Caller{Principal: auth.User(c.user), Host: c.host}, auth.Write, auth.Resource{Type: auth.Topic, Name: c.topic})
		if err != nil {
			t.Fatal(err)
		}
		if got.Allowed != c.wantAllowed || !strings.Contains(got.Reason, c.wantReason) || !strings.Contains(got.Doubt, c.wantDoubt) || c.wantDoubt == "" && got.Doubt != "" {
			t.Errorf("%s: got %+v; want allowed %v, a reason with %q and a doubt with %q (\"\": no doubt)", c.name, got, c.wantAllowed, c.wantReason, c.wantDoubt)
		}
	}
}

// If a client is not allowed to do an operation on the cluster, the error names the command that
// allows it.
func TestErrorsNameTheMissingRight(t *testing.T) {
	for _, reason := range []error{kerr.ClusterAuthorizationFailed, &kadm.AuthError{Err: kerr.ClusterAuthorizationFailed}} {
		err := wrapWithRight("list quotas", auth.DescribeConfigs, reason, "")
		if !errors.Is(err, kerr.ClusterAuthorizationFailed) || !strings.Contains(err.Error(), "'kraftgo acl grant USER describe-configs cluster'") {
			t.Errorf("got %v; want an error that names the command 'kraftgo acl grant USER describe-configs cluster'", err)
		}
	}
	if err := wrapWithRight("list quotas", auth.DescribeConfigs, nil, ""); err != nil {
		t.Errorf("for a request that did not fail: got the error %v, want nil", err)
	}
}
