package operate

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// MirrorOf returns the mirror because of which a topic is not writable, or "".
func (c *Client) MirrorOf(ctx context.Context, topic string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, slowResponseTimeout)
	defer cancel()
	list, err := c.Mirrors(ctx)
	for _, m := range list {
		if slices.ContainsFunc(m.TopicStates, func(t MirrorTopic) bool { return t.Topic == topic && !t.State.IsWritable() }) {
			return m.Name, nil
		}
	}
	return "", err
}

// ExplainRefusedWrite returns an error that names the mirror, if that is why a write to a topic has
// failed with err. The broker's response names it too, but the client library drops that message.
func (c *Client) ExplainRefusedWrite(ctx context.Context, topic string, err error) error {
	if !errors.Is(err, kerr.InvalidRecord) {
		return err
	}
	mirror, lookupErr := c.MirrorOf(ctx, topic)
	if mirror != "" {
		return refuseMirrored(topic, mirror)
	}
	if errors.Is(lookupErr, kerr.ClusterAuthorizationFailed) {
		return refuse("%w A topic that a mirror copies refuses all records, and a compacted one those without a key", err)
	}
	return err
}

// CheckWritable returns the error of [Client.ExplainRefusedWrite] if a mirror keeps a topic. It returns nil if
// this client may not read the topic's settings.
func (c *Client) CheckWritable(ctx context.Context, topic string) error {
	if mirror := c.reportedMirror(ctx, topic); mirror != "" {
		return refuseMirrored(topic, mirror)
	}
	return nil
}

func refuseMirrored(topic, mirror string) error {
	return refuse("topic %s is a read-only copy that mirror %s keeps. Write to its source, or make it writable with 'kraftgo mirror cutover %s'", topic, mirror, escape.Argument(mirror))
}
