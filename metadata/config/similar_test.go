package config

import "testing"

func TestASuggestedSettingMeasuresTheSameThing(t *testing.T) {
	for _, c := range []struct {
		scope      Scope
		name, want string
	}{
		{Topic, "retention.hours", "retention.ms, which is in milliseconds"},
		{Topic, "retention_days", "retention.ms, which is in milliseconds"},
		{Topic, "log.retention.hours", "retention.ms, which is in milliseconds"},
		{Topic, "local.retention.minutes", "local.retention.ms, which is in milliseconds"},
		{Topic, "log.retention.ms", "retention.ms"},
		{Topic, "retention.mb", "retention.bytes, which is in bytes"},
		{Topic, "segment.size", "segment.bytes, which is in bytes"},
		{Topic, "retension.ms", "retention.ms"},
		{Broker, "retention.hours", "log.retention.hours"},
		{Broker, "log.retention.hour", "log.retention.hours"},
		{Broker, "log.retention.days", "log.retention.ms, which is in milliseconds"},
	} {
		nearest := Nearest(c.scope, c.name)
		if got := nearest + UnitClause(c.name, nearest); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
