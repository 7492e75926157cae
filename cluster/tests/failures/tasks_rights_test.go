package failures

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

func TestRightsDecideWhatTheHealthShowsOfADuty(t *testing.T) {
	t.Parallel()
	for denied, want := range map[kadm.ACLOperation]string{
		kadm.OpDescribe:        "tiering keeps failing on broker 1",
		kadm.OpDescribeConfigs: "'kraftgo acl grant USER describe-configs cluster' allows it",
	} {
		s := newDutySite(t, hooks.Hooks{}, map[string]string{
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true",
		})
		s.board.Start(t.Context(), background.Tiering, "").Report("salaries-0", errors.New("refused"))
		s.awaitProblem(operate.DutyFailing, "salaries-0: refused")
		for _, acl := range []*kadm.ACLBuilder{
			kadm.NewACLs().Allow("User:ANONYMOUS").Operations(kadm.OpAll),
			kadm.NewACLs().Deny("User:ANONYMOUS").Operations(denied),
		} {
			_, err := s.admin.CreateACLs(t.Context(), acl.Clusters().ResourcePatternType(kadm.ACLPatternLiteral))
			s.check(err)
		}
		nodetest.AwaitNoProblem(t, "the health lacks the partition, and has: "+want, func() string {
			h, err := health.Get(t.Context(), s.Client)
			text := fmt.Sprint(h, err)
			if !strings.Contains(text, want) || strings.Contains(text, "salaries") || h.Healthy() != (denied == kadm.OpDescribeConfigs) {
				return text
			}
			return ""
		})
	}
}
