package control

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// Source says where a value comes from. The numbers are those of DescribeConfigs (KIP-226).
type Source int8

// The sources. A value from a source overrides the values from the sources below it. Only settings
// of client metrics have the last source.
const (
	SourceTopic         Source = 1
	SourceBroker        Source = 2 // set on this broker while running
	SourceBrokerDefault Source = 3 // set on all brokers while running
	SourceStatic        Source = 4 // given when the broker started
	SourceDefault       Source = 5
	SourceClientMetrics Source = 7 // set on a subscription of client metrics
	SourceGroup         Source = 8
)

// Value is the value of a setting, and its source. Null means that the setting has no value.
type Value struct {
	Name   string
	Value  string
	Null   bool
	Source Source
}

// Settings finds the values of settings that are in force on one broker. Values that were set while
// the broker runs take precedence over those given at its start, and these over the defaults.
type Settings struct {
	Broker wire.BrokerID
	Static map[string]string // given at start; must not be written
	Kept   []string          // the names in Static that this start has omitted, and the data directory keeps
}

// ownResource returns the resource on which settings of one broker are set.
func ownResource(id wire.BrokerID) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(id))}
}

// BrokerValues returns all values of a broker setting. The first one is in force, and overrides the
// others. The result is never empty.
func (s Settings) BrokerValues(m *metadata.Image, k *config.Key) []Value {
	var out []Value
	if v, ok := m.Config(ownResource(s.Broker))[k.Name]; ok {
		out = append(out, Value{Name: k.Name, Value: k.Canonical(v), Source: SourceBroker})
	}
	if v, ok := m.Config(allBrokers)[k.Name]; ok && !isProtection(allBrokers, k.Name) {
		out = append(out, Value{Name: k.Name, Value: k.Canonical(v), Source: SourceBrokerDefault})
	}
	if v, ok := s.startValue(m, k.Name); ok {
		out = append(out, Value{Name: k.Name, Value: k.Canonical(v), Source: SourceStatic})
	}
	if v, ok := Founded(m, k.Name); ok {
		out = append(out, Value{Name: k.Name, Value: v, Source: SourceDefault})
	} else if !k.NullDefault || len(out) == 0 {
		out = append(out, Value{Name: k.Name, Value: k.Default, Null: k.NullDefault, Source: SourceDefault})
	}
	return out
}

// TopicValues returns all values of a topic setting, including those of the broker settings that
// are its defaults. The first value is in force, and is in the unit of the topic setting. The other
// values are in the units of their own settings. The result is never empty.
func (s Settings) TopicValues(m *metadata.Image, topic string, k *config.Key) []Value {
	var out []Value
	stored := m.Config(topicResource(topic))
	if v, ok := stored[k.Name]; ok {
		out = append(out, Value{Name: k.Name, Value: k.Canonical(v), Source: SourceOfOverride(stored, k.Name)})
	}
	isOwn := len(out) > 0
	if target := stored[config.ScheduleTarget]; target != "" && !isOwn {
		if value, ok := s.scheduleDefault(m, strings.TrimSpace(target), k.Name); ok {
			return []Value{{Name: k.Name, Value: value, Source: SourceDefault}}
		}
	}
	for _, synonym := range k.Synonyms {
		for _, v := range s.BrokerValues(m, config.Lookup(config.Broker, synonym.Name)) {
			if !v.Null {
				out = append(out, v)
			}
		}
	}
	// What was set while the brokers run overrides what was given at the start, in whichever unit.
	slices.SortStableFunc(out, func(a, b Value) int { return cmp.Compare(min(a.Source, SourceStatic), min(b.Source, SourceStatic)) })
	for _, synonym := range k.Synonyms {
		if !isOwn && len(out) > 0 && synonym.Name == out[0].Name {
			out[0].Value = multiply(out[0].Value, synonym.Multiply)
		}
	}
	if len(out) == 0 {
		out = append(out, Value{Name: k.Name, Value: k.Default, Null: k.NullDefault, Source: SourceDefault})
	}
	if k.Name == MinInSyncSetting && out[0].Source == SourceDefault {
		out[0].Value = strconv.Itoa(defaultMinInSyncOfTopic(m, topic))
	}
	return out
}

func multiply(v string, by int64) string {
	if by == 1 {
		return v
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		panic("control: a checked number does not parse: " + v)
	}
	if n >= 0 { // a negative number has no unit: -1 means that there is no limit
		n *= by
	}
	return strconv.FormatInt(n, 10)
}

// TopicText returns the value in force of a topic setting. It panics if there is no such setting.
func (s Settings) TopicText(m *metadata.Image, topic, name string) string {
	return s.TopicValues(m, topic, config.Lookup(config.Topic, name))[0].Value
}

// TopicInt is TopicText for numbers.
func (s Settings) TopicInt(m *metadata.Image, topic, name string) int64 {
	return mustInt(s.TopicText(m, topic, name))
}

// Text returns the value in force of a broker setting, "" if it has none. It panics if there is no
// such setting.
func (s Settings) Text(m *metadata.Image, name string) string {
	return s.BrokerValues(m, config.Lookup(config.Broker, name))[0].Value
}

// StaticText returns the value of a broker setting that was given at start, or the default.
func (s Settings) StaticText(name string) string {
	k := config.Lookup(config.Broker, name)
	if v, ok := s.Static[name]; ok {
		return k.Canonical(v)
	}
	return k.Default
}

// StaticInt is StaticText for numbers.
func (s Settings) StaticInt(name string) int64 { return mustInt(s.StaticText(name)) }

// Int is Text for numbers.
func (s Settings) Int(m *metadata.Image, name string) int64 {
	return config.Lookup(config.Broker, name).Nearest(mustInt(s.Text(m, name)))
}

// Bool is Text for booleans.
func (s Settings) Bool(m *metadata.Image, name string) bool {
	b, err := strconv.ParseBool(s.Text(m, name))
	if err != nil {
		panic("control: a checked boolean does not parse: " + name)
	}
	return b
}

func mustInt(v string) int64 {
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		panic("control: a checked number does not parse: " + v)
	}
	return n
}

// CurrentValueFunc returns a function that returns the value in force of a setting.
// [IncrementalAlterConfigs] needs such a function.
func (s Settings) CurrentValueFunc(m *metadata.Image) CurrentValue {
	return func(r metadata.Resource, name string) string {
		switch {
		case r.Type == metadata.ResourceTopic:
			return s.TopicText(m, r.Name, name)
		case r.Type == metadata.ResourceGroup:
			return s.GroupValues(m, r.Name, config.Lookup(config.Group, name))[0].Value
		case r.Type == metadata.ResourceBroker && r != ownResource(s.Broker):
			return settingsOf(m, r).Text(m, name)
		}
		return s.Text(m, name)
	}
}

// settingsOf returns the settings of another broker, as far as this broker knows them. Of the other
// broker's configuration file, it knows only cordoned.log.dirs, from the registration. If r is the
// resource with the defaults of all brokers, settingsOf returns the settings of a broker that has
// no values of its own.
func settingsOf(m *metadata.Image, r metadata.Resource) Settings {
	id, err := strconv.ParseInt(r.Name, 10, 32)
	if err != nil {
		return Settings{Broker: wire.NoBroker}
	}
	s := Settings{Broker: wire.BrokerID(id)}
	if b := m.Broker(s.Broker); b != nil && b.Cordoned != "" {
		s.Static = map[string]string{config.CordonedLogDirs: b.Cordoned}
	}
	return s
}
