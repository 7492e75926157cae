package main

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

var settingScopes = map[kmsg.ConfigResourceType]config.Scope{
	kmsg.ConfigResourceTypeTopic: config.Topic, kmsg.ConfigResourceTypeBroker: config.Broker, kmsg.ConfigResourceTypeGroupConfig: config.Group,
}

// warnIfNotHonored says so if a cluster of kraftgo has accepted a setting that it does not honor.
func warnIfNotHonored(c *cli.Context, s *session, kind kmsg.ConfigResourceType, name, value string) {
	scope, ok := settingScopes[kind]
	k := config.Lookup(scope, name)
	if !ok || k == nil || k.WhyNoEffect(value) == "" {
		return
	}
	if features, err := s.cluster.Features(s.ctx); err == nil && features.Feature(operate.LevelFeature) != nil {
		printNote(c, "warning: %s is not honored: %s", name, k.WhyNoEffect(value))
	}
}
