package control

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// GroupValues is [Settings.TopicValues] for a setting of a group. The group need not exist.
func (s Settings) GroupValues(m *metadata.Image, group string, k *config.Key) []Value {
	var out []Value
	if v, ok := m.Config(metadata.Resource{Type: metadata.ResourceGroup, Name: group})[k.Name]; ok {
		out = append(out, Value{Name: k.Name, Value: k.Canonical(v), Source: SourceGroup})
	}
	if len(k.Synonyms) == 0 {
		return append(out, Value{Name: k.Name, Value: cmp.Or(GroupSettingsOf(m, group).orderedDefault(k.Name), k.Default), Source: SourceDefault})
	}
	return append(out, s.BrokerValues(m, config.Lookup(config.Broker, k.Synonyms[0].Name))...)
}

// CheckGroupLimits refuses the planned change of a group's settings if a new value is outside of the
// limits that this broker has for it, or if sessions would end between two heartbeats. For brokers it
// makes the same checks of their settings for groups. It accepts the records of other resources.
func (s Settings) CheckGroupLimits(m *metadata.Image, r metadata.Resource, records []metadata.Record) *Refusal {
	if r.Type == metadata.ResourceBroker {
		return s.checkGroupDefaults(m, r, records)
	}
	if r.Type != metadata.ResourceGroup || len(records) == 0 {
		return nil
	}
	_, refusal := s.GroupLimitViolation(m, r, records)
	return refusal
}

// GroupLimitViolation is [Settings.CheckGroupLimits] for a group. With a refusal, it returns the names
// of the group's settings that cause it.
func (s Settings) GroupLimitViolation(m *metadata.Image, r metadata.Resource, records []metadata.Record) (names []string, _ *Refusal) {
	after := m.With(records...)
	number := func(name string) int64 {
		return mustInt(s.GroupValues(after, r.Name, config.Lookup(config.Group, name))[0].Value)
	}
	for _, record := range records {
		c := record.(*metadata.ConfigRecord)
		if kind, rest, _ := strings.Cut(c.Name, "."); slices.Contains(limitedSettings[kind], rest) && c.Value != nil {
			low, high := s.Int(m, "group."+kind+".min."+rest), s.Int(m, "group."+kind+".max."+rest)
			if n := number(c.Name); n < low || n > high {
				limit := "group." + kind + ".max." + rest
				if n < low {
					limit = "group." + kind + ".min." + rest
				}
				return []string{c.Name}, refuse(wire.ErrInvalidConfig, "%s must be in the range %d to %d inclusive. The broker setting %s changes this limit.", c.Name, low, high, limit)
			}
		}
		if limit := oneSidedLimits[c.Name]; limit != "" && c.Value != nil {
			if n, bound := number(c.Name), s.Int(m, limit); strings.Contains(limit, ".max.") && n > bound {
				return []string{c.Name}, refuse(wire.ErrInvalidConfig, "%s must be less than or equal to %d. The broker setting %s changes this limit.", c.Name, bound, limit)
			} else if strings.Contains(limit, ".min.") && n < bound {
				return []string{c.Name}, refuse(wire.ErrInvalidConfig, "%s must be greater than or equal to %d. The broker setting %s changes this limit.", c.Name, bound, limit)
			}
		}
	}
	for _, kind := range groupKinds {
		session, heartbeat := kind+".session.timeout.ms", kind+".heartbeat.interval.ms"
		isChosenByBroker := s.GroupValues(after, r.Name, config.Lookup(config.Group, heartbeat))[0].Source == SourceDefault
		if !isChosenByBroker && number(session) <= number(heartbeat) {
			return []string{session, heartbeat}, refuse(wire.ErrInvalidConfig, "%s must be greater than %s", session, heartbeat)
		}
	}
	const delay, maxDelay = config.ShareRetryDelay, config.ShareMaxRetryDelay
	if number(maxDelay) > 0 && number(maxDelay) < number(delay) {
		return []string{maxDelay, delay}, refuse(wire.ErrInvalidConfig, "%s must be 0, or at least %s, which is %d", maxDelay, delay, number(delay))
	}
	return nil, nil
}

// limitedSettings has, for each of groupKinds, the settings for which brokers have a lowest and a highest value.
var (
	groupKinds      = []string{"consumer", "share", "streams"}
	limitedSettings = map[string][]string{
		"consumer": {"session.timeout.ms", "heartbeat.interval.ms", "assignment.interval.ms"},
		"streams":  {"session.timeout.ms", "heartbeat.interval.ms", "assignment.interval.ms"},
		"share":    {"session.timeout.ms", "heartbeat.interval.ms", "assignment.interval.ms", "record.lock.duration.ms", "delivery.count.limit", "partition.max.record.locks"},
	}
)

// oneSidedLimits has the broker setting with the highest or the lowest value for a setting of groups.
var oneSidedLimits = map[string]string{
	"streams.num.standby.replicas":    "group.streams.max.standby.replicas",
	"streams.num.warmup.replicas":     "group.streams.max.warmup.replicas",
	"streams.task.offset.interval.ms": "group.streams.min.task.offset.interval.ms",
}

// checkGroupDefaults is CheckGroupLimits for the settings of one broker, or of all.
func (s Settings) checkGroupDefaults(m *metadata.Image, r metadata.Resource, records []metadata.Record) *Refusal {
	for _, kind := range groupKinds {
		prefix := "group." + kind + "."
		if !slices.ContainsFunc(records, func(r metadata.Record) bool { return strings.HasPrefix(r.(*metadata.ConfigRecord).Name, prefix) }) {
			continue
		}
		after := m.With(records...)
		s.Broker = settingsOf(m, r).Broker
		for _, name := range limitedSettings[kind] {
			if low, high := prefix+"min."+name, prefix+"max."+name; s.Int(after, low) > s.Int(after, high) {
				return refuse(wire.ErrInvalidRequest, "%s must not be above %s, which is %d", low, high, s.Int(after, high))
			}
		}
		session, heartbeat := prefix+"session.timeout.ms", prefix+"heartbeat.interval.ms"
		isSet := s.BrokerValues(after, config.Lookup(config.Broker, heartbeat))[0].Source != SourceDefault
		if isSet && s.Int(after, session) <= s.Int(after, heartbeat) {
			return refuse(wire.ErrInvalidRequest, "%s must be greater than %s", session, heartbeat)
		}
	}
	return nil
}
