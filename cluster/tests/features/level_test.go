package features

import (
	"context"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// setLevel gives the cluster of one node a feature level, without the defaults that later levels have founded it with.
func setLevel(ctx context.Context, n *kraftgotest.Node, level int16) error {
	defer n.AwaitMetadata()
	return hooks.PartsOf(n.Node()).Controller().Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
		for _, r := range control.FoundedDefaults() {
			if c := r.(*metadata.ConfigRecord); metadata.LevelOf(c) > level && m.Config(c.Resource)[c.Name] != "" {
				records = append(records, &metadata.ConfigRecord{Resource: c.Resource, Name: c.Name})
			}
		}
		return append(records, &metadata.Feature{Name: metadata.VersionFeature, Level: level, Release: metadata.Release(level)})
	})
}
