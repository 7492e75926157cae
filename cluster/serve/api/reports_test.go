package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire/message"
)

func TestReportsNameClientsOnlyToThoseWhoMayListThem(t *testing.T) {
	const name = "secret"
	b := newTestBroker(t)
	b.Bounds = bounds.NewLedger(bounds.Options{
		Measure: func() bounds.Bytes { return bounds.Bytes{} }, Settings: func() bounds.Settings { return bounds.Settings{} }, Now: time.Now,
	})
	b.Bounds.Count(bounds.Groups, bounds.Client{User: name, Address: name}, 1)
	b.Reports = map[*problems.Report]func() any{
		problems.Memory.Report: func() any { return b.Bounds.Statuses() },
		problems.Connections.Report: func() any {
			return measure.Connections{Uses: []measure.ConnectionUse{{Address: name, User: name}}, Waiting: &measure.Crowd{Address: name, User: name}}
		},
	}
	b.Sessions.SetMaxSessions(1)
	b.Sessions.Open(replica.SessionFetch{Owner: replica.SessionOwner{User: name, Address: name}})
	b.enforceACLs()
	for _, c := range []struct {
		granted auth.Operation
		want    int
	}{{auth.DescribeConfigs, 0}, {auth.Describe, 8}} {
		b.change(&metadata.ACL{
			ResourceType: int8(auth.Cluster), ResourceName: auth.ClusterResource.Name, PatternType: metadata.PatternLiteral,
			Principal: "User:*", Host: "*", Operation: int8(c.granted), Permission: auth.PermissionAllow,
		})
		q := &message.DescribeConfigsRequest{Resources: []message.DescribeConfigsRequestResource{{
			ResourceType: int8(metadata.ResourceBroker), ResourceName: fmt.Sprint(testBrokerID),
			ConfigurationKeys: []string{bounds.StatusSetting, measure.ConnectionsSetting},
		}}}
		reports := b.call(q, 4).(*message.DescribeConfigsResponse).Results[0].Configs
		if len(reports) != 2 {
			t.Fatalf("with %v: got %+v, want both reports", c.granted, reports)
		}
		if got := strings.Count(*reports[0].Value+*reports[1].Value, name); got != c.want {
			t.Errorf("with %v: the reports have %d users and addresses, want %d", c.granted, got, c.want)
		}
	}
}
