package control

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// With cluster.tiering.new.topics, a topic stores remote.storage.enable=true, so that a later change of
// the default cannot end its tiering. Tools that manage topics remove every override that they have not
// declared. So that value is reported as a default, and a request that removes it leaves the topic tiered.

// SourceOfOverride returns the source that clients see for one of the stored settings of a topic.
func SourceOfOverride(stored map[string]string, name string) Source {
	if name == config.RemoteStorageEnable && isTrue(stored[metadata.TieredByDefaultKey]) {
		return SourceDefault // the only source that Terraform, Ansible and Strimzi all leave alone, in all versions
	}
	return SourceTopic
}

// withTiering checks the sorted settings of a new topic, and adds remote.storage.enable if all new topics are tiered.
func (s Settings) withTiering(m *metadata.Image, topic string, settings []Setting) ([]Setting, *Refusal) {
	own := map[string]string{}
	for _, c := range settings {
		own[c.Name] = *c.Value
	}
	if _, isSet := own[config.RemoteStorageEnable]; isSet || !s.Bool(m, config.TierNewTopics) {
		return settings, s.checkTiering(m, topic, own)
	}
	if own[config.RemoteStorageEnable] = "true"; s.checkTiering(m, topic, own) != nil {
		return settings, nil
	}
	settings = append(settings, Setting{config.RemoteStorageEnable, new("true")}, Setting{metadata.TieredByDefaultKey, new("true")})
	slices.SortFunc(settings, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) })
	return settings, nil
}

// KeepTiering corrects the records of a request that alters the settings of a resource. The parameter isSet
// says that the request has a value for remote.storage.enable, which is an ordinary override from then on.
func (s Settings) KeepTiering(m *metadata.Image, r metadata.Resource, records []metadata.Record, isSet bool) []metadata.Record {
	if r.Type != metadata.ResourceTopic {
		return records
	}
	isMarked := isTrue(m.Config(r)[metadata.TieredByDefaultKey])
	if isSet && isMarked {
		return append(records, &metadata.ConfigRecord{Resource: r, Name: metadata.TieredByDefaultKey})
	}
	removal := slices.IndexFunc(records, func(record metadata.Record) bool {
		c, ok := record.(*metadata.ConfigRecord)
		return ok && c.Name == config.RemoteStorageEnable && c.Value == nil
	})
	isTieredByDefault := isMarked || s.Bool(m, config.TierNewTopics)
	if removal < 0 || !IsTiered(m, r.Name) || !isTieredByDefault {
		return records
	}
	records = slices.Delete(records, removal, removal+1)
	if !isMarked {
		records = append(records, &metadata.ConfigRecord{Resource: r, Name: metadata.TieredByDefaultKey, Value: new("true")})
	}
	return records
}
