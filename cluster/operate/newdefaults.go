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
	s, err := c.listBrokers(ctx)
	if err != nil {
		return out, err
	}
	var keys []string
	for _, b := range s.Brokers {
		if !b.isAlive() {
			continue
		}
		values, err := c.describeBroker(ctx, b.ID, []string{control.MissingDefaultsReport})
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
