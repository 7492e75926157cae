package operate

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file deals with topics that ACLs hide from the client.

// AllTopics returns the metadata of all topics that the client may see. The client library's cache also has a topic
// that was just asked for by name and refused, and would report that refusal for the whole list.
func (c *Client) AllTopics(ctx context.Context) (kadm.Metadata, error) {
	m, err := c.Admin.Metadata(ctx)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return c.Admin.Metadata(kadm.WithAuthorizedOps(ctx)) // passes the cache by
	}
	return m, err
}

// HiddenTopics returns the topics that are in log directories, and that this client is not allowed
// to describe. If a client requests all topics, brokers leave these out, and report no error for
// them.
func (c *Client) HiddenTopics(ctx context.Context, visible kadm.TopicDetails, dirs []LogDir) ([]string, error) {
	var unknown []string // topics that are hidden, or were created or deleted just now
	for _, d := range dirs {
		for _, name := range d.Topics {
			if _, ok := visible[name]; !ok {
				unknown = append(unknown, name)
			}
		}
	}
	if len(unknown) == 0 {
		return nil, nil
	}
	slices.Sort(unknown)
	unknown = slices.Compact(unknown)
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = false
	for _, name := range unknown {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = kmsg.StringPtr(name)
		request.Topics = append(request.Topics, topic)
	}
	response, err := RequestAnyBroker(ctx, func(ctx context.Context) (*kmsg.MetadataResponse, error) {
		return new(*request).RequestWith(ctx, c.Kafka)
	})
	if err != nil {
		return nil, WrapError("look up topics", err)
	}
	var hidden []string
	for _, t := range response.Topics {
		if t.Topic != nil && t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			hidden = append(hidden, *t.Topic)
		}
	}
	slices.Sort(hidden)
	return hidden, nil
}

// CheckNothingHidden returns an error if a broker may hold replicas that this client cannot see. The broker would
// look empty, and their records could be lost with it.
func (c *Client) CheckNothingHidden(ctx context.Context, brokers []*Broker, id int32) error {
	m, err := c.AllTopics(ctx)
	if err != nil {
		return WrapError("list topics", err)
	}
	dirs := c.LogDirsOf(ctx, slices.DeleteFunc(slices.Clone(brokers), func(b *Broker) bool { return b.ID != id }))
	if len(dirs) == 0 || slices.ContainsFunc(dirs, func(d LogDir) bool { return d.Err != nil }) {
		// The broker does not say what it holds, so the client must see whatever it could hold. A name that no
		// topic has is refused unless the client may describe all topics.
		dirs = append(c.LogDirsOf(ctx, slices.DeleteFunc(slices.Clone(brokers), func(b *Broker) bool { return b.ID == id })), LogDir{Topics: []string{rand.Text()}})
	}
	hidden, err := c.HiddenTopics(ctx, m.Topics, dirs)
	if len(hidden) == 0 {
		return err
	}
	return Refuse("broker %d may hold replicas that this user cannot see: %w", id, &AdvisedError{&CodeWithText{kerr.TopicAuthorizationFailed,
		`it may not describe all topics. A super user allows it with 'kraftgo acl grant USER describe topic "*"'`}})
}
