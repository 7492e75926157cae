package mirror

import (
	"cmp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// If a mirror does not copy a setting, a change at the source cannot replace one that is made here.
// So the value here must stay, or the topic could not have the setting at all.
func TestAnOverrideHereStaysIfTheMirrorDoesNotCopyTheSetting(t *testing.T) {
	service := &Service{}
	empty := metadata.NewState().Image()
	for _, k := range config.All(config.Topic) {
		value := cmp.Or(k.Default, "1")
		if k.NamesReplicas() {
			value = "*"
		}
		atSource := sourceSettings{k.Name: {value: value, isOfOwn: true}}
		copied, _ := service.settingsFor(empty, &definition{}, "t", atSource, true)
		if copied[k.Name] == value {
			continue
		}
		m := empty.With(&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: "t"}, Name: k.Name, Value: &value})
		for _, theirs := range []sourceSettings{{}, atSource} {
			if kept, _ := service.settingsFor(m, &definition{}, "t", theirs, true); kept[k.Name] != value {
				t.Errorf("%s=%s becomes %q if the source has %v; want it to stay", k.Name, value, kept[k.Name], theirs)
			}
		}
	}
}

func TestTheSourceDoesNotExcludeItsCopyFromTheBackup(t *testing.T) {
	theirs := sourceSettings{config.BackupEnable: {value: "false", isOfOwn: true}}
	values, omitted := new(Service).settingsFor(metadata.NewState().Image(), &definition{}, "t", theirs, true)
	if len(values) != 0 || len(omitted) != 1 || !strings.Contains(omitted[0].Reason, "this cluster's own choice") {
		t.Errorf("the copy gets %v, and the mirror reports %v; want no setting, and that the backup is this cluster's choice", values, omitted)
	}
}

func TestAGroupSettingBeyondALimitHereKeepsNoOtherBack(t *testing.T) {
	m := metadata.NewState().Image().With(&metadata.Feature{Name: metadata.VersionFeature, Level: metadata.MaxLevel})
	theirs := map[string]map[string]string{"g": {"share.isolation.level": "read_committed", "share.record.lock.duration.ms": "600000"}}
	records, omitted := new(Service).planGroupSettings(m, &definition{}, theirs)
	copied := m.With(records...).Config(metadata.Resource{Type: metadata.ResourceGroup, Name: "g"})
	if len(copied) != 1 || copied["share.isolation.level"] != "read_committed" || len(omitted) != 1 {
		t.Errorf("the group gets %v, and the mirror reports %v; want only the isolation level, and a report of the lock", copied, omitted)
	}
}
