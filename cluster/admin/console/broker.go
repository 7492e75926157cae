package console

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

func brokerURL(id string) string { return withParams("/broker", "id", id) }

func brokerCell(id int32) cell {
	c := plainNumber(id)
	c.URL = brokerURL(c.Text)
	return c
}

func brokerPage(v *visit) {
	id := v.param("id")
	found := shared(func(ctx context.Context) (*operate.Broker, error) {
		s, err := v.cluster.Survey(ctx)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(s.Brokers, func(b *operate.Broker) bool { return itoa(b.ID) == id }); i >= 0 {
			return s.Brokers[i], nil
		}
		return nil, errors.New("there is no broker with this id")
	})
	v.show(&page{Section: "Brokers", Title: "Broker " + id, Parts: []*part{
		{ID: "summary", IsBare: true, load: with(found, v.brokerSummary)},
		{ID: "disks", Title: "Disks", load: with(found, func(ctx context.Context, b *operate.Broker) (*content, error) { return v.disksOf(ctx, b.ID) })},
		{ID: "settings", Title: "Settings", Filter: "settings", load: with(found, func(ctx context.Context, _ *operate.Broker) (*content, error) {
			return v.settingsOf(ctx, brokerResource(id), func(setting string) string { return changeURL("alter-broker", "broker", id, "setting", setting) })
		})},
	}})
}

func (v *visit) brokerSummary(ctx context.Context, b *operate.Broker) (*content, error) {
	if !b.Unreachable {
		v.cluster.FindVersions(ctx, []*operate.Broker{b})
		v.cluster.FindSizes(ctx, []*operate.Broker{b})
	}
	state := brokerState(b)
	c := &content{Facts: []fact{
		{Label: "State", Value: state.Text, Hint: "in the quorum: " + cmp.Or(string(b.Quorum), "not known"), Tone: state.Tone},
		{Label: "Replicas", Value: formatCount(int64(b.ReplicaCount)), Hint: "it leads " + formatCount(int64(b.Leads))},
		{Label: "Size", Value: optional(b.Bytes, size).Text, Hint: "of its replicas"},
		{Label: "Address", Value: b.Address(), Hint: "rack " + cmp.Or(b.Rack, "-") + ", version " + cmp.Or(b.Version, "-"), Tone: "mono"},
	}}
	if b.Unreachable && b.State != operate.StateFenced {
		c.Notes = []string{"The broker does not answer: " + b.UnreachableWhy}
	}
	return c, nil
}

func brokerState(b *operate.Broker) cell {
	cordon := ""
	if b.Cordoned {
		cordon = ", cordoned"
	}
	switch {
	case b.State == operate.StateFenced:
		return badge("down"+cordon, "critical")
	case b.Unreachable:
		return badge("no answer"+cordon, "critical")
	case b.Cordoned:
		return badge("cordoned", "warning")
	case b.SetAside:
		return badge("demoted", "warning")
	}
	return badge("alive", "good")
}
