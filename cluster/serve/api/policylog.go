package api

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// logViolations logs each topic that a response refuses with POLICY_VIOLATION, as a denial. Some
// clients, such as Terraform's provider, show only the code, and not the rule.
func (a *AuditLog) logViolations(r *listen.Request, response message.Response) {
	if a == nil || a.violations.log == nil {
		return
	}
	report := func(topic string, code wire.ErrorCode, rule *string) {
		if code != wire.ErrPolicyViolation || rule == nil {
			return
		}
		by := r.Caller()
		if a.violations.admit(denial{principal: by.Principal, host: by.Host, resource: auth.Resource{Type: auth.Topic, Name: topic}, key: r.Header.Key}) {
			a.violations.log.Info("refused by policy", append(authorDetails(by), "topic", topic, "request", message.Name(r.Header.Key), "rule", *rule)...)
		}
	}
	switch m := response.(type) {
	case *message.CreateTopicsResponse:
		for _, t := range m.Topics {
			report(t.Name, t.ErrorCode, t.ErrorMessage)
		}
	case *message.CreatePartitionsResponse:
		for _, t := range m.Results {
			report(t.Name, t.ErrorCode, t.ErrorMessage)
		}
	case *message.DeleteTopicsResponse:
		for _, t := range m.Topics {
			if t.Name != nil {
				report(*t.Name, t.ErrorCode, t.ErrorMessage)
			}
		}
	case *message.AlterConfigsResponse:
		for _, t := range m.Resources {
			report(t.ResourceName, t.ErrorCode, t.ErrorMessage)
		}
	case *message.IncrementalAlterConfigsResponse:
		for _, t := range m.Resources {
			report(t.ResourceName, t.ErrorCode, t.ErrorMessage)
		}
	case *message.AlterPartitionReassignmentsResponse:
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				report(t.Name, p.ErrorCode, p.ErrorMessage)
			}
		}
	}
}
