package operate

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate/backupstatus"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/notebook"
	"github.com/kraftgo/kraftgo/storage/duty"
)

// reportNames are the values in JSON that brokers of kraftgo report among their settings.
var reportNames = []string{
	measure.RoomSetting,
	measure.CertificatesSetting, measure.ClockStatusSetting, notebook.ReportSetting, config.BackupStatus, duty.StatusSetting,
	measure.LogOutputSetting, measure.SpeedStatusSetting, bounds.StatusSetting, measure.ConnectionsSetting,
}

// brokerReports has the values of reportNames, by broker.
type brokerReports map[int32]map[string]string

// requestReports sets s.ProtectiveSettings and returns the reports, with one request to each broker.
func (c *Client) requestReports(ctx context.Context, s *Survey, g *gaps) brokerReports {
	names := protectiveNames()
	about := reportSubject("settings")
	if s.isKraftgo() {
		names = append(names, reportNames...)
		about = reportSubject("background duties, backup, certificates, clock, connections, delays, log output, memory, notes, settings")
	}
	var mu sync.Mutex // guards both maps
	reports := brokerReports{}
	s.ProtectiveSettings = map[int32]map[string]string{}
	g.askEach(ctx, s, about, func(ctx context.Context, b *Broker) error {
		r, err := c.describeBrokerFully(ctx, b.ID, names)
		if err != nil {
			return err
		}
		settings := valuesInForce(r)
		maps.DeleteFunc(settings, func(name, _ string) bool { return slices.Contains(reportNames, name) })
		mu.Lock()
		defer mu.Unlock()
		reports[b.ID] = valuesOf(r)
		if len(settings) > 0 {
			s.ProtectiveSettings[b.ID] = settings
		}
		return nil
	})
	return reports
}

// decodeReports returns one report of each broker that has it, and notes the others in g.
func decodeReports[T any](reports brokerReports, name, about string, g *gaps) map[int32]T {
	out := map[int32]T{}
	for id, values := range reports {
		var value T
		err := errOlderBroker
		if text, ok := values[name]; ok {
			err = json.Unmarshal([]byte(text), &value)
		}
		if err == nil {
			out[id] = value
		}
		g.add(reportSubject(about), id, err)
	}
	return out
}

// assessReports adds what the reports show. It comes last, as assessDuties must.
func (h *Health) assessReports(reports brokerReports, g *gaps) {
	h.assessCertificates(decodeReports[[]measure.Certificate](reports, measure.CertificatesSetting, "certificates", g))
	h.assessRoom(decodeReports[[]measure.Room](reports, measure.RoomSetting, "room on disks", g))
	h.assessNotes(decodeReports[[]notebook.Report](reports, notebook.ReportSetting, "notes", g))
	h.assessBackup(decodeReports[backupstatus.Status](reports, config.BackupStatus, "backup", g))
	h.assessSpeed(decodeReports[measure.SpeedStatus](reports, measure.SpeedStatusSetting, "delays", g))
	h.assessClocks(decodeReports[measure.ClockStatus](reports, measure.ClockStatusSetting, "clock", g))
	h.assessMemory(decodeReports[[]bounds.Status](reports, bounds.StatusSetting, "memory", g))
	h.assessConnections(decodeReports[measure.Connections](reports, measure.ConnectionsSetting, "connections", g))
	h.assessLogOutputs(decodeReports[measure.LogOutput](reports, measure.LogOutputSetting, "log output", g))
	h.assessDuties(decodeReports[[]duty.Status](reports, duty.StatusSetting, "background duties", g))
}
