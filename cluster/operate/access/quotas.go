package access

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/security/quota"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// The keys of a [QuotaEntity].
const (
	QuotaUser     = "user"
	QuotaClientID = "client-id"
	QuotaAddress  = "ip"
)

// QuotaEntity says which clients a quota is for: a user, a client id, both, or an address. The keys
// are the constants above, and the values are names. A nil name stands for all names without a
// quota of their own. An empty name stands for clients without a name, such as those that send no
// client id.
type QuotaEntity map[string]*string

// String returns the entity in words: user alice with client id app.
func (e QuotaEntity) String() string {
	var parts []string
	for _, part := range [...]struct{ key, named, unnamed string }{
		{QuotaUser, "user ", "any user"}, {QuotaClientID, "client id ", "any client id"}, {QuotaAddress, "address ", "any address"},
	} {
		if name, ok := e[part.key]; ok && name != nil && *name == "" {
			parts = append(parts, "no "+strings.TrimSpace(part.named))
		} else if ok && name != nil {
			parts = append(parts, part.named+escape.Name(*name))
		} else if ok {
			parts = append(parts, part.unnamed)
		}
	}
	return strings.Join(parts, " with ")
}

// Quotas are the quotas of one entity.
type Quotas struct {
	Entity QuotaEntity        `json:"entity"`
	Values map[string]float64 `json:"quotas"` // by Kafka's names, which package quota has
}

// ListQuotas returns the quotas of all entities: users first, then client ids, then addresses.
func ListQuotas(ctx context.Context, c *operate.Client) ([]Quotas, error) {
	answers, err := c.Admin.DescribeClientQuotas(ctx, false, nil)
	if err != nil {
		return nil, wrapWithRight("list quotas", auth.DescribeConfigs, err, "")
	}
	out := []Quotas{}
	for _, a := range answers {
		q := Quotas{Entity: QuotaEntity{}, Values: map[string]float64{}}
		for _, part := range a.Entity {
			q.Entity[part.Type] = part.Name
		}
		for _, v := range a.Values {
			q.Values[v.Key] = v.Value
		}
		out = append(out, q)
	}
	slices.SortFunc(out, func(a, b Quotas) int { return strings.Compare(a.Entity.sortKey(), b.Entity.sortKey()) })
	return out, nil
}

// sortKey returns a text that differs for any two entities. Sorted by it, entities have the order
// of [ListQuotas], and an entity with a name comes before the one for all other names.
func (e QuotaEntity) sortKey() string {
	key := ""
	// A name sorts as 1, and all other names as 2. An entity without a user sorts as 3, so it comes
	// after those with a user. An entity without an address or client id sorts as 0, so it comes
	// before those that have one.
	for _, part := range [...]struct{ key, absent string }{{QuotaUser, "3"}, {QuotaAddress, "0"}, {QuotaClientID, "0"}} {
		switch name, ok := e[part.key]; {
		case !ok:
			key += part.absent
		case name == nil:
			key += "2"
		default:
			key += "1" + *name
		}
		key += "\x00"
	}
	return key
}

// SetQuotas sets some quotas of an entity, by Kafka's names. The entity keeps its other quotas.
func SetQuotas(ctx context.Context, c *operate.Client, entity QuotaEntity, values map[string]float64) error {
	return ChangeQuotas(ctx, c, entity, values, nil)
}

// ChangeQuotas sets some quotas of an entity and removes others. It sends one request, so the
// change is atomic.
func ChangeQuotas(ctx context.Context, c *operate.Client, entity QuotaEntity, values map[string]float64, removedKeys []string) error {
	return alterQuotas(ctx, c.Admin.AlterClientQuotas, "set quotas of "+entity.String(), entity, quotaChanges(values, removedKeys))
}

// CheckQuotas returns the error with which the brokers would refuse [SetQuotas], and changes nothing.
func CheckQuotas(ctx context.Context, c *operate.Client, entity QuotaEntity, values map[string]float64) error {
	return alterQuotas(ctx, c.Admin.ValidateAlterClientQuotas, "set quotas of "+entity.String(), entity, quotaChanges(values, nil))
}

func quotaChanges(values map[string]float64, removedKeys []string) (changes []kadm.AlterClientQuotaOp) {
	for _, key := range slices.Compact(slices.Sorted(slices.Values(removedKeys))) {
		changes = append(changes, kadm.AlterClientQuotaOp{Key: key, Remove: true})
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		changes = append(changes, kadm.AlterClientQuotaOp{Key: key, Value: values[key]})
	}
	return changes
}

// RemoveQuotas removes the quotas of an entity that have the given keys, or all if no keys are
// given. It returns the quotas that it removed. A key that is not set is no error.
func RemoveQuotas(ctx context.Context, c *operate.Client, entity QuotaEntity, keys ...string) (Quotas, error) {
	removed := Quotas{Entity: entity, Values: map[string]float64{}}
	all, err := ListQuotas(ctx, c)
	if err != nil {
		return removed, err
	}
	var changes []kadm.AlterClientQuotaOp
	for _, q := range all {
		if q.Entity.sortKey() != entity.sortKey() {
			continue
		}
		for _, key := range slices.Sorted(maps.Keys(q.Values)) {
			if len(keys) == 0 || slices.Contains(keys, key) {
				removed.Values[key] = q.Values[key]
				changes = append(changes, kadm.AlterClientQuotaOp{Key: key, Remove: true})
			}
		}
	}
	if len(changes) == 0 {
		return removed, nil
	}
	return removed, alterQuotas(ctx, c.Admin.AlterClientQuotas, "remove quotas of "+entity.String(), entity, changes)
}

// quotaRequest changes quotas, or only validates the changes.
type quotaRequest func(context.Context, []kadm.AlterClientQuotaEntry) (kadm.AlteredClientQuotas, error)

func alterQuotas(ctx context.Context, send quotaRequest, doing string, entity QuotaEntity, changes []kadm.AlterClientQuotaOp) error {
	entry := kadm.AlterClientQuotaEntry{Ops: changes}
	for _, part := range slices.Sorted(maps.Keys(entity)) {
		entry.Entity = append(entry.Entity, kadm.ClientQuotaEntityComponent{Type: part, Name: entity[part]})
	}
	answers, err := send(ctx, []kadm.AlterClientQuotaEntry{entry})
	if err != nil {
		return wrapWithRight(doing, auth.AlterConfigs, err, "")
	}
	for _, a := range answers {
		if a.Err != nil {
			return wrapWithRight(doing, auth.AlterConfigs, a.Err, a.ErrMessage)
		}
	}
	return nil
}

// QuotaClient has the properties of a client by which its quotas are found. Address only matters
// for the rate of new connections. If it is empty, [ResolveQuotas] leaves that quota out.
type QuotaClient struct{ User, ClientID, Address string }

// EffectiveQuota is a quota that applies to a client.
type EffectiveQuota struct {
	Key      string        `json:"quota"`
	Value    float64       `json:"value"`
	SetOn    QuotaEntity   `json:"set_on"`
	SharedBy QuotaEntity   `json:"shared_by"` // all clients of this entity share the rate
	Over     []QuotaEntity `json:"over"`      // entities with this quota that SetOn takes precedence over; most specific first
}

// ResolveQuotas returns the quotas that apply to a client, by Kafka's order of precedence. The
// parameter all has the quotas of all entities.
func ResolveQuotas(all []Quotas, client QuotaClient) ([]EffectiveQuota, error) {
	names := map[string]string{QuotaUser: client.User, QuotaClientID: client.ClientID, QuotaAddress: client.Address}
	var matching []Quotas
	for _, q := range all {
		covers := func(part string) bool { return q.Entity[part] == nil || *q.Entity[part] == names[part] }
		if covers(QuotaUser) && covers(QuotaClientID) && covers(QuotaAddress) {
			matching = append(matching, q)
		}
	}
	out := []EffectiveQuota{}
	for _, key := range []string{quota.ProduceBytes, quota.FetchBytes, quota.RequestPercentage, quota.ControllerMutation, quota.ConnectionRate} {
		if key == quota.ConnectionRate && client.Address == "" {
			continue
		}
		var found *EffectiveQuota
		// The first round finds the entity whose quota applies. Each further round leaves out the
		// entities that were found before it, and finds the next one in the order of precedence.
		for rest := matching; ; {
			limit, ok, err := resolveQuota(rest, key, client)
			if err != nil {
				return nil, err
			}
			if !ok {
				break
			}
			setOn := newQuotaEntity(limit.SetOn)
			if found == nil {
				found = &EffectiveQuota{Key: key, Value: limit.Rate, SetOn: setOn, SharedBy: newQuotaEntity(limit.Entity), Over: []QuotaEntity{}}
			} else {
				found.Over = append(found.Over, setOn)
			}
			rest = slices.DeleteFunc(slices.Clone(rest), func(q Quotas) bool { return q.Entity.sortKey() == setOn.sortKey() })
		}
		if found != nil {
			out = append(out, *found)
		}
	}
	return out, nil
}

// resolveQuota returns the limit that one quota, given by its key, sets for a client. It lets
// package quota choose between the entities in list. The result ok is false if none of them sets a
// limit for the client.
func resolveQuota(list []Quotas, key string, client QuotaClient) (limit quota.Limit, ok bool, err error) {
	var records []metadata.Record
	for _, q := range list {
		if value, ok := q.Values[key]; ok {
			records = append(records, &metadata.QuotaRecord{Entity: q.Entity.record(), Key: key, Value: value})
		}
	}
	image, err := newImage(records)
	if err != nil {
		return limit, false, err
	}
	if key == quota.ConnectionRate {
		limit, ok = quota.ResolveAddressLimit(image, key, client.Address)
	} else {
		limit, ok = quota.Resolve(image, key, client.User, client.ClientID)
	}
	return limit, ok, nil
}

func (e QuotaEntity) record() (out metadata.QuotaEntity) {
	for part, name := range e {
		to := out.PartOf(part)
		if to == nil {
			continue // a part that this version does not know
		}
		if to.Set, to.Default = true, name == nil; name != nil {
			to.Name = *name
		}
	}
	return out
}

func newQuotaEntity(from metadata.QuotaEntity) QuotaEntity {
	out := QuotaEntity{}
	for _, part := range []string{QuotaUser, QuotaClientID, QuotaAddress} {
		if p := from.PartOf(part); p.Set && p.Default {
			out[part] = nil
		} else if p.Set {
			out[part] = &p.Name
		}
	}
	return out
}
