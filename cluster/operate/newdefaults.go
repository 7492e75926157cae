package operate

import (
	"context"
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// MissingDefaults describes the defaults of a new cluster that an upgraded one lacks, in phrases for an operator. It
// leaves out those that an operator has overridden on all brokers.
type MissingDefaults struct {
	Adopted []string // finalizing the upgrade turns these on
	LeftOff []string // each with the reason, and the way to turn it on
}

// AdoptsDefaults reports whether the cluster gets [MissingDefaults.Adopted] with this finalize.
func (r FinalizeResult) AdoptsDefaults() bool {
	return metadata.GateAdoptedDefaults.OpensBetween(r.Was, r.Level)
}

// MissingDefaults asks the brokers which defaults of a new cluster they lack. Brokers before release 0.8 name none.
func (c *Client) MissingDefaults(ctx context.Context) (out MissingDefaults, err error) {
	s, err := c.ListBrokers(ctx)
	if err != nil {
		return out, err
	}
	var keys []string
	for _, b := range s.Brokers {
		if !b.IsAlive() {
			continue
		}
		values, err := c.DescribeBroker(ctx, b.ID, []string{control.MissingDefaultsReport})
		if err != nil {
			return out, err
		}
		keys = append(keys, config.SplitList(values[control.MissingDefaultsReport])...)
	}
	for _, d := range control.NewDefaults {
		switch {
		case !slices.Contains(keys, d.Key):
		case d.WhyNot == "":
			out.Adopted = append(out.Adopted, d.Effect)
		default:
			out.LeftOff = append(out.LeftOff, d.Effect+", since "+d.WhyNot+": "+d.How)
		}
	}
	return out, nil
}

// ProtectsCompactedTopics reports whether raising [LevelFeature] from one level to another makes the
// replicas of a partition agree on the removal of tombstones and markers.
func ProtectsCompactedTopics(from, to int16) bool {
	return from < levelOfSharedRemoval && to >= levelOfSharedRemoval
}

// NeedsComparison reports whether the replicas of compacted topics should be compared after this
// finalize: they may have come to differ at the level before it. See compare.Replicas.
func (r FinalizeResult) NeedsComparison() bool { return ProtectsCompactedTopics(r.Was, r.Level) }
