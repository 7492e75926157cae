package health

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// DeletionRefusals returns the errors with which the topic policy would refuse to delete topics, by name. A topic
// whose settings the client may not describe is missing, also if it is protected.
func DeletionRefusals(ctx context.Context, c *operate.Client, topics ...string) (map[string]error, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{config.DeletionRefusal},
		})
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return nil, operate.WrapError("ask for the topic policy", err)
	}
	refusals := map[string]error{}
	for _, r := range response.Resources {
		if why, ok := operate.ValuesOf(r)[config.DeletionRefusal]; ok {
			refusals[r.ResourceName] = operate.WrapAnswer("delete topic "+r.ResourceName, kerr.PolicyViolation, why)
		}
	}
	return refusals, nil
}

// assessPolicy adds the first warning of a broker about its topic policy. Any of them can become the controller.
func (h *Health) assessPolicy(s *operate.Survey) {
	for _, id := range slices.Sorted(maps.Keys(s.ProtectiveSettings)) {
		if why := s.ProtectiveSettings[id][config.PolicyWarning]; why != "" {
			h.Notes = append(h.Notes, operate.Problem{Kind: operate.TopicPolicyDoubtful, Severity: operate.Warning, Broker: operate.NoBroker,
				Text: "the topic policy may not work as intended", Why: escape.Line(why),
				Next: "compare the policy with the brokers' defaults and the feature level: see 'kraftgo manual policies'"})
			return
		}
	}
}
