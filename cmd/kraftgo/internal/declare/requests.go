package declare

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
)

// This file has the request of each step.

var errNoAnswer = errors.New("the broker's response is incomplete")

const brokerTimeoutMillis = int32(operate.RequestTimeout / 1e6)

// canValidate reports whether brokers can check the changes of a step without making them.
func canValidate(s step) bool { return s <= setQuotas || s == removeQuotas || s == deleteTopics }

// request sends changes of one step, and returns the result of each.
func (c *Client) request(ctx context.Context, batch []*Change, validateOnly bool) ([]error, error) {
	switch batch[0].step {
	case createTopics, createSchedules:
		return c.createTopics(ctx, batch, validateOnly)
	case alterTopics, resumeSchedules, alterGroups:
		return c.alterSettings(ctx, batch, validateOnly)
	case addPartitions:
		return c.addPartitions(ctx, batch, validateOnly)
	case setQuotas, removeQuotas:
		return c.alterQuotas(ctx, batch, validateOnly)
	case setSchemaLevels, registerSchemas, deleteSubjects:
		return []error{c.changeRegistry(ctx, batch[0])}, nil // such a batch has one change
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	switch batch[0].step {
	case deleteTopics:
		return c.deleteTopics(ctx, batch, validateOnly)
	case closeCluster, addDenies, addAllows, removeAllows, removeDenies:
		return make([]error, len(batch)), c.alterACLs(ctx, batch)
	}
	return c.alterUsers(ctx, batch), nil
}

func nameOf(c *Change) string { return c.Name }

// inOrder returns the answers, which are by key, in the order of the batch.
func inOrder(batch []*Change, key func(*Change) string, answers map[string]error) []error {
	out := make([]error, len(batch))
	for i, change := range batch {
		var ok bool
		if out[i], ok = answers[key(change)]; !ok {
			out[i] = operate.WrapError(change.Action+" "+change.subject(), errNoAnswer)
		}
	}
	return out
}

func (c *Client) createTopics(ctx context.Context, batch []*Change, validateOnly bool) ([]error, error) {
	request := &kmsg.CreateTopicsRequest{TimeoutMillis: brokerTimeoutMillis, ValidateOnly: validateOnly}
	for _, change := range batch {
		t := kmsg.CreateTopicsRequestTopic{Topic: change.Name, NumPartitions: int32(cmp.Or(change.topic.partitions.n, -1)), ReplicationFactor: int16(cmp.Or(change.topic.replicas.n, -1))}
		for _, s := range change.settingsToSend(validateOnly) {
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: s.name, Value: &s.value})
		}
		request.Topics = append(request.Topics, t)
	}
	response, err := send[*kmsg.CreateTopicsResponse](ctx, c.kafka, "create topics", request)
	if err != nil {
		return nil, err
	}
	answers := map[string]error{}
	for _, t := range response.Topics {
		answers[t.Topic] = answerError("create topic "+t.Topic, t.ErrorCode, t.ErrorMessage)
	}
	return inOrder(batch, nameOf, answers), nil
}

func (c *Client) alterSettings(ctx context.Context, batch []*Change, validateOnly bool) ([]error, error) {
	request := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly}
	for _, change := range batch {
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: resourceOfScope[scopeOf(change)], ResourceName: change.Name}
		for _, s := range change.settingsToSend(validateOnly) {
			entry := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: s.name, Op: kmsg.IncrementalAlterConfigOpSet, Value: &s.value}
			if s.isUnset {
				entry.Op, entry.Value = kmsg.IncrementalAlterConfigOpDelete, nil
			}
			r.Configs = append(r.Configs, entry)
		}
		request.Resources = append(request.Resources, r)
	}
	response, err := send[*kmsg.IncrementalAlterConfigsResponse](ctx, c.kafka, "change settings", request)
	if err != nil {
		return nil, err
	}
	answers := map[string]error{}
	for _, r := range response.Resources {
		resource := operate.Resource{Type: r.ResourceType, Name: r.ResourceName}
		answers[r.ResourceName] = answerError("change the settings of "+resource.String(), r.ErrorCode, r.ErrorMessage)
	}
	return inOrder(batch, nameOf, answers), nil
}

func (c *Client) addPartitions(ctx context.Context, batch []*Change, validateOnly bool) ([]error, error) {
	request := &kmsg.CreatePartitionsRequest{TimeoutMillis: brokerTimeoutMillis, ValidateOnly: validateOnly}
	for _, change := range batch {
		request.Topics = append(request.Topics, kmsg.CreatePartitionsRequestTopic{Topic: change.Name, Count: int32(change.topic.partitions.n)})
	}
	response, err := send[*kmsg.CreatePartitionsResponse](ctx, c.kafka, "add partitions", request)
	if err != nil {
		return nil, err
	}
	answers := map[string]error{}
	for _, t := range response.Topics {
		answers[t.Topic] = answerError("add partitions to topic "+t.Topic, t.ErrorCode, t.ErrorMessage)
	}
	return inOrder(batch, nameOf, answers), nil
}

func (c *Client) alterQuotas(ctx context.Context, batch []*Change, validateOnly bool) ([]error, error) {
	request := &kmsg.AlterClientQuotasRequest{ValidateOnly: validateOnly}
	for _, change := range batch {
		var entry kmsg.AlterClientQuotasRequestEntry
		for _, part := range slices.Sorted(maps.Keys(change.quotas.Entity)) {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part, Name: change.quotas.Entity[part]})
		}
		for _, key := range slices.Sorted(maps.Keys(change.quotas.Values)) {
			entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: change.quotas.Values[key], Remove: change.step == removeQuotas})
		}
		request.Entries = append(request.Entries, entry)
	}
	response, err := send[*kmsg.AlterClientQuotasResponse](ctx, c.kafka, "change quotas", request)
	if err != nil {
		return nil, err
	}
	answers := map[string]error{}
	for _, e := range response.Entries {
		entity := access.QuotaEntity{}
		for _, part := range e.Entity {
			entity[part.Type] = part.Name
		}
		answers[entityID(entity)] = answerError("change the quotas of "+entity.String(), e.ErrorCode, e.ErrorMessage)
	}
	return inOrder(batch, func(c *Change) string { return entityID(c.quotas.Entity) }, answers), nil
}

func (c *Client) deleteTopics(ctx context.Context, batch []*Change, validateOnly bool) ([]error, error) {
	var names []string
	for _, change := range batch {
		names = append(names, change.Name)
	}
	if validateOnly {
		refusals, err := health.DeletionRefusals(ctx, c.cluster, names...)
		results := make([]error, len(names))
		for i, name := range names {
			results[i] = refusals[name]
		}
		return results, err
	}
	answers, err := c.cluster.DeleteTopics(ctx, names...)
	for name, answer := range answers {
		if errors.Is(answer, kerr.UnknownTopicOrPartition) {
			answers[name] = nil
		}
	}
	return inOrder(batch, nameOf, answers), err
}

func (c *Client) alterACLs(ctx context.Context, batch []*Change) error {
	var list []access.ACL
	for _, change := range batch {
		list = append(list, change.acl)
	}
	if batch[0].Action == actionCreate {
		return access.AddACLs(ctx, c.cluster, list...)
	}
	_, err := access.RemoveACLs(ctx, c.cluster, list...)
	return err
}

// alterUsers sends a request for the first credential of each user, and then one for the second. The protocol
// allows only one change of a user in a request.
func (c *Client) alterUsers(ctx context.Context, batch []*Change) []error {
	results := make([]error, len(batch))
	for round := 0; ; round++ {
		var changes []access.PasswordChange
		var indexes []int // of their users in batch
		for i, change := range batch {
			if round < len(change.credentials) && results[i] == nil {
				changes = append(changes, access.PasswordChange{User: change.Name, Password: change.password, Credential: change.credentials[round], IsRemoval: change.step == removePasswords})
				indexes = append(indexes, i)
			}
		}
		if len(changes) == 0 {
			return results
		}
		for i, err := range access.ChangePasswords(ctx, c.cluster, changes...) {
			results[indexes[i]] = err
		}
	}
}
