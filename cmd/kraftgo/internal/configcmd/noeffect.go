package configcmd

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/metadata/config"
)

var settingScopes = map[kmsg.ConfigResourceType]config.Scope{
	kmsg.ConfigResourceTypeTopic: config.Topic, kmsg.ConfigResourceTypeBroker: config.Broker, kmsg.ConfigResourceTypeGroupConfig: config.Group,
}

// WarnIfNotHonored says so if a cluster of kraftgo has accepted a setting that it does not honor.
func WarnIfNotHonored(c *cli.Context, s *connection.Session, kind kmsg.ConfigResourceType, name, value string) {
	scope, ok := settingScopes[kind]
	k := config.Lookup(scope, name)
	if !ok || k == nil || k.WhyNoEffect(value) == "" {
		return
	}
	if features, err := s.Cluster.Features(s.Ctx); err == nil && features.Feature(operate.LevelFeature) != nil {
		output.PrintNote(c, "warning: %s is not honored: %s", name, k.WhyNoEffect(value))
	}
}
