package config

import (
	"strings"
	"testing"
)

func TestTheTableHasNoEmptyCell(t *testing.T) {
	for _, k := range allSettings {
		require := func(column string, isFilled bool) {
			if !isFilled {
				t.Errorf("%s setting %s has no %s; want a value in that column", k.Scope, k.Name, column)
			}
		}
		require("Doc", k.Doc != "")
		require("Origin", k.Origin != 0)
		if k.Scope != Broker || k.Dynamic != ReadOnly {
			require("Level", k.Level != 0)
		}
		if k.Scope == Topic || k.Scope == Group {
			require("Mirror", k.Mirror != 0)
			require("Export", k.Export != 0)
		}
		if k.Scope == Topic {
			require("Migration", k.Migration != 0)
			require("Loss", k.Loss != 0)
		}
	}
}

func TestTheCellsOfATopicSettingAgree(t *testing.T) {
	for _, k := range All(Topic) {
		// Kafka refuses a topic with a name that it does not know, and tiering unless it is set up.
		isRefused := k.Origin != Kafka || k.Internal || strings.HasPrefix(k.Name, "remote.") || strings.HasPrefix(k.Name, "local.")
		if isRefused && k.Migration != Omit {
			t.Errorf("MirrorMaker would send %s to Kafka, which refuses it; want Migration: Omit", k.Name)
		}
		if k.NamesReplicas() && (k.Mirror != NeverCopy || k.Export != Omit || k.Migration != Omit) {
			t.Errorf("%s leaves the cluster; want it omitted everywhere, since it names brokers", k.Name)
		}
		if isReported := k.Mirror == NeverCopy && !k.NamesReplicas(); isReported != (k.WhyNotCopied != "") {
			t.Errorf("%s has WhyNotCopied %q; want a reason only with NeverCopy, and then unless it is a throttle", k.Name, k.WhyNotCopied)
		}
		// A mirror compares the defaults of the two clusters, and names the broker setting to change.
		if k.Mirror == CopyValue && len(k.Synonyms) == 0 {
			t.Errorf("%s has CopyValue and no synonym; want a default on brokers", k.Name)
		}
	}
}

func TestMirrorRulesFitTheScope(t *testing.T) {
	for _, k := range allSettings {
		if isForGroups := k.Mirror == CopyUnlessSet || k.Mirror == CopyWithACLs; isForGroups != (k.Scope == Group) {
			t.Errorf("%s setting %s has the mirror rule %d; want one for its scope", k.Scope, k.Name, k.Mirror)
		}
	}
}

func TestOnlyOwnSettingsAreMarkedForUsers(t *testing.T) {
	for _, k := range allSettings {
		if marks := strings.Count(k.Documentation(), "(kraftgo's own)"); marks > 1 || (marks == 1) != k.IsOwn() {
			t.Errorf("%s is documented as %q; want one mark if its Origin is Kraftgo, and otherwise none", k.Name, k.Documentation())
		}
	}
}

// A broker setting that gives the default of a topic setting must not accept a value that is
// invalid for topics. For example, with log.roll.ms=-1 no log could be opened any more, not even
// after a restart.
func TestBrokerSettingsAreValidDefaultsOfTopics(t *testing.T) {
	for _, k := range All(Topic) {
		for _, s := range k.Synonyms {
			b := Lookup(Broker, s.Name)
			if b == nil {
				t.Errorf("topic setting %s: its synonym %s is not a broker setting", k.Name, s.Name)
				continue
			}
			// Two kinds of broker settings may have a lower minimum than the topic setting. For the
			// settings of retention, every value below 0 means that there is no limit. ReadOnly
			// settings come from the broker's file, so an operator can correct an invalid value
			// there.
			if strings.HasPrefix(b.Name, "log.retention.") || b.Dynamic == ReadOnly {
				continue
			}
			if brokerMin := b.Min * float64(s.Multiply); brokerMin < k.Min {
				t.Errorf("the minimum of the broker setting %s is %v, which gives %s the value %v; want at least %v", b.Name, b.Min, k.Name, brokerMin, k.Min)
			}
		}
	}
}

// The default of brokers can be 10 at most, and that must not limit what they can allow a group.
func TestGroupCanHaveTheHighestDeliveryLimitThatBrokersAllow(t *testing.T) {
	k := Lookup(Group, "share.delivery.count.limit")
	if err := k.Check("25"); err != nil {
		t.Errorf("%s=25: %v; want no error", k.Name, err)
	}
	if k.Check("26") == nil {
		t.Errorf("%s=26 is accepted; want an error", k.Name)
	}
}
