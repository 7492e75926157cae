package control

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/wire"
)

var (
	unreachedNotes     = annotation.JSON[Unreached](annotation.Unreached)
	startSettingsNotes = annotation.JSON[StartSettings](annotation.StartSettings)
	slowNotes          = annotation.JSON[SlowNote](annotation.AsideForSlowness)
	probationNotes     = annotation.JSON[SlowNote](annotation.Probation)
	moveNotes          = annotation.JSON[moveNote](annotation.Move)

	notesOfBrokers   = annotation.Set{unreachedNotes, slowNotes, probationNotes, startSettingsNotes, annotation.Successor, annotation.Spared}
	notesOfBalancer  = annotation.Set{moveNotes, annotation.Spared}
	notesOfSchemaIDs = annotation.Set{annotation.ReservedSchemaID, annotation.SkippedSchemaID}
)

// Notes has the notes that this package decodes.
var Notes = annotation.Set{
	notesOfBrokers, moveNotes, notesOfSchemaIDs, annotation.RegistryListens, annotation.KeptSetting, annotation.AuthorGroups, annotation.ReservedName,
}

// isUnreadable reports whether a broker has a note with this key that cannot be read.
func isUnreadable(m *metadata.Image, id wire.BrokerID, key string) bool {
	resource := brokerNotes(id)
	if _, ok := m.Config(resource)[key]; !ok {
		return false
	}
	at := annotation.Place{Resource: resource.Name, Key: key}
	return slices.ContainsFunc(notesOfBrokers.Unreadable(m), func(e *annotation.Error) bool { return e.At == at })
}

// IsNoteRepair reports whether a client's change of settings is meant for [RepairNote].
func IsNoteRepair(r metadata.Resource, ops []Alteration) bool {
	return r == allBrokers && len(ops) == 1 && ops[0].Op == OpSet && ops[0].Value != nil && strings.HasPrefix(ops[0].Name, annotation.RepairPrefix)
}

// RepairNote plans that an unreadable note is replaced or removed. It never changes a readable one
// to a client's value.
func RepairNote(m *metadata.Image, all annotation.Set, setting, value string) ([]metadata.Record, *Refusal) {
	e := all.Find(m, setting)
	if e == nil {
		return nil, refuse(wire.ErrInvalidConfig, "%.80q names no note that the controller cannot read: see 'kraftgo cluster health'.", setting)
	}
	records, err := all.Repair(m, e, value)
	if err != nil {
		return nil, refuse(wire.ErrInvalidConfig, "The note stays as it is: %.500s.", err.Error())
	}
	// A skip of ids may have been left out while they were unreadable. A mirror without its
	// definition may have copied a registry, which has given more ids.
	concernsIDs := e.Kind == annotation.ReservedSchemaID.Kind || e.Kind == annotation.SkippedSchemaID.Kind || e.Kind == annotation.MirrorDefinition
	if concernsIDs && m.Topic(SchemasTopic) != nil {
		records = append(records, SkipSchemaIDs(m.With(records...), 0)...)
	}
	return records, nil
}
