package control

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// Op is an operation of IncrementalAlterConfigs (KIP-339).
type Op int8

// The operations.
const (
	OpSet Op = iota
	OpDelete
	OpAppend
	OpSubtract
)

// Alteration is one operation on one setting. OpDelete needs no value.
type Alteration struct {
	Name  string
	Op    Op
	Value *string
}

// CurrentValue is a function that returns the value in force of a setting. OpAppend adds to this
// value, and OpSubtract removes from it.
type CurrentValue func(r metadata.Resource, name string) string

// IncrementalAlterConfigs plans the operations of an IncrementalAlterConfigs request on the
// settings of one resource: all of them or, with a refusal, none. It calls the function current
// only for OpAppend and OpSubtract. Kafka's older request AlterConfigs is planned by
// [ReplaceConfigs].
func IncrementalAlterConfigs(m *metadata.Image, r metadata.Resource, ops []Alteration, current CurrentValue) ([]metadata.Record, *Refusal) {
	if refusal := checkResource(m, r); refusal != nil {
		return nil, refusal
	}
	seen := map[string]bool{}
	var records []metadata.Record
	for _, op := range ops {
		if seen[op.Name] {
			return nil, refuse(wire.ErrInvalidRequest, "Error due to duplicate config keys")
		}
		seen[op.Name] = true
		if op.Op != OpDelete && op.Value == nil {
			return nil, refuse(wire.ErrInvalidRequest, "Null value not supported for : %s", op.Name)
		}
		value, refusal := alteredValue(r, op, current)
		if refusal != nil {
			return nil, refusal
		}
		if isHandled, refusal := guardProtection(m, r, op.Name, value); refusal != nil {
			return nil, refusal
		} else if isHandled {
			continue
		}
		if value != nil {
			if refusal := checkSetting(m, r, op.Name, *value); refusal != nil {
				return nil, refusal
			}
		}
		if op.Name == metadata.TieredByDefaultKey {
			continue // a deletion, which has no effect for any unknown name
		}
		old, had := m.Config(r)[op.Name]
		if value == nil && had || value != nil && (!had || old != *value) {
			records = append(records, &metadata.ConfigRecord{Resource: r, Name: op.Name, Value: value})
		}
	}
	if refusal := checkCombination(m, r, records); refusal != nil {
		return nil, refusal
	}
	if seen[config.CordonedLogDirs] {
		records = append(records, noteUncordon(m, r, records)...)
	}
	return records, nil
}

// alteredValue returns the value of a setting after an operation; nil: the setting is removed.
func alteredValue(r metadata.Resource, op Alteration, current CurrentValue) (*string, *Refusal) {
	if op.Op == OpSet {
		return op.Value, nil
	}
	if op.Op == OpDelete {
		// As in Kafka, any name can be deleted. MirrorMaker deletes the settings that have their
		// default in the source cluster. The source cluster may run a newer Kafka, with settings
		// that are not known here.
		return nil, nil
	}
	if op.Op != OpAppend && op.Op != OpSubtract {
		return nil, refuse(wire.ErrInvalidRequest, "Unknown operation type %d", op.Op)
	}
	k := config.Lookup(scopeOf(r.Type), op.Name)
	if k == nil || k.Type != config.List || k.Scope == config.ClientMetrics {
		verb := "APPEND"
		if op.Op == OpSubtract {
			verb = "SUBTRACT"
		}
		return nil, refuse(wire.ErrInvalidConfig, "Can't %s to key %s because its type is not LIST.", verb, op.Name)
	}
	if op.Op == OpAppend && *op.Value == "" {
		return nil, refuse(wire.ErrInvalidConfig, "Configuration '%s' values must not be empty.", op.Name)
	}
	list := config.SplitList(current(r, op.Name))
	for _, v := range config.SplitList(*op.Value) {
		at := slices.Index(list, v)
		switch {
		case op.Op == OpAppend && at < 0:
			list = append(list, v)
		case op.Op == OpSubtract && at >= 0:
			list = slices.Delete(list, at, at+1)
		}
	}
	value := strings.Join(list, ",")
	return &value, nil
}

// ReplaceConfigs plans Kafka's older request AlterConfigs, which sets the named settings of a
// resource and removes all others, except those that protect the cluster. With a refusal, it plans
// no change.
func ReplaceConfigs(m *metadata.Image, r metadata.Resource, settings []Setting) ([]metadata.Record, *Refusal) {
	if refusal := checkResource(m, r); refusal != nil {
		return nil, refusal
	}
	old := m.Config(r)
	named := map[string]bool{}
	var records []metadata.Record
	for _, s := range settings {
		if named[s.Name] {
			return nil, refuse(wire.ErrInvalidRequest, "Error due to duplicate config keys")
		}
		named[s.Name] = true
		if s.Value == nil {
			return nil, refuse(wire.ErrInvalidRequest, "Null value not supported for : %s", s.Name)
		}
		if isHandled, refusal := guardProtection(m, r, s.Name, s.Value); refusal != nil {
			return nil, refusal
		} else if isHandled {
			continue
		}
		if refusal := checkSetting(m, r, s.Name, *s.Value); refusal != nil {
			return nil, refusal
		}
		if have, ok := old[s.Name]; !ok || have != *s.Value {
			records = append(records, &metadata.ConfigRecord{Resource: r, Name: s.Name, Value: s.Value})
		}
	}
	var gone []string
	for name := range old {
		if !named[name] && !isProtection(r, name) && name != metadata.TieredByDefaultKey {
			gone = append(gone, name)
		}
	}
	sort.Strings(gone)
	for _, name := range gone {
		records = append(records, &metadata.ConfigRecord{Resource: r, Name: name})
	}
	if refusal := checkCombination(m, r, records); refusal != nil {
		return nil, refusal
	}
	if named[config.CordonedLogDirs] || slices.Contains(gone, config.CordonedLogDirs) {
		records = append(records, noteUncordon(m, r, records)...)
	}
	return records, nil
}

// scopeOf returns the scope of a resource type that checkResource has accepted.
func scopeOf(t metadata.ResourceType) config.Scope {
	scope, _ := t.SettingsScope()
	return scope
}

func checkResource(m *metadata.Image, r metadata.Resource) *Refusal {
	switch r.Type {
	case metadata.ResourceTopic:
		if r.Name == "" {
			return refuse(wire.ErrInvalidRequest, "Default topic resources are not allowed.")
		}
		if why := CheckTopicName(r.Name); why != "" {
			return refuse(wire.ErrInvalidTopicException, "Topic name is invalid: %s", why)
		}
		if m.Topic(r.Name) == nil {
			return refuse(wire.ErrUnknownTopicOrPartition, "The topic '%s' does not exist.", r.Name)
		}
	case metadata.ResourceBroker:
		if r.Name == "" {
			return nil
		}
		id, err := strconv.ParseInt(r.Name, 10, 32)
		if err != nil || id < 0 {
			return refuse(wire.ErrInvalidRequest, "Broker id must be an integer, but it is: %s", r.Name)
		}
		if m.Broker(wire.BrokerID(id)) == nil {
			return refuse(wire.ErrInvalidRequest, "No broker with id %d is registered.", id)
		}
	case metadata.ResourceClientMetrics:
		if r.Name == "" {
			return refuse(wire.ErrInvalidRequest, "Subscription name can't be empty")
		}
	case metadata.ResourceGroup:
		if r.Name == "" {
			return refuse(wire.ErrInvalidRequest, "Default group resources are not allowed.")
		}
		if len(r.Name) > math.MaxInt16 {
			return refuse(wire.ErrInvalidRequest, "The id of a group has at most %d bytes.", math.MaxInt16)
		}
	default:
		return refuse(wire.ErrInvalidRequest, "Unsupported config resource type %d.", r.Type)
	}
	return nil
}

// checkClientMetrics refuses an invalid setting of a subscription to the metrics of clients
// (KIP-714). As in Kafka, an interval out of range has another error code than a value that cannot
// be read.
func checkClientMetrics(k *config.Key, value string) *Refusal {
	err := k.Check(value)
	if err == nil {
		return nil
	}
	if _, parseErr := strconv.ParseInt(strings.TrimSpace(value), 10, 32); k.Type == config.Int && parseErr == nil {
		return refuse(wire.ErrInvalidRequest, "%v", err)
	}
	return refuse(wire.ErrInvalidConfig, "%v", err)
}

// refuseUnknownName refuses the name of a setting that the resource cannot have.
func refuseUnknownName(r metadata.Resource, name string) *Refusal {
	if config.Lookup(scopeOf(r.Type), name) == nil {
		if r.Type == metadata.ResourceTopic {
			return refuse(wire.ErrInvalidConfig, "Unknown topic config name: %s", name)
		}
		if r.Type == metadata.ResourceClientMetrics {
			return refuse(wire.ErrInvalidRequest, "Unknown client metrics configuration: %s", name)
		}
		if r.Type == metadata.ResourceGroup && config.Lookup(config.Group, "kraftgo."+name) != nil {
			return refuse(wire.ErrInvalidConfig, "Unknown group config name: %s (did you mean kraftgo.%s?)", name, name)
		}
		if near := config.Nearest(scopeOf(r.Type), name); near != "" {
			return refuse(wire.ErrInvalidConfig, "Unknown %s config name: %s (did you mean %s%s?)", scopeOf(r.Type), name, near, config.UnitClause(name, near))
		}
		return refuse(wire.ErrInvalidConfig, "Unknown %s config name: %s", scopeOf(r.Type), name)
	}
	return nil
}

func checkSetting(m *metadata.Image, r metadata.Resource, name, value string) *Refusal {
	if r.Type == metadata.ResourceTopic {
		return checkTopicSetting(name, value)
	}
	k := config.Lookup(scopeOf(r.Type), name)
	if k == nil {
		return refuseUnknownName(r, name)
	}
	if r.Type == metadata.ResourceClientMetrics {
		return checkClientMetrics(k, value)
	}
	if r.Type == metadata.ResourceGroup {
		if err := k.Check(value); err != nil {
			return refuse(wire.ErrInvalidConfig, "%v", err)
		}
		return nil
	}
	if k.Dynamic == config.ReadOnly {
		return refuse(wire.ErrInvalidRequest, "%s", config.NotDynamicMessage(name))
	}
	if k.Dynamic == config.OneBroker && r.Name == "" {
		return refuse(wire.ErrInvalidRequest, "Cannot update these configs at default cluster level, broker id must be specified: [%s]", name)
	}
	// These would count only while that broker is the controller, or leads the registry.
	isOfOneRole := strings.HasPrefix(name, "cluster.balance.") || name == config.RegistryNeedsAlter || slices.Contains(config.PolicySettings, name)
	if isOfOneRole && r.Name != "" {
		return refuse(wire.ErrInvalidRequest, "%s can be set only for all brokers together.", name)
	}
	if err := k.CheckRunningValue(value); err != nil {
		return refuse(wire.ErrInvalidRequest, "%v", err) // Kafka uses INVALID_CONFIG for topics, and this code for brokers
	}
	if name == config.CordonedLogDirs {
		return checkCordonedSetting(m, r.Name, value)
	}
	return nil
}

// checkTopicCombination refuses settings of a topic that contradict each other. Its parameter has
// only the settings that are set on the topic: the defaults of the others contradict no value.
func checkTopicCombination(settings map[string]string) *Refusal {
	const minLag, maxLag = "min.compaction.lag.ms", "max.compaction.lag.ms"
	low, err1 := strconv.ParseInt(strings.TrimSpace(settings[minLag]), 10, 64)
	high, err2 := strconv.ParseInt(strings.TrimSpace(settings[maxLag]), 10, 64)
	if err1 == nil && err2 == nil && low > high {
		return refuse(wire.ErrInvalidConfig, "conflict topic config setting %s (%d) > %s (%d)", minLag, low, maxLag, high)
	}
	return nil
}

// checkCombination refuses records after which the settings of a resource would contradict each
// other.
func checkCombination(m *metadata.Image, r metadata.Resource, records []metadata.Record) *Refusal {
	after := maps.Clone(m.Config(r))
	if after == nil {
		after = map[string]string{}
	}
	for _, record := range records {
		if c := record.(*metadata.ConfigRecord); c.Value != nil {
			after[c.Name] = *c.Value
		} else {
			delete(after, c.Name)
		}
	}
	switch r.Type {
	case metadata.ResourceTopic:
		return cmp.Or(checkSchemasSettings(r, records), checkTopicCombination(after), checkScheduleChange(m, r.Name, after))
	case metadata.ResourceBroker:
		const perIP, overrides = "max.connections.per.ip", "max.connections.per.ip.overrides"
		defaultOverrides := m.Config(metadata.Resource{Type: metadata.ResourceBroker})[overrides]
		if n, err := strconv.Atoi(strings.TrimSpace(after[perIP])); err == nil && n == 0 && after[overrides] == "" && defaultOverrides == "" {
			return refuse(wire.ErrInvalidRequest, "%s can be set to zero only if %s property is set.", perIP, overrides)
		}
	}
	return nil
}
