package mirror

import (
	"context"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
)

// A source leaves the topics that a user may not describe out of its list, without an error. It refuses only a
// request that names them, also if they do not exist.

// deniedTopics returns the topics that a mirror names, and that the source hides from its user.
func (s *source) deniedTopics(ctx context.Context, d *definition, listed sourceTopics) ([]string, error) {
	names, _ := d.topicChoice().spelledIn(d.Topics)
	return s.deniedAmong(ctx, slices.DeleteFunc(names, func(name string) bool { return listed[name] != nil }))
}

func (s *source) deniedAmong(ctx context.Context, names []string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}
	found, err := s.topics(ctx, names)
	return slices.DeleteFunc(names, func(name string) bool {
		return found[name] == nil || found[name].code != wire.ErrTopicAuthorizationFailed
	}), err
}

// findHiddenTopics asks for a topic that nobody has. If the source refuses that, it may have topics that it does not list.
func (s *source) findHiddenTopics(ctx context.Context, d *definition) ([]mirrors.Omitted, error) {
	if _, isAll := d.topicChoice().spelledIn(d.Topics); isAll {
		return nil, nil
	}
	if denied, err := s.deniedAmong(ctx, []string{"kraftgo-mirror-probe"}); len(denied) == 0 {
		return nil, err
	}
	return []mirrors.Omitted{{Kind: "topic", Reason: "the mirror's user lacks Describe on some or all topics, so the source may have some that it does not list, and that are not copied; " +
		"grant Read on all topics, or name those that matter with --topics 'a|b'"}}, nil
}
