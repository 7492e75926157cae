package control

import (
	"strconv"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// afterStart returns the image after a broker has registered and reported its settings.
func afterStart(m *metadata.Image, s Settings) *metadata.Image {
	if m.Broker(s.Broker) == nil {
		r := &metadata.RegisterBroker{Broker: s.Broker}
		r.Directory[0] = byte(s.Broker)
		m = m.With(r)
	}
	return m.With(NoteStartSettings(m, s.Broker, m.Broker(s.Broker).Epoch, s.AtStart())...)
}

func TestTheClusterKeepsTheRetentionOfHalfOfItsBrokers(t *testing.T) {
	// "1=900" starts broker 1 with 900 hours. With "1~900" its directory keeps them, and "1" has none.
	for _, c := range []struct {
		name, starts string
		wantHours    int64 // on the broker that starts last
	}{
		{"a new volume", "1=900 2=900 3=900 1~900 2~900 3~900 3", 900},
		{"new volumes for all", "1=900 2=900 3=900 1 2 3", 900},
		{"only the founder has it", "1=900 2 3 4 5", 900},
		{"only directories have it at the finalize", "1 2 3 1~900 2~900 3", 900},
		{"a directory keeps an older value", "1=900 2=900 3~200", 900},
		{"a directory keeps a safer value", "1=200 2=200 3~900", 900},
		{"a shorter one on purpose", "1=900 2=900 3=1", 1},
		{"the default on purpose", "1=900 2=900 3=168", 168},
		{"one short value does not spread", "1=900 2=900 3=900 1=1 3", 900},
		{"nor in a cluster of two", "1=900 2=900 1=1 2", 900},
		{"one long value does not spread", "1 2 3=900 1", 168},
		{"most brokers shorten it", "1=900 2=900 3=900 1=200 2=200 3", 200},
		{"less than the default is not kept", "1=900 2=900 3=900 1=1 2=1 3", 168},
	} {
		m := metadata.NewState().Image()
		var s Settings
		for start := range strings.FieldsSeq(c.starts) {
			s = Settings{Broker: wire.BrokerID(start[0] - '0')}
			if len(start) > 1 {
				s.Static = map[string]string{"log.retention.hours": start[2:]}
			}
			if strings.Contains(start, "~") {
				s.Kept = []string{"log.retention.hours"}
			}
			m = afterStart(m, s)
		}
		if got := s.TopicInt(m, "t", "retention.ms") / 3_600_000; got != c.wantHours {
			t.Errorf("%s: the retention is %d hours, want %d", c.name, got, c.wantHours)
		}
		m = m.With(&metadata.ConfigRecord{Resource: allBrokers, Name: "log.retention.minutes", Value: new("1")})
		if got := s.TopicInt(m, "t", "retention.ms"); got != 60_000 {
			t.Errorf("%s: the retention is %d ms, want the minute that was set for all brokers", c.name, got)
		}
	}
}

func TestANewBrokerInheritsEverySettingThatKeepsData(t *testing.T) {
	safer := map[string]string{"log.retention.ms": "-1", "log.cleanup.policy": "compact", "delete.topic.enable": "false"}
	for name := range config.KeptByCluster {
		if safer[name] == "" {
			safer[name] = strconv.Itoa(2e9)
		}
	}
	fresh := Settings{Broker: 2}
	m := afterStart(afterStart(metadata.NewState().Image(), Settings{Broker: 1, Static: safer}), fresh)
	for name, want := range safer {
		if got := fresh.Text(m, name); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
	if records := NoteStartSettings(m, 1, m.Broker(1).Epoch-1, StartSettings{}); records != nil {
		t.Errorf("the report of an earlier process plans %v, want nothing", records)
	}
}
