package features

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

func TestACLsOfATopicAreNotFollowedAfterItsCutOver(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	settings := map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
	source, target := newMirrorSite(t, 1, settings), newMirrorSite(t, 1, settings)
	source.create("orders", 1)
	source.create("stock", 1)
	allow := func() *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:shop").AllowHosts("*").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
	}
	add := func(list ...*kadm.ACLBuilder) {
		for _, b := range list {
			_, err := source.admin.CreateACLs(source.ctx, b)
			source.check(err)
		}
	}
	remove := func(list ...*kadm.ACLBuilder) {
		for _, b := range list {
			_, err := source.admin.DeleteACLs(source.ctx, b)
			source.check(err)
		}
	}
	here := func() string {
		response, err := (&kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}).RequestWith(target.ctx, target.client)
		target.check(err)
		var list []string
		for _, r := range response.Resources {
			for _, a := range r.ACLs {
				list = append(list, fmt.Sprint(r.ResourceName, ":", a.PermissionType, ":", a.Operation))
			}
		}
		slices.Sort(list)
		return fmt.Sprint(list)
	}
	write := allow().Topics("orders").Operations(kadm.OpWrite)
	rights := []*kadm.ACLBuilder{allow().Topics("orders"), allow().Topics("ord").ResourcePatternType(kadm.ACLPatternPrefixed), allow().Groups("g"), allow().Topics("stock")}
	add(append(rights, write)...)
	target.mirror(source, mirrors.Options{ACLs: true})
	target.awaitText("orders:ALLOW:WRITE", here)
	remove(write)
	add(kadm.NewACLs().Deny("User:shop").DenyHosts("*").Operations(kadm.OpWrite).Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral))
	warnings := target.cutOver("orders").Warnings
	if text := fmt.Sprint(warnings); len(warnings) != 2 || !strings.Contains(text, "was removed here") || !strings.Contains(text, "was copied from the source") {
		t.Errorf("the cut-over warns %q, want the removed right and the DENY", warnings)
	}
	remove(rights...)
	target.awaitText("[g:ALLOW:READ ord:ALLOW:READ orders:ALLOW:READ orders:DENY:WRITE]", here)
	target.awaitText("2 listed", func() string { return fmt.Sprint(strings.Count(target.status(), "the source has removed"), " listed") })
}
