package metadata

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// CheckLevel refuses records that need a higher level than the finalised one, unless an earlier record of the same
// command raises the level to theirs. So metadata of an older release takes no change before its migration.
func TestRecordsAboveTheFinalizedLevelAreRefused(t *testing.T) {
	const older = MinLevel - 1
	raise := func(to int16) Record { return &Feature{Name: VersionFeature, Level: to} }
	setting := &ConfigRecord{Resource: Resource{ResourceTopic, "t"}, Name: "retention.ms"}
	for name, c := range map[string]struct {
		finalized int16
		records   []Record
		wantNeeds int16 // the level in the error; 0: no error
	}{
		"records of the finalised level":     {MinLevel, []Record{&BrokerIDs{}, setting}, 0},
		"a record above the finalised level": {older, []Record{&BrokerIDs{}}, MinLevel},
		"a setting above it":                 {older, []Record{setting}, MinLevel},
		"an earlier record raises the level": {older, []Record{raise(MinLevel), &BrokerIDs{}}, 0},
		"a later record raises the level":    {older, []Record{&BrokerIDs{}, raise(MinLevel)}, MinLevel},
		"another feature is raised":          {older, []Record{&Feature{Name: "other", Level: MinLevel}, &BrokerIDs{}}, MinLevel},
		"the cluster is created":             {0, []Record{&Cluster{}, raise(MaxLevel), &BrokerIDs{}}, 0},
	} {
		s := NewState()
		if c.finalized > 0 {
			if _, err := s.Apply(1, 1, Command{Term: 1, Records: []Record{raise(c.finalized)}}); err != nil {
				t.Fatal(err)
			}
		}
		err := CheckLevel(s.Image(), c.records)
		var level *LevelTooLowError
		switch {
		case c.wantNeeds == 0 && err != nil, c.wantNeeds != 0 && !errors.As(err, &level):
			t.Errorf("%s: got error %v; want a LevelTooLowError that needs level %d, or no error if this is 0", name, err, c.wantNeeds)
		case c.wantNeeds != 0 && (level.Needs != c.wantNeeds || !strings.Contains(err.Error(), "cluster upgrade finalize")):
			t.Errorf("%s: got error %v; want one that needs level %d and names the command 'cluster upgrade finalize'", name, err, c.wantNeeds)
		}
	}
}

// A program that is too old for a level cannot read the record that finalises it, nor a snapshot
// with this level. The error names the release to install.
func TestTheErrorOfAnUnknownLevelNamesTheReleaseToInstall(t *testing.T) {
	newLevel := &Feature{Name: VersionFeature, Level: MaxLevel + 1, Release: "7.5"}
	c := Command{Term: 1, Records: []Record{newLevel}}
	check := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, ErrUnknownRecord) || !strings.Contains(err.Error(), "install kraftgo 7.5 or newer") {
			t.Errorf("%s: got error %v; want one that names the release 7.5", what, err)
		}
	}
	_, err := DecodeCommand(c.AppendTo(nil))
	check("command", err)
	s := NewState()
	if _, err := s.Apply(1, 1, c); err != nil {
		t.Fatal(err)
	}
	_, err = ReadSnapshot(bytes.NewReader(snapshotBytes(t, s)))
	check("snapshot", err)
}

func TestEveryLevelHasARelease(t *testing.T) {
	for level := int16(1); level <= MaxLevel; level++ {
		if Release(level) == "" {
			t.Errorf("level %d has no release", level)
		}
	}
	if int(MaxLevel) != len(releases) || Release(0) != "" || Release(MaxLevel+1) != "" {
		t.Errorf("there are %d levels and %d releases; want one release for each level, and Release to return none for other levels", MaxLevel, len(releases))
	}
	for r := TypeCluster; newRecord(r) != nil; r++ {
		if level := LevelOf(newRecord(r)); level < 1 || level > MaxLevel {
			t.Errorf("record type %d belongs to level %d; want a level that this program knows", r, level)
		}
	}
}

func TestSupportedFeaturesOfABroker(t *testing.T) {
	r := RegisterBroker{Features: []FeatureRange{{"a", 1, 2}}}
	if r.Supports("a") != (FeatureRange{"a", 1, 2}) || r.Supports("b") != (FeatureRange{"b", 0, 0}) {
		t.Errorf("supported levels: a %+v, b %+v; want 1 to 2 and 0 to 0", r.Supports("a"), r.Supports("b"))
	}
	b := appendFeatures(nil, r.Features)
	reader := wire.NewReader(b)
	if got := readFeatures(&reader); len(got) != 1 || got[0] != r.Features[0] || reader.Err() != nil {
		t.Errorf("encoded and decoded features: got %+v, %v; want %+v", got, reader.Err(), r.Features)
	}
}
