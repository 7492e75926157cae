package control

import (
	"maps"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

func topicResource(name string) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceTopic, Name: name}
}

func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

// IsTiered reports whether the replicas of a topic may give up records to the bucket.
func IsTiered(m *metadata.Image, topic string) bool {
	return isTrue(m.Config(topicResource(topic))[config.RemoteStorageEnable])
}

// HasTieredTopic reports whether [IsTiered] is true for any topic.
func HasTieredTopic(m *metadata.Image) (has bool) {
	m.Topics(func(t *metadata.Topic) bool { has = IsTiered(m, t.Name); return !has })
	return has
}

// CheckTiering refuses records that would give a topic settings which do not go with tiered storage, or that
// would end that by accident. It accepts those of other resources.
func (s Settings) CheckTiering(m *metadata.Image, r metadata.Resource, records []metadata.Record) *Refusal {
	if r.Type != metadata.ResourceTopic || len(records) == 0 {
		return nil
	}
	after := map[string]string{}
	maps.Copy(after, m.Config(r))
	for _, record := range records {
		if c, ok := record.(*metadata.ConfigRecord); ok && c.Resource == r {
			if delete(after, c.Name); c.Value != nil {
				after[c.Name] = *c.Value
			}
		}
	}
	return s.checkTiering(m, r.Name, after)
}

// checkTiering checks the settings that are to be set on a topic, which need not exist. The texts begin as Kafka's do.
func (s Settings) checkTiering(m *metadata.Image, topic string, own map[string]string) *Refusal {
	text := func(name string) string {
		if value, ok := own[name]; ok {
			return config.Lookup(config.Topic, name).Canonical(value)
		}
		return s.TopicText(m, "", name)
	}
	wrong := func(format string, args ...any) *Refusal { return refuse(wire.ErrInvalidConfig, format, args...) }
	switch wasOn, url := IsTiered(m, topic), s.StaticText(config.BucketURL); {
	case !isTrue(own[config.RemoteStorageEnable]):
		if wasOn && !isTrue(own[config.RemoteDeleteOnDisable]) {
			return wrong("It is invalid to disable remote storage without deleting remote data. To keep those records and add no more, set `%s=true,%s=true`, without a local retention. To delete them, set `%[1]s=false,%[3]s=true`.",
				config.RemoteStorageEnable, config.RemoteCopyDisable, config.RemoteDeleteOnDisable)
		}
		return nil
	case !wasOn && (url == "" || url == config.NoBucket):
		return wrong("Tiered Storage functionality is disabled in the broker. Start every node with --bucket and --bucket-key-file: see 'kraftgo manual tiering'.")
	case own[config.ScheduleTarget] != "":
		return wrong("A schedule topic cannot be tiered, since each replica needs its pending records.")
	case InternalTopic(topic):
		return wrong("An internal topic cannot be tiered.")
	case slices.Contains(config.SplitList(text("cleanup.policy")), "compact"):
		return wrong("Remote log storage only supports topics with cleanup.policy=delete or an empty list. A compacted topic is in the backup, and stays on the disks.")
	case !isTrue(text(config.BackupEnable)):
		return wrong("A tiered topic cannot have %s=false, since the bucket has the only copy of its older records.", config.BackupEnable)
	}
	for _, unit := range []string{"bytes", "ms"} {
		whole, local, lag := mustInt(text("retention."+unit)), mustInt(text("local.retention."+unit)), mustInt(text("remote.copy.lag."+unit))
		if local == -2 {
			local = whole
		}
		switch {
		case whole >= 0 && (local == -1 || local > whole):
			return wrong("Invalid value %d for configuration local.retention.%s: it must be neither -1 nor more than retention.%[2]s, which is %d.", local, unit, whole)
		case lag > 0 && local >= 0 && lag > local:
			return wrong("Invalid value %d for configuration remote.copy.lag.%s: it must not be more than the local retention, which is %d.", lag, unit, local)
		case isTrue(text(config.RemoteCopyDisable)) && local != whole:
			return wrong("When `%s` is set to true, `local.retention.%s` must be -2 or equal to `retention.%[2]s`.", config.RemoteCopyDisable, unit)
		}
	}
	return nil
}
