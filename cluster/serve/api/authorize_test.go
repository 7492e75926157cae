package api

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Each row of the table of handlers names at least one permission that its requests can need, or
// says that the handler is open to every client.
func TestEveryHandlerNamesItsPermissionsOrIsOpen(t *testing.T) {
	for _, h := range handlers {
		if h.isOpen != (len(h.needs) == 0) {
			t.Errorf("%s: names %d permissions, and isOpen is %v; want either permissions or isOpen", message.Name(h.key), len(h.needs), h.isOpen)
		}
		if h.clusterOperation != 0 {
			refuseOnCluster(message.NewRequest(h.key)) // panics if there is no response for this request
		}
	}
}

// A handler panics in tests if it checks a permission that its row does not name.
func TestAnUndeclaredPermissionPanics(t *testing.T) {
	mustBeDeclared(message.KeyFetch, need{auth.Read, auth.Topic})
	defer func() {
		if recover() == nil {
			t.Error("no panic; want one, since the row of Fetch does not name WRITE on a topic")
		}
	}()
	mustBeDeclared(message.KeyFetch, need{auth.Write, auth.Topic})
}

// imageWith returns metadata with the given records.
func imageWith(t *testing.T, records ...metadata.Record) *metadata.Image {
	t.Helper()
	s := metadata.NewState()
	if _, err := s.Apply(1, 1, metadata.Command{Term: 1, Records: append([]metadata.Record{&metadata.Cluster{ID: "c"}}, records...)}); err != nil {
		t.Fatal(err)
	}
	return s.Image()
}

// NewAuthorizer returns an error if no client could change the enforced ACLs, or if a super user is
// not a principal. The node then does not start. If the settings do not ask for an authorizer,
// there is none.
func TestNewAuthorizer(t *testing.T) {
	// clusterACL returns an ACL of alice for the cluster.
	clusterACL := func(op auth.Operation, permission int8) *metadata.ACL {
		return &metadata.ACL{
			ResourceType: int8(auth.Cluster), ResourceName: auth.ClusterResource.Name, PatternType: metadata.PatternLiteral,
			Principal: "User:alice", Host: "*", Operation: int8(op), Permission: permission,
		}
	}
	for name, c := range map[string]struct {
		settings       map[string]string
		records        []metadata.Record
		wantAuthorizer bool
		wantErr        string // a part of the error; "": none
	}{
		"authorizer is off":                                                {settings: map[string]string{"super.users": "User:a"}},
		"ACLs are only stored":                                             {settings: map[string]string{"cluster.acls": "stored"}},
		"no client may change ACLs":                                        {settings: map[string]string{"cluster.acls": "enforced"}, wantErr: "--set super.users=User:NAME"},
		"Kafka's setting, no client may change ACLs":                       {settings: map[string]string{"authorizer.class.name": config.StandardAuthorizer}, wantErr: "super.users"},
		"Kafka's setting, ACLs are only stored":                            {settings: map[string]string{"authorizer.class.name": config.StandardAuthorizer, "cluster.acls": "stored"}},
		"without ACLs all clients are allowed":                             {settings: map[string]string{"authorizer.class.name": config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true"}, wantAuthorizer: true},
		"without ACLs all clients are allowed, but the cluster has an ACL": {settings: map[string]string{"cluster.acls": "enforced", "allow.everyone.if.no.acl.found": "true"}, records: []metadata.Record{clusterACL(auth.Describe, auth.PermissionAllow)}, wantErr: "super.users"},
		"a super user":                                                     {settings: map[string]string{"cluster.acls": "enforced", "super.users": "User:a"}, wantAuthorizer: true},
		"one super user is not a principal":                                {settings: map[string]string{"cluster.acls": "enforced", "super.users": "User:a;bob"}, wantErr: "bob"},
		"an ACL to alter the cluster":                                      {settings: map[string]string{"cluster.acls": "enforced"}, records: []metadata.Record{clusterACL(auth.Alter, auth.PermissionAllow)}, wantAuthorizer: true},
		"an ACL for all operations":                                        {settings: map[string]string{"cluster.acls": "enforced"}, records: []metadata.Record{clusterACL(auth.OpAll, auth.PermissionAllow)}, wantAuthorizer: true},
		"an ACL that denies":                                               {settings: map[string]string{"cluster.acls": "enforced"}, records: []metadata.Record{clusterACL(auth.Alter, auth.PermissionDeny)}, wantErr: "super.users"},
		"an ACL to describe only":                                          {settings: map[string]string{"cluster.acls": "enforced"}, records: []metadata.Record{clusterACL(auth.Describe, auth.PermissionAllow)}, wantErr: "super.users"},
	} {
		a, err := NewAuthorizer(control.Settings{Static: c.settings}, imageWith(t, c.records...), &AuditLog{})
		if (a != nil) != c.wantAuthorizer || (err != nil) != (c.wantErr != "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%s: has an authorizer: %v, error %v; want %v, and an error with %q (\"\": no error)", name, a != nil, err, c.wantAuthorizer, c.wantErr)
		}
	}
}
