package mirror

import (
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// reportInterval is the time between two reports to the board of duties.
const reportInterval = 2 * time.Second

// errFailing names no topic and no cause. The status has these, for clients that may see them.
var errFailing = errors.New("it does not follow its source in everything")

// reportDuty reports the state of each mirror on this broker, until the service ends. Stewards and
// pullers report their progress themselves.
func (s *Service) reportDuty() {
	worker := s.opts.Duties.Start(s.ctx, background.Mirrors, "")
	for sleep(s.ctx, reportInterval, nil) {
		worker.Expect(reportInterval)
		parts := map[string]bool{}
		report := func(name string, err error) {
			part := "mirror " + name
			parts[part] = true
			worker.Report(part, err)
		}
		for _, stats := range s.Stats() {
			switch {
			case stats.IsPaused:
			case stats.Failing > 0 || stats.Stopped > 0:
				report(stats.Mirror, errFailing)
			default:
				report(stats.Mirror, nil)
			}
		}
		if s.opts.Controller.IsActive() { // all brokers would find the same
			for name := range undefinedMirrors(s.image()) {
				report(name, errUndefined)
			}
		}
		worker.KeepOnly(parts)
	}
}

var errUndefined = errors.New("its definition was removed, so its topics are read-only and get no records. " +
	"'kraftgo mirror create' with the same name and source goes on with them")

// undefinedMirrors returns the names of the mirrors that have read-only topics, and no definition.
func undefinedMirrors(m *metadata.Image) map[string]bool {
	names := map[string]bool{}
	for _, resource := range m.ConfigResources(metadata.ResourceMirroredTopic) {
		t := topic{m.Topic(resource), control.MirrorNote(m, resource)}
		name := t.note[control.MirrorKey]
		_, isDefined := m.Config(mirrorResource(name))[control.MirrorDefinitionKey]
		if name != "" && !isDefined && !t.isWritable() {
			names[name] = true
		}
	}
	return names
}
