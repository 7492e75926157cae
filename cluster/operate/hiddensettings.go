package operate

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// AllSettings is [Client.Settings] with the defaults of those settings of a topic or group that Apache
// Kafka does not have. Brokers report some of these only while they are set, so that Kafka's tools do
// not copy them to other clusters.
func (c *Client) AllSettings(ctx context.Context, r Resource, names ...string) ([]Setting, error) {
	out, err := c.reportedSettings(ctx, r, names)
	if err != nil {
		return nil, err
	}
	hidden := slices.DeleteFunc(slices.Clone(config.All(settingScopes[r.Type])), func(k *config.Key) bool {
		isWanted := len(names) == 0 || slices.Contains(names, k.Name)
		// A setting with synonyms has its default from the brokers, and not from the table.
		return !isWanted || !k.Internal || k.Origin == config.Kafka || len(k.Synonyms) > 0 || hasSetting(out, k.Name)
	})
	if len(hidden) > 0 && (r.Type == kmsg.ConfigResourceTypeTopic || r.Type == kmsg.ConfigResourceTypeGroupConfig) {
		level, err := c.FinalizedLevel(ctx)
		if err != nil {
			return nil, err
		}
		out = addDefaults(out, hidden, level)
	}
	return c.requireSettings(ctx, r, out, names)
}

// addDefaults adds those of some settings that a cluster with a level of [LevelFeature] accepts.
func addDefaults(list []Setting, keys []*config.Key, level int16) []Setting {
	for _, k := range keys {
		if level == 0 || k.Level > level {
			continue
		}
		s := Setting{Name: k.Name, Source: settingSources[kmsg.ConfigSourceDefaultConfig]}
		if !k.NullDefault {
			s.Value = new(k.Default)
		}
		list = append(list, s)
	}
	slices.SortFunc(list, func(a, b Setting) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// FinalizedLevel returns the level of [LevelFeature], and 0 for Apache Kafka. Unlike [Client.Features],
// it asks a single broker, and so does not wait for one that hangs.
func (c *Client) FinalizedLevel(ctx context.Context) (int16, error) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "kraftgo", "client"
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return 0, WrapError("ask for the feature level", err)
	}
	for _, f := range response.FinalizedFeatures {
		if f.Name == LevelFeature {
			return f.MaxVersionLevel, nil
		}
	}
	return 0, nil
}
