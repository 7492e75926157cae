package mirrors

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// OfTopic returns the mirror because of which a topic is not writable, or "".
func OfTopic(ctx context.Context, c *operate.Client, topic string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.SlowResponseTimeout)
	defer cancel()
	list, err := List(ctx, c)
	for _, m := range list {
		if slices.ContainsFunc(m.TopicStates, func(t Topic) bool { return t.Topic == topic && !t.State.IsWritable() }) {
			return m.Name, nil
		}
	}
	return "", err
}

// ExplainRefusedWrite returns an error that names the mirror, if that is why a write to a topic has
// failed with err. The broker's response names it too, but the client library drops that message.
func ExplainRefusedWrite(ctx context.Context, c *operate.Client, topic string, err error) error {
	if !errors.Is(err, kerr.InvalidRecord) {
		return err
	}
	mirror, lookupErr := OfTopic(ctx, c, topic)
	if mirror != "" {
		return refuseMirrored(topic, mirror)
	}
	if errors.Is(lookupErr, kerr.ClusterAuthorizationFailed) {
		return operate.Refuse("%w A topic that a mirror copies refuses all records, and a compacted one those without a key", err)
	}
	return err
}

// CheckWritable returns the error of [ExplainRefusedWrite] if a mirror keeps a topic. It returns nil if
// this client may not read the topic's settings.
func CheckWritable(ctx context.Context, c *operate.Client, topic string) error {
	if mirror := c.ReportedMirror(ctx, topic); mirror != "" {
		return refuseMirrored(topic, mirror)
	}
	return nil
}

func refuseMirrored(topic, mirror string) error {
	return operate.Refuse("topic %s is a read-only copy that mirror %s keeps. Write to its source, or make it writable with 'kraftgo mirror cutover %s'", topic, mirror, escape.Argument(mirror))
}
