package failures

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
)

// allow replaces the rights of the site's clients on the cluster.
func (s *noteSite) allow(operations ...auth.Operation) {
	s.Helper()
	s.check(s.parts().Controller().Change(s.ctx, func(m *metadata.Image) (records []metadata.Record) {
		for _, r := range m.Records() {
			if acl, ok := r.(*metadata.ACL); ok {
				records = append(records, &metadata.RemoveACL{ACL: *acl})
			}
		}
		for _, op := range operations {
			records = append(records, &metadata.ACL{
				ResourceType: int8(auth.Cluster), ResourceName: auth.ClusterResource.Name, PatternType: metadata.PatternLiteral,
				Principal: "User:ANONYMOUS", Host: "*", Operation: int8(op), Permission: auth.PermissionAllow,
			})
		}
		return records
	}))
	s.node.AwaitMetadata()
}

// setAt is set at a certain broker.
func (s *noteSite) setAt(broker int32, name, value string, validateOnly bool) error {
	s.Helper()
	request := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	response, err := request.RequestWith(s.ctx, s.kafka.Broker(int(broker)))
	s.check(err)
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

func TestReportAndRepairNeedTheirRightsAlsoThroughAnotherBroker(t *testing.T) {
	t.Parallel()
	s := newNoteSite(t, map[string]string{"cluster.acls": "enforced", "super.users": "User:admin"})
	other := s.node.Join(nil)
	n := note{metadata.ResourceBackup, "", "damage"}
	for _, broker := range []int32{s.node.Broker(), other.Broker()} {
		s.write(n, garbage)
		s.allow(auth.Describe)
		if problems, err := s.reported(); len(problems) > 0 || err != nil {
			t.Fatalf("without describe-configs the health has %+v and %v, want no note", problems, err)
		}
		s.allow(auth.Describe, auth.DescribeConfigs)
		setting, value := s.step(n)

		for _, only := range []auth.Operation{auth.Alter, auth.AlterConfigs} {
			s.allow(only)
			if err := s.setAt(broker, setting, value, false); !errors.Is(err, kerr.ClusterAuthorizationFailed) {
				t.Fatalf("with only %v broker %d answers %v, want a denial", only, broker, err)
			}
		}
		s.allow(auth.Alter, auth.AlterConfigs)
		s.check(s.setAt(broker, setting, value, true))
		s.want(n, garbage)
		s.check(s.setAt(broker, setting, value, false))
		s.want(n, "")
	}
}
